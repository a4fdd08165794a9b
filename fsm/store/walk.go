package store

// Position is a cursor for Walk, which pages through the entries (messages) of a queue. The zero
// Position is before the first entry. A Position stays valid indefinitely and on every replica,
// even if entries are added or removed.
type Position struct {
	Section Section
	Level   uint8 // for ready entries, 255 minus their priority
	// After is the last entry that was visited in this section and level. For entries that are not
	// ready, its Index is the delivery ID of the hold or delay.
	After ID
	Near  Entry // probable handle of After, which saves a search
}

// Section is one of the groups of entries that Walk visits.
type Section uint8

// Walk visits the sections in this order, except that SectionPostponed precedes SectionHeld. The
// numbers are stored in cursors and must never change.
const (
	SectionReady     Section = iota // in delivery order
	SectionDelayed                  // in the order in which they were delayed
	SectionSuspects                 // poison candidates, in the same order
	SectionHeld                     // unacked entries, in the order of their deliveries
	SectionNone                     // after the last entry
	SectionPostponed                // in the order in which they were postponed

	SectionMax = SectionPostponed
)

// Walk calls f for the entries after the position from, until f returns false or limit entries have
// been examined. It returns the position at which to continue, whose Section is SectionNone at the
// end of the queue. f must not change the Store. The cost is O(limit + log n).
func (q *Queue) Walk(from Position, limit int, f func(e Entry, i Info) bool) Position {
	w := walker{queue: q, pos: from, remaining: limit, visit: f}
	for w.pos.Section == SectionReady {
		level, found := q.levels.nextInUse(w.pos.Level)
		if !found {
			w.enter(SectionDelayed, 0)
			break
		}
		if level != w.pos.Level {
			w.enter(SectionReady, level)
		}
		l := q.levels.at(255 - level)
		if !w.walkList(&l.fifo, stateFIFO, l.requeuedAfter(q.store, w.pos.After)) {
			return w.pos
		}
		if level == 255 {
			w.enter(SectionDelayed, 0)
		} else {
			w.enter(SectionReady, level+1)
		}
	}
	if w.pos.Section == SectionDelayed {
		if !w.walkList(&q.delayedList, stateDelayed, 0) {
			return w.pos
		}
		w.enter(SectionSuspects, 0)
	}
	if w.pos.Section == SectionSuspects {
		if !w.walkList(&q.suspectList, stateDelayed, 0) {
			return w.pos
		}
		w.enter(SectionPostponed, 0)
	}
	if w.pos.Section == SectionPostponed {
		if !w.walkList(&q.postponedList, stateDelayed, 0) {
			return w.pos
		}
		w.enter(SectionHeld, 0)
	}
	if w.pos.Section == SectionHeld && w.walkList(&q.unackedList, stateUnacked, 0) {
		w.enter(SectionNone, 0)
	}
	return w.pos
}

// nextInUse returns the first level in use at or after level. Levels are numbered as in Position,
// from the highest priority down.
func (l *priorityLevels) nextInUse(level uint8) (found uint8, ok bool) {
	for i := int(level); i <= 255; i++ {
		if priority := uint8(255 - i); l.inUse[priority>>6]>>(priority&63)&1 == 1 {
			return uint8(i), true
		}
	}
	return 0, false
}

// walker is the state of one call of Walk.
type walker struct {
	queue     *Queue
	pos       Position
	remaining int // entries that may still be examined
	visit     func(e Entry, i Info) bool
}

func (w *walker) enter(s Section, level uint8) { w.pos = Position{Section: s, Level: level} }

// walkList visits the entries of a list that is sorted by key, merged with the requeued entries
// from the given one on. It reports whether it reached the end of both.
func (w *walker) walkList(l *entryList, state entryState, requeued Entry) bool {
	s := w.queue.store
	next := l.first
	if w.canResumeAt(w.pos.Near, l, state) {
		next = s.entries.at(uint32(w.pos.Near)).next
	}
	for w.remaining > 0 {
		if next == 0 && requeued == 0 {
			return true
		}
		w.remaining--
		if next != 0 && !w.pos.After.Less(w.key(next)) { // already visited
			w.pos.Near, next = next, s.entries.at(uint32(next)).next
			continue
		}
		e := s.older(next, requeued)
		if e == requeued {
			w.pos.After, requeued = w.key(e), Entry(s.requeued.next(uint32(e)))
		} else {
			w.pos.After, w.pos.Near = w.key(e), e
			next = s.entries.at(uint32(next)).next
		}
		if !w.visit(e, s.Info(e)) {
			return false
		}
	}
	return false
}

// canResumeAt reports whether e is in the list that is being walked, at or before the current
// position.
func (w *walker) canResumeAt(e Entry, l *entryList, state entryState) bool {
	s := w.queue.store
	if !s.entries.has(uint32(e)) {
		return false
	}
	r := s.entries.at(uint32(e))
	if state == stateDelayed && r.state == state && w.queue.delayListFor(s.delays.at(r.hold)) != l {
		return false
	}
	return r.queue == w.queue.slot && r.state == state && (state != stateFIFO || 255-r.priority == w.pos.Level) && !w.pos.After.Less(w.key(e))
}

// key returns the value by which the entry's list is sorted.
func (w *walker) key(e Entry) ID {
	s := w.queue.store
	r := s.entries.at(uint32(e))
	switch r.state {
	case stateUnacked:
		return ID{Index: s.holds.at(r.hold).Delivery}
	case stateDelayed:
		return ID{Index: s.delays.at(r.hold).Delivery}
	}
	return r.id()
}
