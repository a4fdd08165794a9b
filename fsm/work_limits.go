package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// Limits that keep single commands short where their work is a product, of what a client asks for and what there is. They hold from Level3 on, because earlier versions do not know them.
const (
	// SharedLimitConsumersMax bounds the consumers of a channel that has a limit for all of them together (basic.qos with global). Each message that such a channel settles concerns all
	// of them.
	SharedLimitConsumersMax = 128

	// TxCopiesMax bounds the copies that the publishes of one transaction bring to queues.
	TxCopiesMax = 200_000
)

// Work is what multiplies in an entry: messages by the queues and bindings that they meet. An entry is done with an origin when its commands have cost so much; the rest of the batch is applied when it
// comes again (origin.go). That holds from Level3 on, too. Work is counted in steps of some ten nanoseconds. It depends on the replicated state and the log alone.
const (
	workMax         = 2_000_000
	workCopy        = 8   // to put a message into a queue
	workDestination = 4   // to follow a binding
	workDelivery    = 16  // to hand a message out
	workOffer       = 4   // to see whether a consumer can take another message
	workPattern     = 25  // to compare a name with a policy
	workVHost       = 500 // to make a virtual host, which has exchanges
	workObject      = 30  // to look for what a change concerns, for each object
	stepsFree       = 256 // a way that is no longer is not counted
)

// payRoute counts a long way that is the same for all messages with that key. It counts once an entry: most replicas remember it, and none has to.
func (s *State) payRoute(k routeKey, steps int) {
	if _, paid := s.router.paid[k]; !paid {
		s.router.paid[k] = struct{}{}
		s.work += steps
	}
}

// chargeDeadLetter takes from the entry's budget what it costs to make a dead letter of a message that a queue drops by itself, beyond the move that it pays for.
func (s *State) chargeDeadLetter(q *queue) {
	const moves = 3
	if s.level >= feature.Level3 && q.args.deadLetter {
		s.budget -= moves
	}
}

// Moving, dead-lettering or routing a stored message reads all of it, perhaps from disk, to verify
// its checksum. From Level4 on, an entry pays for these bytes, and so reads about 10 MiB at most
// before it leaves the rest to later entries.
const (
	contentBytesPerMove = 1 << 10
	workPerContentMove  = 200
)

// contentCost returns what reading a content takes from an entry's budget.
func (s *State) contentCost(c *store.Content) int {
	if s.level < feature.Level4 {
		return 0
	}
	return (len(c.Properties) + len(c.Body)) / contentBytesPerMove
}

// chargeContent pays for reading a content.
func (s *State) chargeContent(c *store.Content) { s.charge(s.contentCost(c)) }

// charge pays a contentCost, from the entry's budget and from the present origin's share of work.
func (s *State) charge(cost int) {
	s.budget -= cost
	s.work += workPerContentMove * cost
}

// chargeDeletion takes from the entry's budget what it costs to delete a queue that expires, beyond the move that it pays for.
func (s *State) chargeDeletion() {
	const moves = 4
	if s.level >= feature.Level3 {
		s.budget -= moves
	}
}

// crowded refuses what would leave a channel with too many consumers under a shared limit.
func (s *State) crowded(consumers int, limitShared uint16) *refusal {
	if s.level < feature.Level3 || limitShared == 0 || consumers <= SharedLimitConsumersMax {
		return nil
	}
	return refuse(PreconditionFailed, "a channel with a prefetch limit for all its consumers together (global) can have %d of them at most", SharedLimitConsumersMax)
}

// tooManyCopies refuses a transaction that would bring so many copies to queues.
func (s *State) tooManyCopies(copies int) *refusal {
	if s.level < feature.Level3 || copies <= TxCopiesMax {
		return nil
	}
	return refuse(PreconditionFailed, "a transaction can bring %d messages to queues at most, each counted once for each queue", TxCopiesMax)
}
