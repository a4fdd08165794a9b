package store

// MoveDeadlines adds a duration, which may be negative, to the expiry of an entry in any state. If
// withDelay is set, it also moves the due time of a delayed entry. The results are at least 1.
func (q *Queue) MoveDeadlines(e Entry, byMillis int64, withDelay bool) {
	s := q.store
	r := q.mutEntry(e)
	before := r.deadline(s)
	if r.expires != 0 {
		message := s.messages.at(uint32(r.message))
		s.digest.Sub(entryDigest(q.serial, r, message))
		r.expires = movedBy(r.expires, byMillis)
		s.digest.Add(entryDigest(q.serial, r, message))
	}
	if withDelay && r.state == stateDelayed {
		d := s.delays.mut(r.hold)
		s.digest.Sub(delayDigest(q.serial, r, d))
		d.DueMillis = movedBy(d.DueMillis, byMillis)
		s.digest.Add(delayDigest(q.serial, r, d))
	}
	if r.deadline(s) != before {
		s.timers.remove(s, e)
		s.timers.add(s, e, r)
	}
}

func movedBy(millis, byMillis int64) int64 {
	if byMillis > 0 {
		return addCapped(millis, byMillis)
	}
	return max(millis+byMillis, 1)
}
