package store

import (
	"cmp"
	"slices"
)

// timerHeap orders all entries (queued messages) that have a deadline, which are delayed entries,
// leased entries and ready entries that expire. It is derived from the entries, and is not part of
// snapshots or digests.
//
// It is a min-heap by (time, ID), so entries come due in the same order on every replica. Each node
// has four children, because cache misses dominate the cost of a heap with millions of nodes.
//
// An entry that loses its deadline leaves a stale node behind, and may later get an identical
// second node. The top node is never stale, and there are at most about twice as many nodes as
// deadlines.
type timerHeap struct {
	nodes  []timerNode
	active int // number of entries with a deadline
}

// timerNode has no pointers, so the garbage collector does not scan the heap.
type timerNode struct {
	millis  int64
	index   uint64
	ordinal uint32
	entry   Entry
}

const (
	timerNodeBytes = 24
	timerChildren  = 4
	timersSlack    = 1024 // stale nodes that are always tolerated
)

// Due says which kind of deadline an entry has reached.
type Due uint8

// These are the values of Due.
const (
	Expired    Due = iota + 1 // a ready or delayed entry has reached its ExpiresMillis
	Matured                   // an entry's delay has ended, at its DueMillis
	LeaseEnded                // a lease has reached its UntilMillis
)

// NextDue returns the earliest deadline in O(1) time. ok is false if no entry has one.
func (s *Store) NextDue() (millis int64, ok bool) {
	if len(s.timers.nodes) == 0 {
		return 0, false
	}
	return s.timers.nodes[0].millis, true
}

// Due returns the first entry, by deadline and then by ID, whose deadline is at or before
// nowMillis. The caller must remove, promote or return the entry before Due returns the next one.
func (s *Store) Due(nowMillis int64) (e Entry, kind Due, ok bool) {
	if millis, pending := s.NextDue(); !pending || millis > nowMillis {
		return 0, 0, false
	}
	e = s.timers.nodes[0].entry
	switch r := s.entries.at(uint32(e)); {
	case r.state == stateUnacked:
		return e, LeaseEnded, true
	case r.expires == s.timers.nodes[0].millis:
		return e, Expired, true
	}
	return e, Matured, true
}

// deadline returns the time at which the entry expires or its delay ends, whichever is first. For
// a leased entry it is the end of the lease. It returns 0 if there is no such time.
func (r *entryRecord) deadline(s *Store) int64 {
	switch {
	case r.state == stateUnacked:
		if slot := s.holds.at(r.hold).lease; slot != 0 {
			return s.receipts.records.at(slot).UntilMillis
		}
		return 0
	case r.state != stateDelayed:
		return r.expires
	}
	switch d := s.delays.at(r.hold); {
	case d.Postponed != 0:
		return 0
	case r.expires != 0:
		return min(d.DueMillis, r.expires)
	default:
		return d.DueMillis
	}
}

// add adds a node for an entry that has just become ready, delayed or leased, if it has a deadline.
func (t *timerHeap) add(s *Store, e Entry, r *entryRecord) {
	millis := r.deadline(s)
	if millis == 0 {
		return
	}
	t.active++
	t.nodes = append(t.nodes, timerNode{millis: millis, index: r.index, ordinal: r.ordinal, entry: e})
	t.siftUp(len(t.nodes) - 1)
	t.sweepIfNeeded(s)
}

// remove accounts for an entry whose previous deadline no longer applies. It must be called after
// the entry's record has changed.
func (t *timerHeap) remove(s *Store, e Entry) {
	t.active--
	if t.nodes[0].entry == e {
		for len(t.nodes) > 0 && !t.nodes[0].valid(s) {
			t.pop()
		}
	}
	t.sweepIfNeeded(s)
}

// sweepIfNeeded removes the stale nodes if there are too many.
func (t *timerHeap) sweepIfNeeded(s *Store) {
	if len(t.nodes) > 2*t.active+timersSlack {
		t.removeStale(s)
	}
}

// valid reports whether the node's entry still exists and still has this deadline.
func (n *timerNode) valid(s *Store) bool {
	if !s.entries.has(uint32(n.entry)) {
		return false
	}
	r := s.entries.at(uint32(n.entry))
	return r.index == n.index && r.ordinal == n.ordinal && r.deadline(s) == n.millis
}

func (n *timerNode) before(o *timerNode) bool {
	switch {
	case n.millis != o.millis:
		return n.millis < o.millis
	case n.index != o.index:
		return n.index < o.index
	}
	return n.ordinal < o.ordinal
}

func (t *timerHeap) siftUp(i int) {
	n := t.nodes[i]
	for i > 0 {
		parent := (i - 1) / timerChildren
		if !n.before(&t.nodes[parent]) {
			break
		}
		t.nodes[i] = t.nodes[parent]
		i = parent
	}
	t.nodes[i] = n
}

func (t *timerHeap) pop() {
	last := len(t.nodes) - 1
	n := t.nodes[last]
	t.nodes = t.nodes[:last]
	if last > 0 {
		t.siftDown(n)
	}
	t.shrink()
}

// shrink releases unused capacity after a burst.
func (t *timerHeap) shrink() {
	if cap(t.nodes) > 2*timersSlack && len(t.nodes) <= cap(t.nodes)/4 {
		t.nodes = append(make([]timerNode, 0, 2*len(t.nodes)), t.nodes...)
	}
}

// siftDown replaces the top node with n and restores the heap order.
func (t *timerHeap) siftDown(n timerNode) {
	i := 0
	for {
		first := timerChildren*i + 1
		if first >= len(t.nodes) {
			break
		}
		least := first
		for child := first + 1; child < min(first+timerChildren, len(t.nodes)); child++ {
			if t.nodes[child].before(&t.nodes[least]) {
				least = child
			}
		}
		if !t.nodes[least].before(&n) {
			break
		}
		t.nodes[i] = t.nodes[least]
		i = least
	}
	t.nodes[i] = n
}

// removeStale removes stale and duplicate nodes. It sorts the rest, which makes them a valid heap.
func (t *timerHeap) removeStale(s *Store) {
	nodes := slices.DeleteFunc(t.nodes, func(n timerNode) bool { return !n.valid(s) })
	slices.SortFunc(nodes, func(a, b timerNode) int {
		return cmp.Or(cmp.Compare(a.millis, b.millis), cmp.Compare(a.index, b.index), cmp.Compare(a.ordinal, b.ordinal))
	})
	t.nodes = slices.Compact(nodes)
	t.shrink()
}

func (t *timerHeap) memoryBytes() int64 { return int64(cap(t.nodes)) * timerNodeBytes }
