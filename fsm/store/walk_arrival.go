package store

import (
	"math"
	"slices"
)

// WalkByID calls f for the ready and delayed entries of some queues whose IDs are greater than
// after, in order of ID, until f returns false or limit entries have been visited. It returns the
// last ID that it has visited, or else after, and reports whether no entry follows. An entry keeps
// its place in this order whatever its priority and state. f must not change the Store.
func (s *Store) WalkByID(queues []*Queue, after ID, limit int, f func(e Entry, i Info) bool) (last ID, atEnd bool) {
	return s.walkHeads(s.headsAfter(queues, after, true), after, limit, f)
}

// walkHeads implements WalkByID. It merges the lists and trees that start at the given heads.
func (s *Store) walkHeads(heads []head, after ID, limit int, f func(e Entry, i Info) bool) (last ID, atEnd bool) {
	last = after
	for ; len(heads) > 0; limit-- {
		if limit <= 0 {
			return last, false
		}
		e := heads[len(heads)-1].entry
		heads = s.withHead(heads[:len(heads)-1], s.successor(e))
		last = s.idOf(e)
		if !f(e, s.Info(e)) {
			return last, false
		}
	}
	return last, true
}

// head is the next entry that WalkByID visits in one list or tree.
type head struct {
	id    ID
	entry Entry
}

// headsAfter returns the first entry after an ID in each tree, and in each FIFO if withFIFOs is
// set. It sorts them by descending ID.
func (s *Store) headsAfter(queues []*Queue, after ID, withFIFOs bool) (heads []head) {
	from := ID{after.Index, after.Ordinal + 1}
	if after.Ordinal == math.MaxUint32 {
		from.Index++
	}
	if from.Less(after) {
		return nil // after is the greatest possible ID.
	}
	for _, q := range queues {
		heads = s.withHead(heads, s.seekTree(q.delayedByID, from))
		for i := range q.levels.used {
			l := &q.levels.used[i]
			heads = s.withHead(heads, s.seekTree(l.requeued, from))
			if withFIFOs {
				heads = s.withHead(heads, l.seekFIFO(s, 0, from))
			}
		}
	}
	return heads
}

// withHead adds an entry to heads, unless it is 0.
func (s *Store) withHead(heads []head, e Entry) []head {
	if e == 0 {
		return heads
	}
	id := s.idOf(e)
	i, _ := slices.BinarySearchFunc(heads, id, func(h head, id ID) int { return compareIDs(id, h.id) })
	return slices.Insert(heads, i, head{id, e})
}

// successor returns the entry with the next ID in the FIFO or tree of a ready or delayed entry.
func (s *Store) successor(e Entry) Entry {
	if r := s.entries.at(uint32(e)); r.state == stateFIFO {
		return r.next
	}
	return Entry(s.requeued.next(uint32(e)))
}
