package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// validatedPublish is the part of a publishPlan that stays valid until its transaction is executed.
type validatedPublish struct {
	exchange          *exchange // nil for the default exchange
	cc                ccHeaders
	sequence          Sequence // the producer's sequence number; Number is 0 if there is none
	due               dueTime
	id                dedupID
	keys              *jobKeys // nil if it has none
	requestID         dedupID  // valid if it has an idempotency key
	isRepeated        bool     // that key was used before, so the message is only confirmed
	isCompletionJob   bool
	deduplicated      bool // the exchange or a queue deduplicates, so id is valid
	duplicateSequence bool // the sequence was applied before, so the message is only confirmed
}

// publishPlan is a validated publish with its destinations.
type publishPlan struct {
	validatedPublish
	arrival
	routed int // number of queues and delayed exchanges that routing found
	// isCanceled is set if the message is confirmed and dropped, because its job or its batch has
	// been canceled.
	isCanceled bool

	// If nackReason is not empty, the message is nacked and not enqueued.
	nackReason string
	nackCode   Code

	receipt Receipt // enqueuePublish sets its Sequence
}

// scannedPublish is a Publish with a summary of its properties, which is computed during decoding.
type scannedPublish struct {
	command.Publish
	found content.Summary
}

// Decode implements command.Command.
func (c *scannedPublish) Decode(ref command.Ref, payload []byte) error {
	return c.Scan(ref, payload, &c.found)
}

// validatePublish validates and routes a publish. The plan is valid until the next call.
func (s *State) validatePublish(ch *channel, c *scannedPublish) (*publishPlan, *refusal) {
	s.publishPlan = publishPlan{}
	return &s.publishPlan, s.planPublish(ch, c, &s.publishPlan, nil)
}

// planPublish validates and routes a publish, and fills in plan. In a transaction, o is the overlay
// with the changes of the earlier commands. Otherwise o is nil.
func (s *State) planPublish(ch *channel, c *scannedPublish, plan *publishPlan, o *txOverlay) (r *refusal) {
	v, found := ch.session.vhost, &c.found
	v.maskJobHeaders(s.env.Level, found)
	if found.Sequence && s.env.Level >= feature.LevelExactlyOnce {
		var reason string
		if plan.sequence, reason = SequenceOf(found.Headers); reason != "" {
			return refuse(PreconditionFailed, "%s", reason)
		}
		if plan.duplicateSequence, reason = s.validateSequence(v, &plan.sequence, o); plan.duplicateSequence || reason != "" {
			return plan.refuse(&c.Publish, ResourceError, reason)
		}
		if r := v.checkRoomForProducer(plan.sequence.Producer, o); r != nil {
			if ch.session.CheckPublishAccess(c.Exchange) == nil {
				s.reportLimit(v, addressOf(&c.Publish), 1, r)
			}
			return plan.refuse(&c.Publish, r.Code, r.Text)
		}
	}
	if plan.exchange, r = ch.session.exchangeForPublish(c.Exchange); r != nil {
		s.reportMissing(v, LossNoExchange, addressOf(&c.Publish), 1, r)
		return r
	}
	if plan.exchange.isSNSTopic() {
		return onSNSTopic(plan.exchange)
	}
	if found.Copies {
		plan.cc = parseCC(c.Properties)
	}
	s.env.Work += ch.session.CheckWork() * (1 + len(plan.cc.keys))
	if r := ch.session.checkRoutingKeys(plan.exchange, c.RoutingKey, plan.cc.keys); r != nil {
		return r
	}
	if fault := plan.readDueTime(&s.env, found); fault != "" {
		return refuseJobHeader(s.env.Level, fault)
	}
	plan.isCompletionJob = found.Completion && s.env.Level >= feature.ExactBatchCounts
	s.routePublish(v, &c.Publish, plan)
	if plan.delay.invalid != "" {
		return refuse(PreconditionFailed, "%s", plan.delay.invalid)
	}
	if found.Keys {
		if r := planJobKeys(s, v, c.RoutingKey, plan, found); r != nil {
			return r
		}
	}
	if found.Batch && !plan.isRepeated {
		invalid, full := planBatches(s, v, plan, found, o)
		if invalid != nil {
			return invalid
		}
		if full != nil {
			s.reportLimit(v, addressOf(&c.Publish), 1, full)
			return plan.refuse(&c.Publish, full.Code, full.Text)
		}
	}
	if found.Debounce && !s.diverged {
		if r := checkDebounceID(s.env.Level, plan.queues, found.Headers); r != nil {
			return r
		}
	}
	if isDeduplicated(s.env.Level, found) && !isOwnRetry(s, ch, c, plan) {
		if plan.id, plan.deduplicated, r = dedupIDFor(plan.exchange, plan.queues, found); r != nil && !s.diverged {
			return r
		}
	}
	if o != nil {
		o.noteCancellation(v, c)
		return o.validatePublish(v, &c.Publish, plan)
	}
	plan.describe(causePublish, v, &c.Publish)
	if plan.isRepeated {
		return nil
	}
	if !s.admit(&plan.arrival) {
		s.reportLimit(v, &plan.content, 1, plan.refusal)
		return plan.refuse(&c.Publish, plan.refusal.Code, plan.refusal.Text)
	}
	if len(plan.full) == 0 {
		return nil
	}
	reason := s.reportFull(plan.full, &plan.content)
	if c.Confirm != 0 {
		plan.nackCode, plan.nackReason = ResourceError, reason
		// A nack means that the message is in none of its queues.
		plan.queues, plan.delay.exchanges, plan.duplicateQueues, plan.heldIn = nil, nil, 0, nil
	}
	return nil
}

