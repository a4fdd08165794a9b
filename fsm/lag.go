package fsm

// Lag is how far quick consumers are behind. Quick are those who together settle a message a millisecond, that is, who have had none for more milliseconds than they hold
// messages. They mostly wait for the broker; others wait for their work, and have no Lag. It decides nothing here.
type Lag struct {
	Millis      int32 // that they need for what is waiting, or less
	GrownMillis int32 // that very quick ones need for what the queue has grown by under their hands
	Backlog     bool  // so much is waiting that somebody must have filled the queue on purpose, or while they were away
}

// MessageWeightBytes of a large message count as one message, where a speed is judged.
const MessageWeightBytes = 8 << 10

const (
	lagHeldMin    = 8 // the least that consumers hold where their speed can be told from it
	lagTripMillis = 2 // the least that they will hold it for

	// Who fills a queue on purpose is not to be held to the pace of its workers. So a lag counts as lagUsualMillis at most, unless consumers settle lagVeryQuick messages a
	// millisecond and there is no backlog: more than lagBacklog times what they hold, and lagBacklogMin messages.
	lagUsualMillis = 100
	lagMillisMax   = 500
	lagVeryQuick   = 4
	lagBacklog     = 128
	lagBacklogMin  = 10_000
)

// lag is the greatest of the queues'.
func (s *State) lag(queues []*queue) (most Lag) {
	for _, q := range queues {
		for _, p := range q.parts {
			if l := s.lagOf(p); l.Millis > most.Millis {
				most.Millis, most.Backlog = l.Millis, l.Backlog
			}
		}
		most.GrownMillis = max(most.GrownMillis, q.grownMillis(s.nowMillis))
	}
	return most
}

func (s *State) lagOf(p *part) (l Lag) {
	ready, held := int64(p.messages.Ready()), int64(p.messages.Held())
	weight := max(held, p.messages.HeldBytes()/MessageWeightBytes)
	if p.draining || weight < lagHeldMin || ready <= held/2 { // so many keep them busy
		return l
	}
	first, _ := p.messages.FirstHeld()
	_, h := s.store.Hold(first)
	heldMillis := s.nowMillis - h.SinceMillis
	if heldMillis > weight {
		return l
	}
	l.Millis = int32(min((ready-held/2)*(heldMillis+lagTripMillis)/held, lagMillisMax))
	if l.Backlog = ready > max(lagBacklog*held, lagBacklogMin); l.Backlog || heldMillis*lagVeryQuick > weight {
		l.Millis = min(l.Millis, lagUsualMillis)
	}
	return l
}
