package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A Send is a batch of publishes that needs no channel and whose destinations the sender has
// chosen. It is validated as a whole first. Each entry is then accepted or refused on its own, by
// the limits of its queues, and goes the same way as any other publish from there on.

// Receipt identifies a message that was sent.
type Receipt struct {
	// MessageID is that of the command.SendEntry. It is zero if an AMQP client published the
	// message.
	MessageID [16]byte
	// Sequence grows with every message. SequenceOfMessage formats it.
	Sequence store.ID
}

// sendResult is what became of an entry that was not refused.
type sendResult struct {
	Receipt
	duplicate  DuplicateKind
	originalID string // the job that holds the entry's unique key, if it has an ID
}

// sendMessagesMax is the maximum number of messages that one Send may enqueue, counting each
// message once per queue.
const sendMessagesMax = 20_000

// sendPlan is a validated Send.
type sendPlan struct {
	channel  *channel   // stands in for the channel of a publish, and emits nothing
	exchange *exchange  // nil unless the Send is for a topic
	name     []byte     // of the queue or the exchange
	queues   [][]*queue // the destinations of each copy, in order
	earlier  admittedEarlier
}

// send applies a Send.
func (s *State) send(ses *session, c *command.Send) (Effect, *refusal) {
	plan := sendPlan{channel: &channel{session: ses}, name: []byte(c.Name)}
	if s.diverged {
		c.Version = 0 // Versions are made of serials, which may differ from those in the cluster.
	}
	validate := s.validateQueueSend
	if c.Topic {
		validate = s.validateTopicSend
	}
	if r := validate(ses, c, &plan); r != nil {
		s.reportRefusedSend(ses.vhost, c, r)
		return Effect{}, r
	}
	if r := checkSendEntries(c); r != nil {
		return Effect{}, r
	}
	for i := range c.Entries {
		entry := &c.Entries[i]
		before := admittedEarlier{extraStreamBytes: plan.earlier.extraStreamBytes}
		plan.earlier = before // the earlier entries have been enqueued
		result, r := s.sendEntry(&plan, entry, plan.queues[:len(entry.Copies)])
		if r != nil {
			plan.earlier = before
		}
		plan.queues = plan.queues[len(entry.Copies):]
		if e := s.effectFor(ses); e != nil {
			e.Kind, e.Ref, e.Command, e.Confirm = Sent, c.Ref, command.KindSend, c.Request
			e.Receipt, e.Duplicate, e.Text = result.Receipt, result.duplicate, result.originalID
			if r != nil {
				e.Code, e.Text = r.Code, r.Text
			}
			s.emitEffect()
		}
	}
	return Effect{}, nil
}

func (s *State) validateQueueSend(ses *session, c *command.Send, plan *sendPlan) *refusal {
	if r := ses.checkSendAccess(c.Name); r != nil {
		return r
	}
	q := ses.vhost.queues[c.Name]
	switch {
	case !takesSend(q, s.env.Level, c.Version):
		return noQueue(c.Name, ses.vhost)
	case c.Version != 0 && c.Version != q.version():
		return refuse(Conflict, "%s has changed", queueLabel(c.Name, ses.vhost))
	case slices.ContainsFunc(c.Entries, func(e command.SendEntry) bool { return len(e.Copies) != 1 }):
		return refuse(PreconditionFailed, "a message for a queue must have exactly one copy")
	}
	plan.queues = slices.Repeat([][]*queue{{q}}, len(c.Entries))
	return nil
}

// takesSend reports whether a Send can reach a queue, which may be nil. SQS, whose Sends have a
// version, sees only durable queues.
func takesSend(q *queue, level uint32, version uint64) bool {
	if q == nil || q.stream != nil {
		return false
	}
	return q.durable || version == 0 && level >= feature.SendsToAnyQueue
}

// checkSendAccess checks the permission to send to a queue. Write access to the default exchange
// allows an AMQP client to publish to every queue, so it does here too. Write access to the queue
// allows sending to that queue alone.
func (who *principal) checkSendAccess(name string) *refusal {
	if maySend(&who.Rights, name) {
		return nil
	}
	return who.AccessRefused(write, queueLabel(name, who.vhost))
}

