package fsm

// MayUseQueue reports whether a user may configure a queue, read from it or send to it. The queue
// need not exist.
func (s *State) MayUseQueue(vhost, user, name string) bool {
	return s.refusalText(vhost, user, func(ses *session) *refusal {
		if ses.checkQueueAccess(read, name) == nil || ses.checkQueueAccess(configure, name) == nil {
			return nil
		}
		return ses.checkSendAccess(name)
	}) == ""
}
