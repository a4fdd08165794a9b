package store

import (
	"cmp"
	"slices"
)

// Sought is the key by which Find looks up an entry (a message in a queue).
type Sought struct {
	ID   ID
	Near Entry // probable handle; may be wrong on other replicas
}

// Find looks up entries of this queue by ID. The result has one element for each element of sought,
// which is 0 if that entry no longer exists.
//
// An entry with a correct hint is found in constant time. For all others, Find scans the queue
// once. Its scan of the ready entries resumes where the last one ended, so looking up many entries
// in small batches and in order of arrival costs only one pass in total.
func (q *Queue) Find(sought []Sought) []Entry {
	f := search{queue: q, found: make([]Entry, len(sought))}
	for i := range sought {
		if q.IsAt(sought[i].Near, sought[i].ID) {
			f.found[i] = sought[i].Near
		} else {
			f.targets = append(f.targets, target{sought[i].ID, i})
		}
	}
	if len(f.targets) == 0 {
		return f.found
	}
	slices.SortFunc(f.targets, func(a, b target) int { return compareIDs(a.id, b.id) })
	for i := range q.levels.used {
		f.scanFIFO(q.levels.used[i].fifo.first)
		for slot := q.levels.used[i].requeued.first; slot != 0; slot = q.store.requeued.next(slot) {
			f.check(Entry(slot), q.store.entries.at(slot).id())
		}
	}
	for _, l := range []entryList{q.delayedList, q.suspectList, q.postponedList, q.unackedList} {
		for e := l.first; e != 0; e = q.store.entries.at(uint32(e)).next {
			f.check(e, q.store.entries.at(uint32(e)).id())
		}
	}
	return f.found
}

// IsAt reports whether the handle e refers to this queue's entry with the given ID.
func (q *Queue) IsAt(e Entry, id ID) bool {
	if !q.store.entries.has(uint32(e)) {
		return false
	}
	r := q.store.entries.at(uint32(e))
	return r.queue == q.slot && r.id() == id
}

// search is the state of one call of Find.
type search struct {
	queue   *Queue
	found   []Entry
	targets []target // entries without a correct hint, sorted by ID
}

type target struct {
	id          ID
	resultIndex int // index in search.found
}

// scanFIFO looks for the targets in the FIFO that starts at first.
func (f *search) scanFIFO(first Entry) {
	if first == 0 {
		return
	}
	s, q := f.queue.store, f.queue
	priority := s.entries.at(uint32(first)).priority
	if s.entries.has(uint32(q.searched)) {
		r := s.entries.at(uint32(q.searched))
		if r.queue == q.slot && r.state == stateFIFO && r.priority == priority && !f.targets[0].id.Less(r.id()) {
			first = q.searched
		}
	}
	for e, i := first, 0; e != 0; {
		r := s.entries.at(uint32(e))
		for i < len(f.targets) && f.targets[i].id.Less(r.id()) {
			i++
		}
		if i == len(f.targets) {
			return
		}
		if f.targets[i].id == r.id() {
			f.record(i, e)
			if r.next != 0 { // resume after e, which may be removed next
				q.searched = r.next
			}
		}
		e = r.next
	}
}

// check records e if id is one of the targets.
func (f *search) check(e Entry, id ID) {
	if i, ok := slices.BinarySearchFunc(f.targets, id, func(t target, id ID) int { return compareIDs(t.id, id) }); ok {
		f.record(i, e)
	}
}

// record stores e as the result for target i and for the following targets with the same ID.
// Correct hints would find a repeated ID each time, and the result must not depend on hints.
func (f *search) record(i int, e Entry) {
	for id := f.targets[i].id; i < len(f.targets) && f.targets[i].id == id; i++ {
		f.found[f.targets[i].resultIndex] = e
	}
}

func compareIDs(a, b ID) int {
	return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Ordinal, b.Ordinal))
}
