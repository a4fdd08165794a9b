package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
)

// SendTarget tells a front end whether a command.Send can reach a queue, and which options of a
// job have an effect there.
type SendTarget struct {
	// Permitted is set if the user may send to a queue of this name. Otherwise, the other fields
	// are zero, so that they reveal nothing.
	Permitted                 bool
	Exists, Reachable, Stream bool

	PriorityMax  uint8
	KeyFrom      arguments.KeySource
	Ordered      bool
	Deduplicates bool
	// RefusesBySize is set if a limit can refuse a large job and then accept a smaller one.
	RefusesBySize bool
	// DebounceMillis is the quiet period of the policy debounce, or 0.
	DebounceMillis int64
}

// SendTarget describes a queue for a user who wants to send to it.
func (s *State) SendTarget(who Principal, name string) SendTarget {
	p := s.resolve(who)
	if p == nil || !p.topicRights(name).Write {
		return SendTarget{}
	}
	q := p.vhost.queues[name]
	if q == nil {
		return SendTarget{Permitted: true}
	}
	return SendTarget{
		Permitted: true, Exists: true, Reachable: takesSend(q, s.env.Level, 0), Stream: q.stream != nil,
		PriorityMax: q.args.ClampPriority(math.MaxUint8), KeyFrom: q.args.Scheduling.KeyFrom, Ordered: q.isOrdered(),
		Deduplicates: q.args.Deduplication.On, DebounceMillis: q.args.Debounce.QuietMillis,
		RefusesBySize: p.vhost.quotas.Bytes >= 0 || q.args.MaxLengthBytes >= 0 && q.args.Overflow != arguments.DropHead,
	}
}