func maySend(who *auth.Rights, name string) bool {
	p := &who.Permission.Write
	return p.MatchesAll || p.MatchesCached([]byte(name)) || who.CheckPublishAccess(nil) == nil
}

func (s *State) validateTopicSend(ses *session, c *command.Send, plan *sendPlan) *refusal {
	x, r := ses.exchangeForPublish(plan.name)
	switch {
	case r != nil:
		return r
	case x == nil || !x.durable:
		return noExchange(c.Name, ses.vhost)
	// A topic permission limits the routing keys, and a Send has none to check.
	case ses.limitsRoutingKeys(x):
		return ses.AccessRefused(write, "all routing keys of "+exchangeLabel(x.name, ses.vhost))
	}
	s.env.Work += kernel.WorkObject * len(x.outbound)
	if c.Version != 0 && c.Version != x.version() {
		return refuse(Conflict, "%s or its bindings have changed", exchangeLabel(x.name, ses.vhost))
	}
	plan.exchange = x
	return s.findSubscribers(c, plan)
}

// findSubscribers looks up the queues of every copy. They must be bound to the exchange, because
// the user's permission covers only the exchange.
func (s *State) findSubscribers(c *command.Send, plan *sendPlan) *refusal {
	x := plan.exchange
	lastEntry := make(map[*queue]int, len(x.outbound)) // the last entry that named the queue, from 1
	//fsm:unordered the result is a set
	for _, b := range x.outbound {
		if b.dest.queue != nil {
			lastEntry[b.dest.queue] = 0
		}
	}
	total := 0
	for i := range c.Entries {
		for _, one := range c.Entries[i].Copies {
			s.env.Work += kernel.WorkPattern * len(one.Queues)
			if total += len(one.Queues); total > sendMessagesMax {
				return refuse(PreconditionFailed, "one request can enqueue at most %d messages, counting each message once per queue", sendMessagesMax)
			}
			queues := make([]*queue, len(one.Queues))
			for j, name := range one.Queues {
				q := x.vhost.queues[name]
				switch last, bound := lastEntry[q]; {
				case !bound:
					return refuse(PreconditionFailed, "%s is not bound to exchange '%s'", queueLabel(name, x.vhost), x.name)
				case last == i+1:
					return refuse(PreconditionFailed, "a message names %s twice", queueLabel(name, x.vhost))
				}
				queues[j], lastEntry[q] = q, i+1
			}
			plan.queues = append(plan.queues, queues)
		}
	}
	return nil
}

func checkSendEntries(c *command.Send) *refusal {
	for i := range c.Entries {
		entry := &c.Entries[i]
		if entry.DelayMillis < command.QueueDelay || entry.DelayMillis > arguments.ExpiryMillisMax {
			return refuse(PreconditionFailed, "a delay must be from 0 to ten years")
		}
		for _, one := range entry.Copies {
			if one.SequenceOffset != 0 && int64(one.SequenceOffset)+SequenceDigits > int64(len(one.Body)) {
				return refuse(PreconditionFailed, "the place for the sequence number is outside the body")
			}
		}
	}
	return nil
}

// plannedCopy is a copy of an entry with the queues that accept it.
type plannedCopy struct {
	scannedPublish
	plan publishPlan
}

