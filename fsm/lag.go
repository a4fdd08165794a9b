package fsm

// lagHeldMin is the least that consumers hold where their speed can be told from it.
const lagHeldMin = 32

// lag tells how far quick consumers of any of the queues are behind: how many times what they hold is waiting. Quick are those who together settle a message a millisecond,
// that is, who have had none for more milliseconds than they hold messages. They mostly wait for the broker; others wait for their work, and count as 0. It decides nothing here.
func (s *State) lag(queues []*queue) (times int) {
	for _, q := range queues {
		for _, p := range q.parts {
			held := p.messages.Held()
			if p.draining || held < lagHeldMin || p.messages.Ready()/held <= times {
				continue
			}
			first, _ := p.messages.FirstHeld()
			if _, h := s.store.Hold(first); s.nowMillis-h.SinceMillis <= int64(held) {
				times = p.messages.Ready() / held
			}
		}
	}
	return times
}
