package store

// An entry that was delayed when it arrived can remember when it first became ready, because its
// ID only says when it arrived. Other entries cost no extra memory.

// FirstDueMillis returns the time that SetFirstDue gave to an entry, or 0.
func (s *Store) FirstDueMillis(e Entry) int64 { return s.firstDue.pages.at(e) }

// SetFirstDue records when an entry first became ready. A time of 0 removes that record.
func (q *Queue) SetFirstDue(e Entry, millis int64) {
	r := q.mutEntry(e) // so that the next snapshot writes the entry's page again
	q.dropFirstDue(e, r)
	q.addFirstDue(e, r, millis)
}

func (q *Queue) addFirstDue(e Entry, r *entryRecord, millis int64) {
	if millis != 0 {
		q.store.firstDue.set(e, millis)
		q.store.digest.Add(firstDueDigest(q.serial, r, millis))
	}
}

func (q *Queue) dropFirstDue(e Entry, r *entryRecord) {
	if millis := q.store.FirstDueMillis(e); millis != 0 {
		q.store.firstDue.clear(e)
		q.store.digest.Sub(firstDueDigest(q.serial, r, millis))
	}
}

// OldestNeverDelayed is like OldestEntry, but skips the entries that have a first due time. It
// gives up on a priority after skipping limit of them.
func (q *Queue) OldestNeverDelayed(limit int) (oldest Entry, ok bool) {
	s := q.store
	for i := range q.levels.used {
		skipped := 0
		q.levels.used[i].each(s, func(e Entry) bool {
			if s.FirstDueMillis(e) == 0 {
				oldest = s.older(oldest, e)
				return false
			}
			skipped++
			return skipped < limit
		})
	}
	return oldest, oldest != 0
}

// checkFirstDue adds the hashes of the first due times to the digest. It must run after all entries
// have been visited.
func (c *checker) checkFirstDue() {
	s := c.s
	s.firstDue.pages.each(func(e Entry, millis int64) {
		if c.visited[e] == 0 {
			c.fault("entry %d has a first due time, but is in no queue", e)
			return
		}
		r := s.entries.at(uint32(e))
		c.digest.Add(firstDueDigest(s.queueSerials[r.queue], r, millis))
	})
}
