package checker

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// leaseLog collects the sends and receives of an SQS workload.
//
// Responses can arrive in any order, for example from a paused node. The receive count gives the
// order in which the broker leased a message. It has gaps where a response was lost.
type leaseLog struct {
	messages table[sentMessage]
	requests map[int]moment // the current ReceiveMessage of each process
}

// moment is the position of an event in the history. The zero value means that there is no event.
type moment struct {
	index uint64
	time  int64
}

type sentMessage struct {
	sent      moment // the first attempt
	group     string
	producer  int
	attempts  int
	confirmed bool
	leases    []lease // in all queues
}

// lease is one receipt of a message by a client.
type lease struct {
	queue string
	count int64 // the receive count
	// The broker leased the message between these two events.
	requested, received moment
	// end is the earliest time at which the lease may have ended.
	end deadline
	// extension is the end that a visibility change has asked for.
	extension deadline
	// unextended is what end was before the change was confirmed, at extendConfirmed.
	unextended      deadline
	extendConfirmed moment

	deleteSent      moment // zero if the delete was refused
	deleteConfirmed moment
}

func newLeaseLog() leaseLog { return leaseLog{requests: map[int]moment{}} }

func (l *leaseLog) observe(e *history.Event) {
	now, v := moment{e.Index, e.Time}, &e.Value
	if e.F == "consume" {
		l.requests[e.Process] = now
	}
	if v.ID == 0 {
		return
	}
	m := l.messages.at(v.ID)
	switch e.F {
	case "publish":
		if e.Type == history.Invoke {
			m.sent, m.group, m.producer = cmp.Or(m.sent, now), v.Key, v.Producer
			m.attempts++
		}
		m.confirmed = m.confirmed || e.Type == history.OK
	case "deliver":
		// A long poll may have waited since before the message was sent.
		requested := l.requests[e.Process]
		end := deadline{max(requested.time, m.sent.time), v.LeaseMillis}
		m.leases = append(m.leases, lease{queue: v.Queue, count: v.Count, requested: requested, received: now, end: end})
	case "extend", "delete":
		// There are several matches only if the message was enqueued twice.
		for i := range m.leases {
			if held := &m.leases[i]; held.queue == v.Queue && held.count == v.Count {
				held.observe(e)
			}
		}
	}
}

func (l *lease) observe(e *history.Event) {
	switch now := (moment{e.Index, e.Time}); {
	case e.F == "extend" && e.Type == history.Invoke:
		// Until the change is confirmed, either end may apply.
		if l.extension = (deadline{e.Time, e.Value.LeaseMillis}); l.extension.lateness(0) > l.end.lateness(0) {
			l.end = l.extension
		}
	case e.F == "extend" && e.Type == history.OK:
		l.unextended, l.extendConfirmed = l.end, now
		l.end = l.extension
	case e.F == "extend":
	case e.Type == history.Invoke:
		l.deleteSent = now
	case e.Type == history.OK:
		l.deleteConfirmed = now
	case e.Type == history.Fail:
		l.deleteSent = moment{}
	}
}

// leasesIn returns the leases of a message in one queue, in the order in which they were granted.
func (m *sentMessage) leasesIn(queue string) []lease {
	leases := slices.DeleteFunc(slices.Clone(m.leases), func(l lease) bool { return l.queue != queue })
	slices.SortStableFunc(leases, func(a, b lease) int { return cmp.Compare(a.count, b.count) })
	return leases
}
