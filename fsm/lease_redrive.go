package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// A redrive moves a message to its queue's dead-letter queue when a Receive would deliver it once
// more than the queue's attributes allow. The message becomes an ordinary dead letter with the
// reason delivery_limit, and its receipt carries its count and its age along. If the dead-letter
// queue is missing or full, the message is received as usual, and a later Receive tries again.

// redriveTarget returns the queue to which a message must move instead of being received, or nil.
// A message is delivered at least once from each queue, whatever count it has brought along. Long
// polls on a cycle of queues would otherwise pass it around forever.
func (q *queue) redriveTarget(info *store.Info, rc *store.Receipt, level uint32) *queue {
	a, counted := &q.attributes, countedReceives(info, level)
	if a.RedriveQueue == "" || counted == 0 || int64(rc.Earlier)+int64(counted) < a.MaxReceives {
		return nil
	}
	// A queue that vanishes with its connection would take the message with it.
	if target := q.vhost.queues[a.RedriveQueue]; target != nil && target != q && target.durable && target.stream == nil {
		return target
	}
	return nil
}

// countedReceives returns the deliveries of a message that count toward a redrive. From feature
// level 6 on, these exclude snoozed leases.
func countedReceives(info *store.Info, level uint32) uint32 {
	if level >= feature.Level6 {
		return info.Deliveries
	}
	return info.Acquired
}

// redrive moves a ready message to target. It changes nothing and returns false if the target has
// no room, even if the target would make room by dropping another message.
func (s *State) redrive(gen *generation, e store.Entry, info *store.Info, rc *store.Receipt, target *queue) bool {
	if !target.hasRoom(info.SizeBytes) {
		return false
	}
	q, m, cause := gen.queue, s.content(*info), deathCause{reason: reasonDeliveryLimit}
	report, _ := s.findReport(q, e, info, nil)
	if report != nil {
		cause.consumerReason = report.reason()
		q.setLastFailure(&settlement{reason: cause.consumerReason})
	}
	s.env.Charge(redriveCost + s.contentCost(&m))
	properties, _, cc := s.withDeath(q, &m, info, cause)
	published, _ := content.Scan(m.Properties) // validated when it was published
	letter := arrival{
		cause: causeMove, vhost: q.vhost, queues: []*queue{target},
		content:        store.Content{RoutingKey: []byte(target.name), Properties: properties, Body: m.Body},
		enqueueOptions: enqueueOptions{priority: published.Priority, ttlMillis: noTTL, flags: fromDeadLetter | cc.flags, source: info.Message},
	}
	if !s.admit(&letter) {
		return false
	}
	ordinal := s.ordinal
	if cause.consumerReason != "" { // The report may have come after the end of the lease.
		keepLastError(s, gen, e, &attempt{text: report.text, report: report})
	}
	letter.sourceEntry = e
	linkDeadLetter(s, &letter, q, e, cause)
	s.enqueue(&letter)
	counted := countedReceives(info, s.env.Level)
	carried := store.Receipt{FirstMillis: rc.FirstMillis, SentMillis: rc.SentMillis, Origin: rc.Origin, Earlier: rc.Earlier + counted}
	messages := target.newest().messages
	arrived := messages.Back(target.args.ClampPriority(letter.priority))
	messages.SetReceipt(arrived, carried)
	if !target.attributes.FIFO { // see arrivalIndex
		messages.SetNote(arrived, store.FirstDue, min(s.store.Note(e, store.FirstDue), s.env.NowMillis))
	}
	s.deadLettered[cause.reason]++
	// The history describes a message at the end of its last delivery.
	last := *info
	last.Acquired, last.Failures = info.Acquired-1, counted-1
	s.passOnFailures(q, &last, cause, ordinal, letter.flags)
	s.remove(gen, e, departure{reason: removedForwarded, deathReason: cause.reason, to: letter.first})
	s.dropIfEmpty(gen)
	return true
}

// redriveCost is the cost of a redrive apart from its content, in units of the entry's budget.
const redriveCost = 4

// arrivalIndex returns the log entry from which a message's age counts. A redrive restarts the age
// only in a FIFO queue.
func (s *State) arrivalIndex(q *queue, e store.Entry, info *store.Info) uint64 {
	if rc, ok := s.store.Receipt(e); ok && !q.attributes.FIFO {
		return rc.Origin.Index
	}
	return info.ID.Index
}