// sendEntry enqueues all copies of an entry, or none if one of its queues refuses it. queues has
// the destinations of each copy.
func (s *State) sendEntry(plan *sendPlan, entry *command.SendEntry, queues [][]*queue) (sendResult, *refusal) {
	s.env.Work += workSendEntry
	if plan.exchange != nil {
		receipt, r := s.sendToTopic(plan, entry, queues)
		return sendResult{Receipt: receipt}, r
	}
	var one plannedCopy
	if r := s.planCopy(plan, entry, &entry.Copies[0], queues[0], &one); r != nil {
		return sendResult{}, r
	}
	p, q := &one.plan, queues[0][0]
	if p.isRepeated {
		dropRepeated(s, p)
		return repeatedResult(s, q, p), nil
	}
	s.enqueuePublish(plan.channel, &one.Publish, &one.found, p)
	switch {
	case p.isCanceled:
		return sendResult{Receipt: p.receipt, duplicate: CanceledJob}, nil
	case len(p.heldIn) > 0:
		holder, _ := holderOf(s, q, p.unique)
		return sendResult{Receipt: p.receipt, duplicate: DuplicateJob, originalID: holder.JobID}, nil
	case p.duplicateQueues > 0:
		original := s.receiptOf(q.ids, q.scopedID(p.id, one.Properties), p.receipt)
		return sendResult{Receipt: original, duplicate: DuplicateJob}, nil
	}
	return sendResult{Receipt: p.receipt}, nil
}

// repeatedResult returns the answer that the first request with the same idempotency key has had.
func repeatedResult(s *State, q *queue, p *publishPlan) sendResult {
	result := sendResult{Receipt: s.receiptOf(q.vhost.requests, p.requestID, p.receipt), duplicate: RepeatedKey}
	if p.unique == nil {
		return result
	}
	// A job that held the unique key before the first request has made that request a duplicate.
	if holder, isHeld := holderOf(s, q, p.unique); isHeld && holder.ID.Less(result.Sequence) {
		result.originalID = holder.JobID
	}
	return result
}

func (s *State) sendToTopic(plan *sendPlan, entry *command.SendEntry, queues [][]*queue) (Receipt, *refusal) {
	x, receipt := plan.exchange, Receipt{MessageID: entry.MessageID, Sequence: s.nextID(0)}
	id, deduplicated := hashID([]byte(entry.DeduplicationID)), x.ids != nil && entry.DeduplicationID != ""
	if x.attributes.GroupScope {
		id = id.inGroup([]byte(entry.GroupID))
	}
	switch {
	case !deduplicated || s.diverged:
	case x.ids.isDuplicate(s, id):
		s.removals[dropDuplicate]++
		original := s.receiptOf(x.ids, id, receipt)
		recordTopicDuplicate(s, entry, queues, original)
		if found := firstQueuedCopy(s, x.vhost, entry, queues); found.Batch {
			countExchangeDuplicate(s, plan.channel.session, x, id, found.Headers)
		}
		return original, nil
	case x.ids.full(s):
		r := refuse(ResourceError, "%s", tooManyIDs(exchangeLabel(x.name, x.vhost), &x.ids.Deduplication))
		s.reportLimit(x.vhost, &store.Content{Exchange: plan.name}, 1, r)
		return Receipt{}, r
	default:
		if r := x.vhost.checkRoomForIDs(1); r != nil {
			s.reportLimit(x.vhost, &store.Content{Exchange: plan.name}, 1, r)
			return Receipt{}, r
		}
	}
	copies := make([]plannedCopy, len(queues))
	for i := range copies {
		s.env.Work += workSendEntry
		if r := s.planCopy(plan, entry, &entry.Copies[i], queues[i], &copies[i]); r != nil {
			return Receipt{}, r
		}
		if p := &copies[i].plan; p.isRepeated {
			p.queues = slices.Concat(queues...)
			dropRepeated(s, p)
			return s.receiptOf(x.vhost.requests, p.requestID, receipt), nil
		}
		// Planning the next copy may overwrite the router's buffers.
		copies[i].plan.queues = slices.Clone(copies[i].plan.queues)
	}
	for i := range copies {
		one := &copies[i]
		if at := entry.Copies[i].SequenceOffset; at != 0 {
			one.Body = slices.Clone(one.Body) // the original is part of the log entry
			copy(one.Body[at:], SequenceOfMessage(receipt.Sequence))
			one.plan.content.Body = one.Body
		}
		s.enqueuePublish(plan.channel, &one.Publish, &one.found, &one.plan)
	}
	if len(copies) == 0 {
		s.countPublish(plan.channel.session, x, false, 0)
		s.removals[dropUnroutable]++
		s.reportUnroutable(x.vhost, x, &store.Content{})
	}
	if deduplicated {
		found := firstQueuedCopy(s, x.vhost, entry, queues)
		s.addID(x.ids, id, ownerOfID(s, x.vhost, &found), receipt)
	}
	return receipt, nil
}

