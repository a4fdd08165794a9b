package store

import (
	"math/bits"
	"slices"
)

// priorityLevels holds the priority levels of a queue that have ready entries (messages that wait
// for delivery). A level's index in used is the number of lower priorities in the bitmap inUse, so
// lookups need no search and a level takes memory only while it is in use.
type priorityLevels struct {
	inUse [4]uint64       // bitmap, indexed by priority
	used  []priorityLevel // in ascending order of priority
}

// priorityLevel holds the ready entries of one priority. New entries are in fifo, in order of
// arrival. Entries that were requeued or delayed are in requeued.
type priorityLevel struct {
	fifo     entryList
	requeued tree   // by ID, in Store.requeued
	marks    tree   // index of fifo, in Store.marks (see mark.go)
	unmarked uint32 // upper bound on the entries of fifo that follow its last mark
}

// retainedLevels is the capacity in levels that an empty queue keeps.
const retainedLevels = 8

func (l *priorityLevels) highest() *priorityLevel { return &l.used[len(l.used)-1] }

// at returns the level for a priority, and creates it if necessary. The pointer is valid until
// another level is created or dropped.
func (l *priorityLevels) at(priority uint8) *priorityLevel {
	word, bit := priority>>6, uint64(1)<<(priority&63)
	if len(l.used) == 1 && l.inUse[word]&bit != 0 {
		return &l.used[0] // Most queues use only one priority.
	}
	i := l.rank(priority)
	if l.inUse[word]&bit == 0 {
		l.inUse[word] |= bit
		if i == len(l.used) { // common case: the only level is created again
			l.used = append(l.used, priorityLevel{})
		} else {
			l.used = slices.Insert(l.used, i, priorityLevel{})
		}
	}
	return &l.used[i]
}

// rank returns the number of levels in use below a priority.
func (l *priorityLevels) rank(priority uint8) int {
	word := priority >> 6
	n := bits.OnesCount64(l.inUse[word] & (uint64(1)<<(priority&63) - 1))
	for w := range word {
		n += bits.OnesCount64(l.inUse[w])
	}
	return n
}

// drop removes an empty level.
func (l *priorityLevels) drop(priority uint8) {
	i := l.rank(priority)
	if i == len(l.used)-1 {
		l.used[i] = priorityLevel{}
		l.used = l.used[:i]
	} else {
		l.used = slices.Delete(l.used, i, i+1)
	}
	l.inUse[priority>>6] &^= 1 << (priority & 63)
	if len(l.used) == 0 && cap(l.used) > retainedLevels {
		l.used = nil
	}
}

func (l *priorityLevel) empty() bool { return l.fifo.first == 0 && l.requeued.root == 0 }

func (l *priorityLevel) push(s *Store, e Entry, r *entryRecord) {
	r.state = stateFIFO
	l.fifo.append(s, e, r)
	l.unmarked++
	if l.unmarked == markSpacing {
		l.mark(s, e, r)
	}
}

func (l *priorityLevel) requeue(s *Store, e Entry, r *entryRecord) {
	r.state = stateRequeued
	s.insertByID(&l.requeued, e, r)
}

// insertByID adds an entry to a tree of Store.requeued.
func (s *Store) insertByID(t *tree, e Entry, r *entryRecord) {
	s.requeued.insert(t, uint32(e), func(other uint32) bool { return r.id().Less(s.entries.at(other).id()) })
}

// front returns the entry with the lowest ID. The level must not be empty.
func (l *priorityLevel) front(s *Store) Entry {
	if l.requeued.first == 0 {
		return l.fifo.first
	}
	return s.older(l.fifo.first, Entry(l.requeued.first))
}

// older returns the entry with the lower ID. If one of the two is 0, it returns the other.
func (s *Store) older(a, b Entry) Entry {
	if b == 0 || a != 0 && s.entries.at(uint32(a)).id().Less(s.entries.at(uint32(b)).id()) {
		return a
	}
	return b
}

func (l *priorityLevel) remove(s *Store, e Entry, r *entryRecord) {
	if r.state == stateFIFO {
		if r.hold != 0 {
			l.unmark(s, e, r)
		}
		l.fifo.remove(s, e, r)
	} else {
		s.requeued.remove(&l.requeued, uint32(e))
	}
}

// requeuedAfter returns the first requeued entry whose ID is greater than id, or 0.
func (l *priorityLevel) requeuedAfter(s *Store, id ID) Entry {
	return Entry(s.requeued.search(l.requeued.root, func(slot uint32) bool { return id.Less(s.entries.at(slot).id()) }))
}

// each calls f for the level's entries in order of ID, until f returns false. It reports whether f
// always returned true.
func (l *priorityLevel) each(s *Store, f func(e Entry) bool) bool {
	for next, requeued := l.fifo.first, Entry(l.requeued.first); next != 0 || requeued != 0; {
		e := s.older(next, requeued)
		if e == next {
			next = s.entries.at(uint32(e)).next
		} else {
			requeued = Entry(s.requeued.next(uint32(e)))
		}
		if !f(e) {
			return false
		}
	}
	return true
}