// describe fills in what State.admit needs to know about a routed publish.
func (plan *publishPlan) describe(cause arrivalCause, v *vhost, c *command.Publish) {
	plan.cause, plan.vhost, plan.published = cause, v, true
	plan.dueTimes = arrivalDue{applies: true, ownMillis: plan.due.millis, isRelative: plan.due.relative}
	m := &plan.content // A literal would be built on the stack and then copied.
	m.Exchange, m.RoutingKey, m.Properties, m.Body = c.Exchange, c.RoutingKey, c.Properties, c.Body
	if plan.keys != nil {
		plan.describeKeys()
	}
	if !plan.deduplicated {
		return
	}
	plan.dedup = dedupRequest{on: true, id: plan.id}
	// A Send deduplicates for its topic itself.
	if x := plan.exchange; x != nil && x.ids != nil && cause != causeSend {
		plan.dedup.exchange = x
	}
}

// routePublish sets the destinations of a plan.
func (s *State) routePublish(v *vhost, c *command.Publish, plan *publishPlan) {
	plan.queues = s.routeFrom(v, plan.exchange, c.RoutingKey, plan.cc.keys, c.Properties, &plan.delay)
	if plan.isCompletionJob && plan.hasLastingDestination() {
		// A completion job must go to exactly one queue, so temporary queues are left out.
		plan.queues = slices.DeleteFunc(slices.Clone(plan.queues), (*queue).isTemporary)
	}
	plan.routed = len(plan.queues) + len(plan.delay.exchanges)
	plan.leavesNoID = plan.routed == 0 && s.env.Level >= feature.UnroutableLeavesNoID
}

// refuse stops a publish, either with a reason or, if reason is empty, as a duplicate. The reason
// is reported with a nack, or with a channel exception if the publisher does not use confirms.
func (plan *publishPlan) refuse(c *command.Publish, code Code, reason string) *refusal {
	if c.Confirm != 0 || reason == "" {
		plan.nackCode, plan.nackReason = code, reason
		return nil
	}
	if code == ResourceError { // As an exception, this code would close the whole connection.
		code = PreconditionFailed
	}
	return refuse(code, "%s", reason).Because(CauseNoRoom)
}

// publish executes a validated publish.
func (s *State) publish(ch *channel, c *scannedPublish, plan *publishPlan) {
	v := ch.session.vhost
	taken := true
	if plan.duplicateSequence || plan.duplicateID || plan.isRepeated || plan.nackReason != "" && len(plan.full) == 0 {
		s.confirmPublish(ch, &c.Publish, plan)
	} else {
		taken = s.enqueuePublish(ch, &c.Publish, &c.found, plan)
	}
	if plan.isRepeated && !plan.duplicateSequence {
		dropRepeated(s, plan)
	} else if plan.duplicateID {
		s.removals[dropDuplicate]++
		recordExchangeDuplicate(s, &c.Publish, plan)
		if c.found.Batch && !plan.duplicateSequence && plan.isQueued() {
			countExchangeDuplicate(s, ch.session, plan.exchange, plan.id, c.found.Headers)
		}
	}
	switch {
	case plan.duplicateSequence:
		s.markProducerUsed(v.producers[string(plan.sequence.Producer)])
	case taken && plan.nackReason == "" && plan.sequence.Number != 0:
		s.recordSequence(v, &plan.sequence)
	}
}

