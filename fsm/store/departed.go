package store

// Every replica reads a message's content when it applies a move or a dead-lettering. A replica
// that finds its copy damaged asks the others for it by queue and ID, but they may have applied the
// same log entry already. Each replica therefore keeps such contents for a short time after their
// entries are gone. Only contents in files are kept, so this costs disk and little memory. It is
// not observable.

// departedMax is the most entries in one generation of departed. There are two generations.
const departedMax = 1 << 17

// departure is an entry that is gone, with a reference to its message.
type departure struct {
	queue   uint64
	id      ID
	message Message // 0 once the reference has been given up
}

// departed lists the entries whose contents are kept.
type departed struct{ newer, older []departure }

// RemoveKeepingContent is like Remove, but Copy still finds the content until the second call of
// ForgetDeparted, or until departedMax further contents have been kept.
func (q *Queue) RemoveKeepingContent(e Entry) {
	s, r := q.store, q.own(e)
	if s.inFile(r.message) {
		if len(s.departed.newer) == departedMax {
			s.ForgetDeparted()
		}
		s.messages.mut(uint32(r.message)).refs++
		s.departed.newer = append(s.departed.newer, departure{q.serial, r.id(), r.message})
	}
	q.Remove(e)
}

// ForgetDeparted frees the contents that were kept before its previous call.
func (s *Store) ForgetDeparted() {
	for i := range s.departed.older {
		s.forgetDeparture(&s.departed.older[i])
	}
	s.departed = departed{older: s.departed.newer}
}

func (s *Store) forgetDeparture(d *departure) {
	if d.message != 0 {
		s.unref(d.message, s.messages.mut(uint32(d.message)))
		d.message = 0
	}
}

// each calls f for the departures whose contents are still kept.
func (d *departed) each(f func(*departure)) {
	for _, generation := range [...][]departure{d.newer, d.older} {
		for i := range generation {
			if generation[i].message != 0 {
				f(&generation[i])
			}
		}
	}
}

// find returns the message of an entry that is gone, or 0 if it is not kept.
func (d *departed) find(queue uint64, id ID) (m Message) {
	d.each(func(one *departure) {
		if one.id == id && one.queue == queue {
			m = one.message
		}
	})
	return m
}
