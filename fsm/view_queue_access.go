package fsm

// MayUseQueue reports whether a user may configure a queue, read from it or send to it. The queue
// need not exist.
func (s *State) MayUseQueue(who Principal, name string) bool {
	return s.refusalText(who, func(p *principal) *refusal {
		if p.checkQueueAccess(read, name) == nil || p.checkQueueAccess(configure, name) == nil {
			return nil
		}
		return p.checkSendAccess(name)
	}) == ""
}