// enqueuePublish enqueues a routed message and emits its confirm. taken is false if the message was
// refused or returned as unroutable, so that the publisher may retry it.
func (s *State) enqueuePublish(ch *channel, c *command.Publish, found *content.Summary, plan *publishPlan) (taken bool) {
	m := &plan.content
	if found.Copies {
		c.Properties = plan.cc.flags.visibleProperties(c.Properties) // for effects; m keeps BCC
	}
	if ch.session.vhost.trace != nil {
		s.tracePublish(ch, c, plan)
	}
	s.countPublish(ch.session, plan.exchange, c.Mandatory, plan.routed)
	ch.session.origin.sizes.count(len(c.Body))
	ch.hasPublished = true
	if plan.routed == 0 {
		s.reportUnroutable(ch.session.vhost, plan.exchange, m)
	}
	if plan.routed == 0 && c.Mandatory {
		s.emit(ch.session, ch.contentEffect(Returned, c))
	}
	if plan.sequence.Number != 0 {
		m.Properties = s.router.withoutSequence(m.Properties)
	}
	if plan.keys != nil {
		m.Properties = content.AppendWithoutKeys(nil, m.Properties)
		plan.request = plan.requestID
	}
	if found.Checkpoint && s.env.Level >= feature.Checkpoints { // It was copied from another job.
		m.Properties = content.AppendWithoutCheckpoint(nil, m.Properties)
	}
	m.Properties = plan.due.makeAbsolute(m.Properties)
	if found.History {
		m.Properties = s.withoutForgedHeaders(ch.session, m.Properties)
	}
	if found.SQSSender && plan.cause != causeSend {
		m.Properties = s.asSQSCopy(m.Properties)
	}
	if plan.routed == 0 && !c.Mandatory {
		s.removals[dropUnroutable]++
	}
	if plan.routed == 0 && s.doubtsDrops() {
		s.setPublishAside(ch.session.vhost, *m, plan.cc.flags, dropUnroutable)
	}
	if !found.Debounce {
		plan.series.isRead = true // It has no x-debounce-id, so there is nothing to search for.
	}
	mayBeRetry := found.Debounce || s.running.HasWatched(plan.vhost.name)
	isSettled := mayBeRetry && applyRetryRule(s, ch, plan, found)
	if found.Batch && !isSettled {
		joinBatches(s, ch.session, plan, found)
	}
	if plan.duplicateQueues > 0 {
		s.removals[dropDuplicate] += uint64(plan.duplicateQueues)
		recordQueueDuplicates(s, plan)
	}
	if len(plan.heldIn) > 0 {
		dropUniqueDuplicates(s, plan)
	}
	plan.priority, plan.ttlMillis, plan.flags, plan.imported = c.Priority, ttlOf(found), plan.cc.flags, found.History
	plan.jobType = found.Type
	plan.receipt.Sequence = s.messageID(s.ordinal+1, 0)
	s.enqueue(&plan.arrival)
	if len(plan.full) > 0 {
		s.deadLetterRefused(plan.full, m, plan.nackReason != "")
	}
	s.confirmPublish(ch, c, plan)
	taken = plan.copies()+plan.duplicateQueues+len(plan.heldIn) > 0 || plan.routed == 0 && !c.Mandatory
	if plan.hasRequest && taken && plan.routed > 0 {
		rememberRequest(s, plan.vhost, plan.requestID, plan.receipt)
	}
	if taken && plan.deduplicated && !plan.isCanceled && !plan.leavesNoID {
		s.recordID(plan, c.Properties)
	}
	return taken || plan.isCanceled
}

// confirmPublish emits the confirm for a publish, if the publisher asked for one. A nack carries
// the content, so that the front end can identify the message.
func (s *State) confirmPublish(ch *channel, c *command.Publish, plan *publishPlan) {
	if c.Confirm == 0 {
		return
	}
	ch.usesConfirms = true
	if plan.nackReason != "" {
		e := ch.contentEffect(Published, c)
		e.Code, e.Text = plan.nackCode, plan.nackReason
		s.emit(ch.session, e)
		return
	}
	s.countClient(ch.session, ConfirmCount)
	if e := s.effectFor(ch.session); e != nil {
		e.Kind, e.Ref, e.Command, e.Confirm = Published, ch.ref(), command.KindPublish, c.Confirm
		s.emitEffect()
	}
}

// contentEffect returns an effect that carries a message back to its publisher.
func (ch *channel) contentEffect(kind EffectKind, c *command.Publish) Effect {
	return Effect{
		Kind: kind, Ref: ch.ref(), Command: command.KindPublish, Confirm: c.Confirm,
		Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body,
	}
}

// exchangeForPublish looks up an exchange and checks that the session may publish to it. It returns
// nil for the default exchange.
func (ses *session) exchangeForPublish(name []byte) (*exchange, *refusal) {
	if r := ses.CheckPublishAccess(name); r != nil {
		return nil, r
	}
	v := ses.vhost
	if len(name) == 0 {
		return nil, nil
	}
	x := v.exchanges[string(name)]
	switch {
	case x == nil:
		return nil, noExchange(string(name), v)
	case x.internal:
		return nil, refuse(AccessRefused, "cannot publish to internal %s", exchangeLabel(x.name, v)).Because(CauseReserved)
	}
	return x, nil
}
