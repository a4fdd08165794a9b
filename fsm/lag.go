package fsm

const (
	lagHeldMin = 32 // the least that consumers hold where their speed can be told from it

	// A lag counts as lagUsualMax at most, unless consumers settle lagVeryQuick messages a millisecond and no more than lagBacklog times what they hold is waiting: who fills
	// a queue on purpose is not to be held to the pace of its workers.
	lagUsualMax  = 12
	lagVeryQuick = 4
	lagBacklog   = 128
)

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
			_, h := s.store.Hold(first)
			switch heldMillis, lag := s.nowMillis-h.SinceMillis, p.messages.Ready()/held; {
			case heldMillis*lagVeryQuick <= int64(held) && lag <= lagBacklog:
				times = lag
			case heldMillis <= int64(held):
				times = max(times, min(lag, lagUsualMax))
			}
		}
	}
	return times
}
