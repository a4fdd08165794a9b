package store

// Replace gives an entry the content m, which gains a reference, and a new priority and expiry. The
// entry keeps its ID, counters, key, receipt and state. It must not be unacked.
func (q *Queue) Replace(e Entry, m Message, priority uint8, expiresMillis int64) {
	s := q.store
	r := q.mutEntry(e)
	if r.state == stateUnacked {
		panic("store: Replace of an entry that is held")
	}
	hadTimer, ready := r.deadline(s) != 0, r.state != stateDelayed
	edit := q.beginChange(e, r)
	if ready {
		q.removeReady(e, r)
	}
	q.keepContent(r)
	q.swapContent(r, m, priority, expiresMillis)
	if ready {
		q.requeue(e, r)
	}
	edit.endChange(e, r)
	if hadTimer {
		s.timers.remove(s, e)
	}
	s.timers.add(s, e, r)
	if edit.index != q.index { // the entry has no key, and may now be behind the cursor
		q.keying = keyingCursor{}
	}
}

// swapContent changes the record of an entry, with the digest, the usage and the references.
func (q *Queue) swapContent(r *entryRecord, m Message, priority uint8, expiresMillis int64) {
	s := q.store
	s.messages.mut(uint32(m)).refs++
	old := s.messages.mut(uint32(r.message))
	s.digest.Sub(entryDigest(q.serial, r, old))
	q.subUsage(old)
	s.unref(r.message, old)

	message := s.messages.at(uint32(m))
	r.message, r.bodyBytes, r.priority, r.expires = m, message.bodyBytes, priority, expiresMillis
	s.digest.Add(entryDigest(q.serial, r, message))
	q.addUsage(message)
}
