package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// consumerName identifies a stored offset.
type consumerName struct{ stream, name string }

// nameState records what the consumers of one name have processed.
type nameState struct {
	acked   table[bool] // by offset; set when the ack is sent
	checked uint64      // the offsets below are known to be acked, or are already in a gap
	stored  uint64      // the stored offset is known to be at least this
	ackedAt int64       // the time of the last ack
	// closed holds the sessions whose channels the broker confirmed as closed. Such a consumer was
	// active from its first read until then, so no two of them can have acked the same message.
	closed []storedRange
}

// storedRange says that a session started at from, and certainly moved the stored offset to to.
type storedRange struct {
	from, to uint64
	index    uint32 // of the first read
}

// namedSession is the part of a readSession that only a named consumer has.
type namedSession struct {
	*nameState
	storedBefore uint64          // nameState.stored when the session was opened
	done         map[uint64]bool // offsets that this session has acked
	requeued     map[uint64]bool // offsets that this session will receive again
}

func (c *streamChecker) nameOf(e *history.Event) *nameState {
	key := consumerName{e.Value.Queue, e.Value.Consumer}
	if c.names[key] == nil {
		c.names[key] = &nameState{}
	}
	return c.names[key]
}

func (n *nameState) newSession() *namedSession {
	return &namedSession{nameState: n, storedBefore: n.stored, done: map[uint64]bool{}, requeued: map[uint64]bool{}}
}

func (n *namedSession) observe(s *readSession, e *history.Event) {
	switch offset := e.Value.Offset; {
	case e.F == "done":
		*n.acked.at(offset), n.done[offset], n.ackedAt = true, true, e.Time
	case e.F == "again":
		n.requeued[offset] = true
	case e.F == "store" && e.Type != history.Invoke:
		to := s.first
		for n.done[to] {
			to++
		}
		if s.reading && e.Type == history.OK {
			n.stored, n.closed = max(n.stored, to), append(n.closed, storedRange{s.first, to, s.firstRead})
		}
		clear(n.done)
	}
}

// isRedelivery reports whether the session has requeued an offset, and forgets that it has.
func (n *namedSession) isRedelivery(offset uint64) bool {
	defer delete(n.requeued, offset)
	return n.requeued[offset]
}

// checkResume checks the first read of a named consumer. It must not be below the stored offset,
// and everything before it must have been acked or removed by retention.
func (c *streamChecker) checkResume(s *readSession, e *history.Event) {
	n := s.named
	if s.first > 0 {
		c.resumes++
	}
	if s.first < n.storedBefore {
		c.addAnomaly(Anomaly{Kind: Resurrected, ID: e.Value.ID, Index: e.Index}, "was read at offset %d of %s by a named consumer, although the stored offset was at least %d", s.first, s.stream.Name, n.storedBefore)
	}
	for below := s.first; below > n.checked; below-- {
		if !*n.acked.at(below - 1) {
			c.gaps = append(c.gaps, gap{s.stream, below, eventIndex(e), "was never acknowledged, but a named consumer on " + e.Node + " resumed after it"})
			break
		}
	}
	n.checked = max(n.checked, s.first)
}

// checkLag checks the lag of a name at the end of the drain. A name with a lag might just be slow.
// It is stuck if its consumers have also acked nothing for stuckAfter.
func (c *streamChecker) checkLag(e *history.Event) {
	v, idle := &e.Value, c.idle
	idle.since = max(idle.since, c.nameOf(e).ackedAt)
	switch {
	case v.Count == 0:
	case idle.isStuck(e.Time):
		c.addAnomaly(Anomaly{Kind: Stuck, Index: e.Index}, "the consumers named %s have %d messages of %s left, but acked nothing for %v without a fault", v.Consumer, v.Count, v.Queue, time.Duration(e.Time-idle.since).Round(time.Second))
	default:
		c.markUnknown("the consumers named %s have %d messages of %s left", v.Consumer, v.Count, v.Queue)
	}
}

// checkTakeovers checks that each cleanly closed session of a name started where the earlier ones
// had ended, or later. This also finds two consumers that were active at once.
func (c *streamChecker) checkTakeovers(name consumerName, n *nameState) {
	slices.SortFunc(n.closed, func(a, b storedRange) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	for i := 1; i < len(n.closed); i++ {
		if before, r := n.closed[i-1], n.closed[i]; r.from < before.to {
			id, _ := c.messageAt(r.from)
			c.addAnomaly(Anomaly{Kind: Resurrected, ID: id, Index: uint64(r.index)}, "was read at offset %d of %s by a consumer named %s, although another one acknowledged offsets %d to %d", r.from, name.stream, name.name, before.from, before.to-1)
		}
	}
}
