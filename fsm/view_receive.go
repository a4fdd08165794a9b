package fsm

// ReceiveView predicts the result of a Receive, so that a poll of an idle queue needs no log entry.
type ReceiveView struct {
	// Code and Text are the refusal that a Receive would get. ResourceError means that the queue has
	// LeasesMax leases, which a long poll may wait out.
	Code Code
	Text string

	Queue uint64 // serial of the queue, as in its handles

	// Messages is about how many messages Receives could take now. If it is 0, a Receive would do
	// nothing. Otherwise a Receive returns or redrives a message, or keeps a queue with x-expires
	// from being deleted.
	Messages int

	Ready      int
	ReadyBytes int64 // of the bodies
}

// ReceiveView predicts the result of a user's Receive with the given AttemptID, which may be empty.
// Its time does not grow with the length of the queue. The result changes only when an entry is
// applied, because every wait that ends by itself has a deadline (see NextDeadline).
func (s *State) ReceiveView(vhost, user, queue, attemptID string) ReceiveView {
	v := s.vhosts[vhost]
	if v == nil {
		return ReceiveView{Code: NotFound, Text: "no vhost '" + vhost + "'"}
	}
	ses := session{vhost: v, user: user}
	ses.permission, _ = s.permissionsIn(s.users[user], v)
	q, r := ses.accessQueue(read, queue)
	if r != nil {
		return ReceiveView{Code: r.code, Text: r.text}
	}
	return ReceiveView{Queue: q.serial, Messages: s.receivable(q), Ready: q.ready(), ReadyBytes: q.bytes()}
}

// receivable returns about how many messages Receives could take from a queue now.
func (s *State) receivable(q *queue) int {
	switch keys := q.keys(); {
	case s.selectNext(q, nil).entry == 0:
		return 0
	case keys != nil:
		return keys.Deliverable()
	}
	return q.ready()
}

// Watcher is told when a Receive may succeed, so that long polls can wait on their node. Apply
// calls its methods, which must not block or call the State. A Watcher never influences a result.
type Watcher interface {
	// Watching reports whether any poll is waiting. It is called once at the start of each entry.
	Watching() bool

	// Receivable is called at the end of an entry, with the serial of each queue that the entry has
	// changed and that now has a message for a Receive, and of each queue that it has deleted.
	Receivable(queue uint64)
}
