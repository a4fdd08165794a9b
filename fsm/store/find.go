package store

import (
	"cmp"
	"slices"
)

// Sought is an entry that Find is to find.
type Sought struct {
	ID   ID
	Near Entry // a guess where it is; on other replicas it may be wrong
}

// Find returns the entries of this queue that have these IDs, each where it stands in sought; 0 for those that are gone. Guesses that are right cost nothing. For the others Find goes through the queue once,
// among ready entries from where the last search ended: who asks for many, a few at a time and in order of arrival, pays for one walk in all.
func (q *Queue) Find(sought []Sought) []Entry {
	f := search{queue: q, found: make([]Entry, len(sought))}
	for i := range sought {
		if q.IsAt(sought[i].Near, sought[i].ID) {
			f.found[i] = sought[i].Near
		} else {
			f.left = append(f.left, target{sought[i].ID, i})
		}
	}
	if len(f.left) == 0 {
		return f.found
	}
	slices.SortFunc(f.left, func(a, b target) int { return compareIDs(a.id, b.id) })
	for i := range q.levels.used {
		f.inOrder(q.levels.used[i].fifo.first)
		for _, n := range q.levels.used[i].returned.nodes {
			if n.valid(q) {
				f.look(n.entry, n.id())
			}
		}
	}
	for _, l := range []entryList{q.waiting, q.suspects, q.holding} {
		for e := l.first; e != 0; e = q.store.entries.at(uint32(e)).next {
			f.look(e, q.store.entries.at(uint32(e)).id())
		}
	}
	return f.found
}

// IsAt tells whether a slot has this queue's entry of that ID.
func (q *Queue) IsAt(e Entry, id ID) bool {
	if !q.store.entries.has(uint32(e)) {
		return false
	}
	r := q.store.entries.at(uint32(e))
	return r.queue == q.slot && r.id() == id
}

// search is a Find under way.
type search struct {
	queue *Queue
	found []Entry
	left  []target // by ID
}

type target struct {
	id ID
	at int // in found
}

// inOrder looks through a FIFO.
func (f *search) inOrder(first Entry) {
	if first == 0 {
		return
	}
	s, q := f.queue.store, f.queue
	level := s.entries.at(uint32(first)).priority
	if s.entries.has(uint32(q.searched)) {
		r := s.entries.at(uint32(q.searched))
		if r.queue == q.slot && r.place == placeFIFO && r.priority == level && !f.left[0].id.Less(r.id()) {
			first = q.searched
		}
	}
	for e, i := first, 0; e != 0; {
		r := s.entries.at(uint32(e))
		for i < len(f.left) && f.left[i].id.Less(r.id()) {
			i++
		}
		if i == len(f.left) {
			return
		}
		if f.left[i].id == r.id() {
			f.note(i, e)
			if r.next != 0 { // e itself may be removed next
				q.searched = r.next
			}
		}
		e = r.next
	}
}

func (f *search) look(e Entry, id ID) {
	if i, ok := slices.BinarySearchFunc(f.left, id, func(t target, id ID) int { return compareIDs(t.id, id) }); ok {
		f.note(i, e)
	}
}

// note records an entry for target i and for the following targets with the same ID. A correct
// guess finds an ID as often as it is sought, and the result must not depend on guesses.
func (f *search) note(i int, e Entry) {
	for id := f.left[i].id; i < len(f.left) && f.left[i].id == id; i++ {
		f.found[f.left[i].at] = e
	}
}

func compareIDs(a, b ID) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Ordinal, b.Ordinal))
}
