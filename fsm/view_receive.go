package fsm

import "github.com/triagemq/triagemq/fsm/internal/kernel"

// ReceiveView predicts the result of a Receive, so that a poll of an idle queue needs no log entry.
type ReceiveView struct {
	// Code and Text are the refusal that a Receive would get. ResourceError means that the queue
	// has LeasesMax leases, which a long poll may wait out.
	Code Code
	Text string

	Queue uint64 // serial of the queue, as in its handles

	// Messages is about how many messages Receives could take now. If it is 0, a Receive would do
	// nothing. Otherwise a Receive returns, redrives or expires a message.
	Messages int

	// UseByMillis is set for a queue with x-expires. From this time on, a poll should submit its
	// Receive even if there are no messages, because the queue would otherwise count as unused.
	UseByMillis int64

	Ready      int
	ReadyBytes int64 // of the bodies
}

// ReceiveView predicts the result of a user's Receive with the given AttemptID, which may be empty.
// Its time does not grow with the length of the queue. The result changes only when an entry is
// applied, because every wait that ends by itself has a deadline (see NextDeadline).
func (s *State) ReceiveView(who Principal, queue, attemptID string) ReceiveView {
	p := s.resolve(who)
	if p == nil {
		return ReceiveView{Code: NotFound, Text: "no vhost '" + who.VHost + "'"}
	}
	q, r := p.accessQueue(read, queue)
	if r != nil {
		return ReceiveView{Code: r.Code, Text: r.Text}
	}
	if p.vhost.isLocked() {
		return ReceiveView{Code: VHostLocked, Text: LockedText(who.VHost)}
	}
	view := ReceiveView{Queue: q.serial, Messages: s.receivable(q), Ready: q.ready(), ReadyBytes: q.bytes()}
	if q.args.Expires >= 0 {
		view.UseByMillis = kernel.AddMillis(q.usedMillis, q.args.Expires/2)
	}
	if entries, intact := s.findAttempt(q, attemptOf(attemptID)); intact {
		view.Messages = len(entries)
	} else if q.leased() >= LeasesMax {
		r = tooManyLeases(q)
		view.Code, view.Text = r.Code, r.Text
	}
	return view
}

// receivable returns about how many messages Receives could take from a queue now.
func (s *State) receivable(q *queue) int {
	next := s.selectLease(q, 0)
	if next.entry == 0 || q.leased() >= LeasesMax {
		return 0
	}
	messages := q.ready()
	if keys := q.keys(); keys != nil {
		messages = keys.Deliverable()
	}
	if next.candidate == candidateSelected {
		messages++ // the next poll is woken for any further candidate once this one is taken
	}
	return messages
}
