package store

// A FIFO is a linked list, so it cannot be searched by ID. A tree over all of its entries would
// slow down every publish and delivery. Instead, one entry in markSpacing has a mark, and the marks
// of a FIFO form a tree. A search finds the nearest mark and follows the list from there.
//
// A FIFO never has markSpacing unmarked entries in a row. Which entries have marks is not
// observable.

// markSpacing is the greatest distance between two marks.
const markSpacing = 64

// markStore holds the marks of all FIFOs. It allocates nothing until the first mark is set. A
// marked entry has the slot of its mark in entryRecord.hold.
type markStore struct {
	entries slab[Entry]
	links   forest
}

const markBytes = 4

func (m *markStore) memoryBytes() int64 { return m.entries.memoryBytes() + m.links.memoryBytes() }

// mark gives a mark to the last entry of the FIFO.
func (l *priorityLevel) mark(s *Store, e Entry, r *entryRecord) {
	m := &s.marks
	if m.entries.name == "" {
		m.entries = newSlab[Entry]("marks", markBytes)
	}
	r.hold = m.entries.alloc()
	*m.entries.mut(r.hold) = e
	m.links.append(&l.marks, r.hold)
	l.unmarked = 0
}

// unmark takes the mark from an entry that is about to leave the FIFO. The next entry inherits the
// mark if two runs of unmarked entries would otherwise join.
func (l *priorityLevel) unmark(s *Store, e Entry, r *entryRecord) {
	m, slot := &s.marks, r.hold
	r.hold = 0
	switch {
	case e == l.fifo.first:
	case e == l.fifo.last:
		l.unmarked = markSpacing - 1
	case s.entries.at(uint32(r.next)).hold == 0:
		s.entries.mut(uint32(r.next)).hold = slot
		*m.entries.mut(slot) = r.next
		return
	}
	m.links.remove(&l.marks, slot)
	m.entries.free(slot)
}

// seekFIFO returns the first entry of the FIFO whose ID is at least id, or 0. from is an entry of
// the FIFO with a lower ID, or 0.
func (l *priorityLevel) seekFIFO(s *Store, from Entry, id ID) Entry {
	if l.fifo.first == 0 || s.idOf(l.fifo.last).Less(id) {
		return 0
	}
	e := from
	if e == 0 {
		e = l.lastMarkedBefore(s, id)
	}
	for s.idOf(e).Less(id) {
		r := s.entries.at(uint32(e))
		if r.hold != 0 { // The list is long enough for a search to save time.
			r = s.entries.at(uint32(l.lastMarkedBefore(s, id)))
		}
		e = r.next
	}
	return e
}

// lastMarkedBefore returns the last marked entry whose ID is less than id, or else the first entry
// of the FIFO.
func (l *priorityLevel) lastMarkedBefore(s *Store, id ID) Entry {
	m, found := &s.marks, l.fifo.first
	for slot := l.marks.root; slot != 0; {
		side := left
		if e := *m.entries.at(slot); s.idOf(e).Less(id) {
			found, side = e, right
		}
		slot = m.links.at(slot).child[side]
	}
	return found
}
