package store

// Every replica reads a message's content when it applies a move or a dead-lettering. A replica
// whose copy is corrupt requests the content from its peers by queue and ID, but they may have
// applied the same log entry already. Each replica therefore keeps such contents for a short time
// after the messages have been removed from their queues ("departed"). Only contents in data files
// are kept, so this costs disk space but little memory. The kept contents are not part of the
// replicated state.

// maxDepartedPerGeneration limits the length of departed.newer and departed.older.
const maxDepartedPerGeneration = 1 << 17

// departedEntry is an entry that was removed from its queue, but still holds a reference to its
// message.
type departedEntry struct {
	queue   uint64
	id      ID
	message Message // 0 once the reference has been released
}

// departed lists the removed entries whose contents are kept, in two generations: newer has those
// removed since the last call of ForgetDeparted, and older those from the interval before.
type departed struct{ newer, older []departedEntry }

// RemoveKeepingContent is like Remove, but Copy still finds the content until the second call of
// ForgetDeparted, or until maxDepartedPerGeneration further contents have been kept.
func (q *Queue) RemoveKeepingContent(e Entry) {
	q.keepContent(q.mutEntry(e))
	q.Remove(e)
}

// keepContent keeps the content that an entry is about to lose, if it is in a data file.
func (q *Queue) keepContent(r *entryRecord) {
	s := q.store
	if s.InFile(r.message) {
		if len(s.departed.newer) == maxDepartedPerGeneration {
			s.ForgetDeparted()
		}
		s.messages.mut(uint32(r.message)).refs++
		s.departed.newer = append(s.departed.newer, departedEntry{q.serial, r.id(), r.message})
	}
}

// ForgetDeparted frees the contents that were kept before its previous call.
func (s *Store) ForgetDeparted() {
	for i := range s.departed.older {
		s.releaseDeparted(&s.departed.older[i])
	}
	s.departed = departed{older: s.departed.newer}
}

// ForgetAllDeparted frees all contents that are kept.
func (s *Store) ForgetAllDeparted() {
	s.departed.each(s.releaseDeparted)
	s.departed = departed{}
}

func (s *Store) releaseDeparted(d *departedEntry) {
	if d.message != 0 {
		s.unref(d.message, s.messages.mut(uint32(d.message)))
		d.message = 0
	}
}

// each calls f for each departed entry whose content is still kept.
func (d *departed) each(f func(*departedEntry)) {
	for _, generation := range [...][]departedEntry{d.newer, d.older} {
		for i := range generation {
			if generation[i].message != 0 {
				f(&generation[i])
			}
		}
	}
}

// find returns the message of a removed entry, or 0 if it was not kept.
func (d *departed) find(queue uint64, id ID) (m Message) {
	d.each(func(e *departedEntry) {
		if e.id == id && e.queue == queue {
			m = e.message
		}
	})
	return m
}
