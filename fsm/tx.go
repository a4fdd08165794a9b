package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// A transaction is one command, and so one entry. Each of its commands is decided, on the state and on what those before it would leave (outlook.go), before the first is carried out; carrying out cannot
// refuse.

func (s *State) decideTx(ch *channel, c *command.Tx) ([]admitted, *refusal) {
	return s.decideAll(ch, c.Commands, false)
}

func (s *State) commit(ch *channel, c *command.Tx, publishes []admitted) {
	s.carryOutAll(ch, c.Commands, publishes)
	ch.reply(s, command.KindTx, false, Effect{})
}

// trying is what was decided of a transaction whose refusal is in the reply.
type trying struct {
	publishes []admitted
	refusal   *refusal
}

func (s *State) decideTryTx(ch *channel, c *command.TryTx) (d trying, _ *refusal) {
	d.publishes, d.refusal = s.decideAll(ch, c.Commands, true)
	return d, nil
}

func (s *State) tryCommit(ch *channel, c *command.TryTx, d trying) {
	var reply Effect
	if r := d.refusal; r != nil {
		reply.Code, reply.Text = r.code, r.text
	} else {
		s.carryOutAll(ch, c.Commands, d.publishes)
	}
	ch.reply(s, command.KindTryTx, false, reply)
}

// decideAll changes nothing. It returns what the publishes of the transaction are admitted to, in order. With routes every mandatory message must find a queue.
func (s *State) decideAll(ch *channel, commands []byte, routes bool) (publishes []admitted, r *refusal) {
	if s.level >= feature.Level3 {
		return s.newOutlook(ch, routes, exact).decide(commands)
	}
	o := s.newOutlook(ch, routes, asReleased)
	if publishes, r = o.decide(commands); r == nil && o.doubtful {
		return s.newOutlook(ch, false, sequencesAlone).decide(commands)
	}
	return publishes, r
}

func (o *outlook) decide(commands []byte) (publishes []admitted, r *refusal) {
	s := o.state
	publishes = make([]admitted, 0, countPublishes(commands)) // growing it would take five times the memory
	var c scannedPublish
	for rest := commands; len(rest) > 0; {
		kind, ref, payload, after, err := command.DecodeHead(rest)
		s.decoded(err)
		rest = after
		if kind != command.KindPublish {
			w, r := s.decideSettling(o, s.settlingOf(kind, ref, payload))
			if r != nil {
				return nil, r
			}
			o.settle(&w)
			continue
		}
		s.decoded(c.Decode(ref, payload))
		var d publishing
		if r := s.judgePublish(o.channel, &c, &d, o); r != nil {
			return nil, r
		}
		publishes = append(publishes, d.admitted)
	}
	return publishes, nil
}

func countPublishes(commands []byte) (n int) {
	for one, rest, ok := command.Next(commands); ok; one, rest, ok = command.Next(rest) {
		if command.KindOf(one) == command.KindPublish {
			n++
		}
	}
	return n
}

// settlingOf decodes an acknowledgement of a transaction.
func (s *State) settlingOf(kind command.Kind, ref command.Ref, payload []byte) settling {
	switch kind {
	case command.KindAck:
		var c command.Ack
		s.decoded(c.Decode(ref, payload))
		return askedByAck(&c)
	case command.KindNack:
		var c command.Nack
		s.decoded(c.Decode(ref, payload))
		return askedByNack(&c)
	}
	var c command.NackBecause
	s.decoded(c.Decode(ref, payload))
	return askedByNackBecause(&c)
}

// carryOutAll carries out commands that were decided.
func (s *State) carryOutAll(ch *channel, commands []byte, publishes []admitted) {
	var c scannedPublish
	for rest := commands; len(rest) > 0; {
		kind, ref, payload, after, err := command.DecodeHead(rest)
		s.decoded(err)
		rest = after
		if kind != command.KindPublish {
			w := s.settlingOf(kind, ref, payload)
			s.settleTags(ch, &w)
			continue
		}
		s.decoded(c.Decode(ref, payload))
		d := publishing{admitted: publishes[0]}
		publishes = publishes[1:]
		s.placeAdmitted(ch, &c.Publish, &d)
		s.publish(ch, &c, &d)
	}
}

// placeAdmitted finds the place of a transaction's message among what the commands before it have left. Queues take it whatever their limits: the transaction was decided as a whole.
func (s *State) placeAdmitted(ch *channel, c *command.Publish, d *publishing) {
	v := ch.session.vhost
	if p := v.producers[string(d.sequence.Producer)]; p != nil && d.sequence.Number != 0 {
		d.repeated = d.repeated || p.judge(&d.sequence) == sequenceApplied
	}
	if w := d.window(); w != nil {
		d.known = w.has(d.id, s.nowMillis)
	}
	if d.repeated || d.known {
		return
	}
	if s.routePublish(v, c, d); d.deduplicated {
		d.queues, _, d.having = s.unknownTo(d.queues, d.id, true)
	}
}
