package store

// Delay says when a delayed entry is due.
type Delay struct {
	DueMillis int64  // never 0
	Delivery  uint64 // from the counter of Hold.Delivery: the order in which a queue's entries were delayed

	// AloneMillis marks a suspect, which TakeSuspect may take before it is due: for so long whoever does is to get nothing else. 0 for others.
	AloneMillis int64
}

const delayBytes = 24

// Delay takes an entry from its holder, counts as Return does, and lets it wait: it keeps its place, and Promote makes it ready there.
func (q *Queue) Delay(e Entry, cause ReturnCause, d Delay) {
	s := q.store
	s.number(d.Delivery)
	r := q.letGo(e, cause)
	q.postpone(e, r, d)
	s.timers.note(s, e, r)
}

// Promote makes a delayed entry ready, in its place.
func (q *Queue) Promote(e Entry) {
	s := q.store
	r := q.own(e)
	if r.place != placeDelayed {
		panic("store: Promote of an entry that is not delayed")
	}
	q.resume(e, r)
	q.putBack(e, r)
	s.timers.drop(s, e)
	s.timers.note(s, e, r)
}

// Hurry has a delayed entry be due at that time, which is not 0, unless it is sooner. It keeps its place among those that are delayed.
func (q *Queue) Hurry(e Entry, dueMillis int64) {
	s := q.store
	r := q.own(e)
	if r.place != placeDelayed {
		panic("store: Hurry of an entry that is not delayed")
	}
	d := s.delays.mut(r.hold)
	s.digest.Sub(delayPart(q.serial, r, d))
	d.DueMillis = min(d.DueMillis, dueMillis)
	s.digest.Add(delayPart(q.serial, r, d))
	s.timers.drop(s, e)
	s.timers.note(s, e, r)
}

// FirstDelayed is the entry that was delayed first of those that are, suspects last.
func (q *Queue) FirstDelayed() (Entry, bool) {
	if q.waiting.first == 0 {
		return q.FirstSuspect()
	}
	return q.waiting.first, true
}

// FirstSuspect is the suspect that was delayed first.
func (q *Queue) FirstSuspect() (Entry, bool) {
	return q.suspects.first, q.suspects.first != 0
}

// HasSuspects tells whether any queue has one.
func (s *Store) HasSuspects() bool { return s.suspects > 0 }

// TakeSuspect moves the first suspect into the hands of h.
func (q *Queue) TakeSuspect(h Hold) (Entry, bool) {
	e, ok := q.FirstSuspect()
	if !ok {
		return 0, false
	}
	s := q.store
	s.number(h.Delivery)
	r := q.own(e)
	q.resume(e, r)
	q.grasp(e, r, h)
	s.timers.drop(s, e)
	return e, true
}

// EachDelayed calls f for the delayed entries in the order in which they were delayed, suspects last, until it returns false. f must not change the Store.
func (q *Queue) EachDelayed(f func(e Entry, i Info) bool) {
	s := q.store
	for _, list := range [...]entryList{q.waiting, q.suspects} {
		for e := list.first; e != 0; e = s.entries.at(uint32(e)).next {
			if !f(e, s.Info(e)) {
				return
			}
		}
	}
}

// listOf is the list of entries with such a delay.
func (q *Queue) listOf(d *Delay) *entryList {
	if d.AloneMillis != 0 {
		return &q.suspects
	}
	return &q.waiting
}

// postpone gives an entry that is in no place a delay.
func (q *Queue) postpone(e Entry, r *entryRecord, d Delay) {
	if d.DueMillis == 0 {
		panic("store: a delay without a time")
	}
	s := q.store
	slot := s.delays.alloc()
	*s.delays.mut(slot) = d
	r.place, r.hold = placeDelayed, slot
	q.listOf(&d).append(s, e, r)
	if d.AloneMillis != 0 {
		s.suspects++
	}
	q.delayed++
	s.digest.Add(delayPart(q.serial, r, &d))
}

// resume undoes postpone; the entry is then in no place.
func (q *Queue) resume(e Entry, r *entryRecord) {
	s := q.store
	d := s.delays.at(r.hold)
	s.digest.Sub(delayPart(q.serial, r, d))
	q.listOf(d).remove(s, e, r)
	if d.AloneMillis != 0 {
		s.suspects--
	}
	s.delays.free(r.hold)
	r.place, r.hold = 0, 0
	q.delayed--
}
