package store

// A Note is a number that few entries need, and that costs the others no memory. 0 means not set.
type Note uint8

// These are the notes. Snapshots and digests depend on their order.
const (
	// FirstDue is the time at which an entry that arrived delayed first became ready, or at which
	// such entries stop holding up its ordered key. Its ID only says when it arrived.
	FirstDue Note = iota
	// Snoozes is the number of an entry's Deliveries that its worker has ended with a snooze.
	Snoozes
	// RelativeDue is 1 while an entry waits for a time that its publisher gave as a duration.
	RelativeDue
	// Checkpoint and LastError are the numbers of texts that the caller keeps for an entry.
	Checkpoint
	LastError
	// HasDebounceID is 1 if a copy of an entry could replace a newer job.
	HasDebounceID
	// RequestHigh and RequestLow are the halves of the hash of an entry's idempotency key.
	RequestHigh
	RequestLow

	noteCount
)

// Note returns a note of an entry, or 0.
func (s *Store) Note(e Entry, note Note) int64 { return s.notes[note].pages.at(e) }

// HasNotes reports whether any entry has the note.
func (s *Store) HasNotes(note Note) bool { return s.notes[note].allocated > 0 }

// EachNoted calls f for every entry that has the note, in an order that differs between replicas.
// f must not change the Store.
func (s *Store) EachNoted(note Note, f func(e Entry, value int64)) { s.notes[note].pages.each(f) }

// SetNote gives an entry in any state a note, or removes that note if value is 0.
func (q *Queue) SetNote(e Entry, note Note, value int64) {
	r := q.mutEntry(e) // so that the next snapshot writes the entry's page again
	q.dropNote(e, r, note)
	q.addNote(e, r, note, value)
}

func (q *Queue) addNote(e Entry, r *entryRecord, note Note, value int64) {
	if value != 0 {
		q.store.notes[note].set(e, value)
		q.store.noted++
		q.store.digest.Add(noteDigest(q.serial, r, note, value))
	}
}

func (q *Queue) dropNote(e Entry, r *entryRecord, note Note) {
	if value := q.store.Note(e, note); value != 0 {
		q.store.notes[note].clear(e)
		q.store.noted--
		q.store.digest.Sub(noteDigest(q.serial, r, note, value))
	}
}

func (s *Store) noteMemoryBytes() (sum int64) {
	for note := range noteCount {
		sum += s.notes[note].memoryBytes(8)
	}
	return sum
}

// OldestNeverDelayed is like OldestEntry, but skips the entries that have the note FirstDue. It
// gives up on a priority after skipping limit of them.
func (q *Queue) OldestNeverDelayed(limit int) (oldest Entry, ok bool) {
	s := q.store
	for i := range q.levels.used {
		skipped := 0
		q.levels.used[i].each(s, func(e Entry) bool {
			if s.Note(e, FirstDue) == 0 {
				oldest = s.older(oldest, e)
				return false
			}
			skipped++
			return skipped < limit
		})
	}
	return oldest, oldest != 0
}

// checkNotes adds the hashes of the notes to the digest. It must run after all entries have been
// visited.
func (c *checker) checkNotes() {
	s := c.s
	for note := range noteCount {
		s.notes[note].pages.each(func(e Entry, value int64) {
			if c.visited[e] == 0 {
				c.fault("entry %d has a note, but is in no queue", e)
				return
			}
			r := s.entries.at(uint32(e))
			c.digest.Add(noteDigest(s.queueSerials[r.queue], r, note, value))
		})
	}
}
