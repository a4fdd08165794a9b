package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// workLease is the work of starting a lease or of finding one by its handle.
const workLease = 80

// receive applies a Receive.
func (s *State) receive(ses *session, c *command.Receive) (Effect, *refusal) {
	q, r := ses.accessQueue(read, c.Queue)
	switch {
	case r != nil:
		return Effect{}, r
	case c.Messages == 0 || c.Messages > command.LeaseBatchMax:
		return Effect{}, refuse(PreconditionFailed, "a receive takes from 1 to %d messages", command.LeaseBatchMax)
	case c.VisibilityMillis > command.LeaseMillisMax:
		return Effect{}, refuse(PreconditionFailed, "a lease can last at most %d ms", command.LeaseMillisMax)
	}
	attempt := attemptOf(c.AttemptID)
	earlier, intact := s.findAttempt(q, attempt)
	if !intact && q.leased() >= LeasesMax {
		return Effect{}, tooManyLeases(q)
	}
	s.markUsed(q)
	if intact {
		return Effect{Count: s.repeatAttempt(ses, q, c, earlier)}, nil
	}
	s.setAttempt(q, earlier, 0)
	if q.scheduler != nil {
		s.wake(q)
	}
	s.enforceRetention(q)
	var buffer [command.LeaseBatchMax]store.Entry
	leased, neededBytes := s.leaseNext(ses, q, c, buffer[:0])
	if attempt != 0 {
		s.setAttempt(q, leased, attempt)
	}
	s.scheduleDispatch(q)
	if len(leased) > 0 {
		return Effect{}, nil
	}
	if neededBytes == 0 {
		s.countQueue(ses, q, GetEmptyCount)
	}
	return Effect{Count: countOf(neededBytes)}, nil
}

func tooManyLeases(q *queue) *refusal {
	return refuse(ResourceError, "%s has %d messages in flight, which is the limit", queueLabel(q.name, q.vhost), LeasesMax)
}

// leaseNext leases the messages of a Receive and appends them to leased. It redrives the messages
// that have been received too often, until the entry's budget is spent. neededBytes is set if a
// message was left because of its size.
func (s *State) leaseNext(ses *session, q *queue, c *command.Receive, leased []store.Entry) (_ []store.Entry, neededBytes int) {
	var last store.Entry
	sizeBytes, redriven := 0, false
	for limit := min(int(c.Messages), LeasesMax-q.leased()); len(leased) < limit; {
		next := s.selectUncanceled(q, func() selection { return s.selectLease(q, last) })
		if next.entry == 0 {
			break
		}
		info := s.store.Info(next.entry)
		rc := s.storedReceipt(next.entry, &info)
		if target := q.redriveTarget(&info, &rc, s.env.Level); target != nil {
			if redriven && s.env.Budget <= 0 {
				break
			}
			if s.redrive(next.generation, next.entry, &info, &rc, target) {
				redriven = true
				continue
			}
		}
		sizeBytes += s.contentBytes(&info)
		if c.BytesMax != 0 && sizeBytes > int(c.BytesMax) || last != 0 && sizeBytes > command.ReceiveBytesMax {
			return leased, sizeBytes
		}
		s.lease(ses, next, &info, rc, c)
		last, leased = next.entry, append(leased, next.entry)
		if next.candidate == candidateSelected {
			break
		}
	}
	return leased, 0
}

// contentBytes returns the size of a message's properties and body without reading them.
func (s *State) contentBytes(info *store.Info) int {
	m := s.store.Unchecked(info.Message)
	return len(m.Properties) + len(m.Body)
}

// storedReceipt returns the receipt of a message, or the one that it starts with.
func (s *State) storedReceipt(e store.Entry, info *store.Info) store.Receipt {
	rc, ok := s.store.Receipt(e)
	if !ok {
		rc = store.Receipt{FirstMillis: s.env.NowMillis, SentMillis: s.env.NowMillis, Origin: info.ID}
		if info.ID.Index != s.index { // the timeIndex does not have the current entry yet
			rc.SentMillis = s.timeIndex.timeOf(info.ID.Index)
		}
	}
	return rc
}

// lease delivers a selected message to a Receive.
func (s *State) lease(ses *session, next selection, info *store.Info, rc store.Receipt, c *command.Receive) {
	gen, q := next.generation, next.generation.queue
	rc.Delivery, rc.ReceivedMillis, rc.UntilMillis = s.nextDelivery(), s.env.NowMillis, s.leaseDeadline(c.VisibilityMillis)
	rc.Snoozed = false
	if q.scheduler != nil {
		s.chargeDelivery(gen, next.entry, false)
	}
	gen.messages.Lease(next.entry, rc)
	if !q.hadGet {
		q.hadGet = true
		s.env.MarkDirty(q)
	}
	s.countDelivered(ses, q, GetCount, GetNoAckCount, false, info)
	s.emitLease(ses, q, next.entry, info, &rc, c)
	if ses.vhost.trace != nil {
		s.traceDelivery(&channel{session: ses}, q, info)
	}
}

// emitLease emits a Leased effect. Only the receiver's node reads the content, but every replica
// counts that work.
func (s *State) emitLease(ses *session, q *queue, entry store.Entry, info *store.Info, rc *store.Receipt, c *command.Receive) {
	s.env.Work += workLease + s.contentBytes(info)/kernel.ContentBytesPerUnit*kernel.WorkPerContentUnit
	e := s.effectFor(ses)
	if e == nil {
		return
	}
	m, flags := s.content(*info), flagsOf(info.ID)
	e.Kind, e.Ref, e.Command, e.Confirm = Leased, c.Ref, command.KindReceive, c.Request
	e.Exchange, e.RoutingKey, e.Properties, e.Body = m.Exchange, m.RoutingKey, flags.visibleProperties(m.Properties), m.Body
	e.Lease = Lease{
		Handle: s.handleOf(q, info.ID, rc),
		Origin: rc.Origin, Receives: rc.Earlier + info.Acquired + 1, FirstReceiveMillis: rc.FirstMillis, SentMillis: rc.SentMillis,
		SinceLevel5: s.isSinceLevel5(rc.Origin),
	}
	if s.env.Level >= feature.Level6 && !q.vhost.hasPlainHeaders(s.env.Level) {
		e.Attempt = q.leaseAttempt(info, rc)
	}
	e.Checkpoint = checkpointOf(s, q.vhost, entry)
	if flags&fromDeadLetter != 0 {
		e.Queue, _ = lastDeath(headersOf(m.Properties))
	}
	s.emitEffect()
}