// firstQueuedCopy summarizes the first copy of an entry that has a queue, if there is one.
func firstQueuedCopy(s *State, v *vhost, entry *command.SendEntry, queues [][]*queue) (found content.Summary) {
	i := slices.IndexFunc(queues, func(list []*queue) bool { return len(list) > 0 })
	if i >= 0 && s.env.Level >= feature.ExactBatchCounts {
		found, _ = content.Scan(entry.Copies[i].Properties) // validated by the decoder
		v.maskJobHeaders(s.env.Level, &found)
	}
	return found
}

// planCopy turns a copy into a validated publish to the given queues. A queue that is full refuses
// it as it would refuse a publish with a confirm.
func (s *State) planCopy(plan *sendPlan, entry *command.SendEntry, c *command.SendCopy, queues []*queue, into *plannedCopy) (r *refusal) {
	s.env.Work += len(c.Properties) / propertyBytesPerWork
	into.found, _ = content.Scan(c.Properties) // validated by the decoder
	plan.channel.session.vhost.maskJobHeaders(s.env.Level, &into.found)
	into.Publish = command.Publish{RoutingKey: plan.name, Priority: into.found.Priority, Properties: c.Properties, Body: c.Body}
	if plan.exchange != nil {
		into.Exchange, into.RoutingKey = plan.name, nil
	}
	p := &into.plan
	p.exchange, p.queues, p.routed = plan.exchange, queues, len(queues)
	p.earlier, p.receipt.MessageID = &plan.earlier, entry.MessageID
	p.ownDelay, p.ownDelayMillis = entry.DelayMillis != command.QueueDelay, entry.DelayMillis
	if fault := p.readDueTime(&s.env, &into.found); fault != "" {
		return refuseJobHeader(s.env.Level, fault)
	}
	if into.found.Keys {
		if r := planJobKeys(s, plan.channel.session.vhost, into.RoutingKey, p, &into.found); r != nil {
			return r
		}
	}
	if p.isRepeated {
		p.describe(causeSend, plan.channel.session.vhost, &into.Publish)
		return nil
	}
	if r := checkSentJob(s, plan.channel.session.vhost, entry, into); r != nil {
		return r
	}
	if isDeduplicated(s.env.Level, &into.found) {
		if p.id, p.deduplicated, r = dedupIDFor(nil, queues, &into.found); r != nil {
			return r
		}
	}
	p.describe(causeSend, plan.channel.session.vhost, &into.Publish)
	if !s.admit(&p.arrival) {
		s.reportLimit(p.vhost, &p.content, 1, p.refusal)
		return p.refusal
	}
	if len(p.full) == 0 {
		return nil
	}
	reason := s.reportFull(p.full, &p.content)
	s.deadLetterRefused(p.full, &p.content, true)
	return refuse(ResourceError, "%s", reason)
}

// checkSentJob validates the headers for batches and debouncing of one copy of an entry.
func checkSentJob(s *State, v *vhost, entry *command.SendEntry, c *plannedCopy) *refusal {
	if c.found.Batch {
		invalid, full := planBatches(s, v, &c.plan, &c.found, nil)
		if invalid != nil {
			return invalid
		}
		if full != nil {
			s.reportLimit(v, addressOf(&c.Publish), 1, full)
			return full
		}
	}
	if c.plan.links.link&linkCompletes != 0 && len(entry.Copies) > 1 {
		return refuseJobHeader(s.env.Level, "a message with "+content.HeaderAfterBatch+" must be routed to exactly one queue")
	}
	if c.found.Debounce && !s.diverged {
		return checkDebounceID(s.env.Level, c.plan.queues, c.found.Headers)
	}
	return nil
}
