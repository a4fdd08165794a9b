package fsm

import "github.com/triagemq/triagemq/fsm/store"

// MessageSweep is a cursor for SweepMessages, and is valid on all replicas. The zero value is
// before the first message.
type MessageSweep struct {
	// SkipsFresh leaves out the messages that have been ready ever since they arrived, which
	// WalkMessages never misses.
	SkipsFresh bool

	Part   uint64 // the serial of the generation that Cursor is in
	Cursor store.Sweep
}

// SweepMessages takes one step of a search through a queue, and calls f until it returns false. A
// step visits up to limit unacked messages, and then up to limit ready or delayed ones. ok is false
// if there is no such queue.
//
// Unlike WalkMessages, it visits every message that stays in the queue, even if the message is
// delivered, is requeued or becomes due between the steps. It keeps no particular order, and may
// visit a message again after it was requeued. Like WalkMessages, it does not see the unacked
// messages of a generation that is being purged.
func (s *State) SweepMessages(queue ObjectName, c *MessageSweep, limit int, f func(m *MessageView) bool) (atEnd, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return false, false
	}
	gen := q.generationFrom(c.Part)
	if gen == nil {
		return true, true
	}
	if gen.serial != c.Part {
		c.Part, c.Cursor = gen.serial, store.Sweep{}
	}
	c.Cursor.SkipsFresh = c.SkipsFresh
	if !gen.messages.Sweep(&c.Cursor, limit, s.messageVisitor(q, f)) {
		return false, true
	}
	c.Part, c.Cursor = gen.serial+1, store.Sweep{}
	return q.generationFrom(c.Part) == nil, true
}

// generationFrom returns the first generation that has at least the given serial and is not being
// purged, or nil.
func (q *queue) generationFrom(serial uint64) *generation {
	for _, gen := range q.generations {
		if gen.serial >= serial && !gen.draining {
			return gen
		}
	}
	return nil
}
