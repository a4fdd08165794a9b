package fsm

import "github.com/triagemq/triagemq/fsm/content"

// headTimestamp is the property timestamp, in seconds, of the message that a queue delivers next; 0 where it has none, or there is none.
func (s *State) headTimestamp(q *queue) uint64 {
	_, e, ok := s.front(q)
	if !ok {
		return 0
	}
	p, err := content.DecodeProperties(s.store.Unchecked(s.store.Info(e).Message).Properties)
	if err != nil || p.Has&content.HasTimestamp == 0 {
		return 0
	}
	return uint64(p.Timestamp)
}

// heldBytes are the bodies of the messages that consumers have.
func (q *queue) heldBytes() (n int64) {
	for _, p := range q.parts {
		n += p.messages.HeldBytes()
	}
	return n
}
