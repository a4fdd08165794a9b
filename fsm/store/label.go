package store

// Label is one byte that the Store's user can keep with a message, and read without touching the
// message's content. It is not part of snapshots or digests, so it is 0 in a restored message.
type Label uint8

// Label returns the label of a live message, which is 0 unless SetLabel has changed it.
func (s *Store) Label(m Message) Label { return s.messages.at(uint32(m)).label }

// SetLabel sets the label of a live message.
func (s *Store) SetLabel(m Message, l Label) { s.messages.mut(uint32(m)).label = l }
