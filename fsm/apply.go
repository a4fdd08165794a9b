package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
)

// applyCommand applies one command of an origin that is open, as commands has it.
func (s *State) applyCommand(o *origin, kind command.Kind, ref command.Ref, payload []byte) {
	if kind.Level() == 0 { // to pass over it would be another state than that of those who know it
		s.decoded(fmt.Errorf("fsm: there is no %v", kind))
	}
	switch apply := commands[kind].ofOrigin; {
	case apply != nil:
		apply(s, o, s.decode(kind, ref, payload))
	case ref.Conn == 0:
		s.answer(o, kind, ref, s.applyOfOperator(kind, ref, payload))
	default:
		// A command of an unknown, old or failed incarnation was sent before its origin knew; it must do nothing.
		if ch := o.channelInRun(ref); ch != nil {
			s.failed(ch, kind, s.applyOnChannel(ch, kind, ref, payload))
		}
	}
}

func (s *State) applyOnChannel(ch *channel, kind command.Kind, ref command.Ref, payload []byte) *refusal {
	if r := s.early(command.NewestKind(kind, payload)); r != nil {
		return r
	}
	if apply := commands[kind].ofChannel; apply != nil {
		return apply(s, ch, s.decode(kind, ref, payload))
	}
	return nil
}

// applyOfOperator applies a command of the node itself.
func (s *State) applyOfOperator(kind command.Kind, ref command.Ref, payload []byte) *refusal {
	if r := s.early(kind); r != nil {
		return r
	}
	if apply := commands[kind].ofOperator; apply != nil {
		return apply(s, s.decode(kind, ref, payload))
	}
	return refuse(NotImplemented, "%v is no operator's command", kind)
}

// decode returns a command that is valid until the next of its kind: its struct is used again.
func (s *State) decode(kind command.Kind, ref command.Ref, payload []byte) command.Command {
	c := s.commands[kind]
	if c == nil {
		c = commands[kind].empty()
		s.commands[kind] = c
	}
	s.decoded(c.Decode(ref, payload))
	return c
}

// decoded panics where a command that passed CheckItem does not decode.
func (s *State) decoded(err error) {
	if err != nil {
		mustDecode(s.index, err)
	}
}
