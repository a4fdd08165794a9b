package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// validatedPublish is the part of a publishPlan that stays valid until its transaction is executed.
type validatedPublish struct {
	exchange          *exchange // nil for the default exchange
	cc                ccHeaders
	sequence          Sequence // the producer's sequence number; Number is 0 if there is none
	id                dedupID
	deduplicated      bool // the exchange or a queue deduplicates, so id is valid
	duplicateSequence bool // the sequence was applied before, so the message is only confirmed
}

// publishPlan is a validated publish with its destinations.
type publishPlan struct {
	validatedPublish
	duplicateID bool   // the exchange already has the deduplication ID
	nackReason  string // if not empty, the message is nacked and not enqueued

	// The destinations are valid until the next message is routed.
	routed          int // number of queues and delayed exchanges that routing found
	queues          []*queue
	full            []*queue // queues that refuse the message
	duplicateQueues int      // number of queues that already have the deduplication ID
	delay           delayPlan

	receipt Receipt // enqueuePublish sets its Sequence
	// The following fields are set only by a Send, which deduplicates for its topic itself.
	sent           bool
	ownDelay       bool // the message waits for ownDelayMillis instead of its queue's delay
	ownDelayMillis int64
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
	if found.Sequence && s.level >= feature.LevelExactlyOnce {
		var reason string
		if plan.sequence, reason = SequenceOf(found.Headers); reason != "" {
			return refuse(PreconditionFailed, "%s", reason)
		}
		if plan.duplicateSequence, reason = s.validateSequence(v, &plan.sequence, o); plan.duplicateSequence || reason != "" {
			return plan.refuse(&c.Publish, reason)
		}
	}
	if plan.exchange, r = ch.session.exchangeForPublish(c.Exchange); r != nil {
		return r
	}
	if plan.exchange.isSNSTopic() {
		return onSNSTopic(plan.exchange)
	}
	if found.Copies {
		plan.cc = parseCC(c.Properties)
	}
	if r := ch.session.checkRoutingKeys(plan.exchange, c.RoutingKey, plan.cc.keys); r != nil {
		return r
	}
	if s.routePublish(v, &c.Publish, plan); plan.delay.invalid != "" {
		return refuse(PreconditionFailed, "%s", plan.delay.invalid)
	}
	if found.Deduplication {
		if plan.id, plan.deduplicated, r = dedupIDFor(plan.exchange, plan.queues, found); r != nil {
			return r
		}
	}
	if o != nil {
		return o.validatePublish(v, &c.Publish, plan)
	}
	if s.extraStreamBytes(plan.queues, c.Properties, c.Body) > StreamCopyBytesMax {
		return plan.refuse(&c.Publish, tooManyStreamCopies)
	}
	if w := plan.window(); w != nil {
		if plan.duplicateID = w.has(plan.id, s.nowMillis); !plan.duplicateID && w.full(s) {
			return plan.refuse(&c.Publish, tooManyIDs(exchangeLabel(plan.exchange.name, v), &w.deduplication))
		}
		if plan.duplicateID {
			return nil
		}
	}
	s.splitQueues(&c.Publish, plan)
	return nil
}

// routePublish sets the destinations of a plan.
func (s *State) routePublish(v *vhost, c *command.Publish, plan *publishPlan) {
	plan.queues, plan.delay = s.routeFrom(v, plan.exchange, c.RoutingKey, plan.cc.keys, c.Properties)
	plan.routed = len(plan.queues) + len(plan.delay.exchanges)
}

// window returns the cache of recent deduplication IDs of the message's exchange, or nil if the
// exchange does not deduplicate this message.
func (plan *publishPlan) window() *idWindow {
	if !plan.deduplicated || plan.exchange == nil || plan.sent {
		return nil
	}
	return plan.exchange.ids
}

// refuse stops a publish, either with a reason or, if reason is empty, as a duplicate. The reason
// is reported with a nack, or with a channel exception if the publisher does not use confirms.
func (plan *publishPlan) refuse(c *command.Publish, reason string) *refusal {
	if c.Confirm == 0 && reason != "" {
		return refuse(PreconditionFailed, "%s", reason)
	}
	plan.nackReason = reason
	return nil
}

// splitQueues splits the destination queues into those that accept the message, those that refuse
// it, and those for which it is a duplicate.
func (s *State) splitQueues(c *command.Publish, plan *publishPlan) {
	var cacheFull []*queue
	// Check for duplicates first, because a full queue must confirm a message that it already has.
	if plan.deduplicated {
		plan.queues, cacheFull, plan.duplicateQueues = s.filterDuplicates(plan.queues, plan.id, c.Properties, false)
	}
	m := store.Content{RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body}
	plan.queues, plan.full = s.splitByCapacity(plan.queues, &m)
	if plan.full = append(plan.full, cacheFull...); len(plan.full) > 0 && c.Confirm != 0 {
		plan.nackReason = fullQueueReason(plan.full[0], &m)
		// A nack means that the message is in none of its queues.
		plan.queues, plan.delay.exchanges, plan.duplicateQueues = nil, nil, 0
	}
}

// publish executes a validated publish.
func (s *State) publish(ch *channel, c *scannedPublish, plan *publishPlan) {
	v := ch.session.vhost
	taken := true
	if plan.duplicateSequence || plan.duplicateID || plan.nackReason != "" && len(plan.full) == 0 {
		s.confirmPublish(ch, &c.Publish, plan.nackReason)
	} else {
		taken = s.enqueuePublish(ch, &c.Publish, &c.found, plan)
	}
	if plan.duplicateID {
		s.removals[dropDuplicate]++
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
	m := store.Content{Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body}
	if found.Copies {
		c.Properties = plan.cc.flags.visibleProperties(c.Properties) // for effects; m keeps BCC
	}
	if ch.session.vhost.trace != nil {
		s.tracePublish(ch, c, &m, plan)
	}
	s.countPublish(ch.session, plan.exchange, c.Mandatory, plan.routed)
	ch.session.origin.sizes.count(len(c.Body))
	ch.hasPublished = true
	if plan.routed == 0 && c.Mandatory {
		s.emit(ch.session, ch.contentEffect(Returned, c))
	}
	if plan.sequence.Number != 0 {
		m.Properties = s.router.withoutSequence(m.Properties)
	}
	if found.History {
		m.Properties = s.withoutForgedHeaders(ch.session, m.Properties)
	}
	if plan.routed == 0 && !c.Mandatory {
		s.removals[dropUnroutable]++
	}
	s.removals[dropDuplicate] += uint64(plan.duplicateQueues)
	opts := enqueueOptions{priority: c.Priority, ttlMillis: ttlOf(found), flags: plan.cc.flags, imported: found.History}
	opts.published, opts.ownDelay, opts.ownDelayMillis = true, plan.ownDelay, plan.ownDelayMillis
	plan.receipt.Sequence = store.ID{Index: s.index, Ordinal: (s.ordinal + 1) << flagBits}
	if len(plan.queues) > 0 {
		s.enqueue(plan.queues, m, opts)
	}
	s.delay(plan.delay, m, opts)
	s.deadLetterRefused(plan.full, &m, plan.nackReason != "")
	s.confirmPublish(ch, c, plan.nackReason)
	taken = len(plan.queues)+len(plan.delay.exchanges)+plan.duplicateQueues > 0 || plan.routed == 0 && !c.Mandatory
	if taken && plan.deduplicated {
		s.recordID(plan, c.Properties)
	}
	return taken
}

// confirmPublish emits the confirm for a publish, if the publisher asked for one. A non-empty
// reason makes it a nack. A nack carries the content, so that the front end can identify the
// message.
func (s *State) confirmPublish(ch *channel, c *command.Publish, reason string) {
	if c.Confirm == 0 {
		return
	}
	ch.usesConfirms = true
	if reason != "" {
		e := ch.contentEffect(Published, c)
		e.Code, e.Text = ResourceError, reason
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
	if r := ses.checkPublishAccess(name); r != nil {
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
		return nil, refuse(AccessRefused, "cannot publish to internal %s", exchangeLabel(x.name, v))
	}
	return x, nil
}

// messageFlags are facts about a queued message that are not part of its content. A message's ID is
// the index of the log entry that enqueued it and an ordinal within that entry. The flags are
// stored in the lowest bits of the ordinal.
type messageFlags uint32

const (
	// fromDeadLetter means that the broker wrote the x-death header. Without this flag, the header
	// comes from a client and is not interpreted.
	fromDeadLetter messageFlags = 1 << iota
	// hasBCC means that the message has a BCC header. The header is kept for routing dead letters,
	// and is never shown to clients.
	hasBCC
)

const flagBits = 2

func flagsOf(id store.ID) messageFlags { return messageFlags(id.Ordinal) & (1<<flagBits - 1) }

// enqueueOptions are the settings of a message that apply in every queue that it enters.
type enqueueOptions struct {
	priority  uint8
	ttlMillis int64 // the message's own TTL, or noTTL
	flags     messageFlags
	imported  bool // it may have content.HeaderImported

	// A message that a client has just published waits for its queue's delay, or for its own.
	published, ownDelay bool
	ownDelayMillis      int64

	expiresMillis int64         // deadline carried over from another queue, or 0
	source        store.Message // the stored message that has the body, or 0 for a new message
}

// delayMillis returns how long the message is invisible after it enters a queue.
func (opts *enqueueOptions) delayMillis(q *queue) int64 {
	switch {
	case opts.ownDelay:
		return opts.ownDelayMillis
	case opts.published:
		return q.attributes.delayMillis
	}
	return 0
}

// storeContent adds a message's content to the store. From feature level 4 on, a message that only
// changes its queue shares the body of its source. Earlier versions cannot read a snapshot that has
// such messages.
func (s *State) storeContent(c store.Content, opts *enqueueOptions) store.Message {
	if s.level < feature.Level4 {
		return s.store.Put(c)
	}
	return s.store.Share(opts.source, c)
}

// enqueue adds a message to all the given queues and streams, and cannot fail. Queues with
// drop-head enforce their length limit after the command.
func (s *State) enqueue(queues []*queue, c store.Content, opts enqueueOptions) {
	s.work += workCopy * len(queues)
	var m store.Message
	var finder keyFinder
	for _, q := range queues {
		if q.stream != nil {
			s.appendToStream(q, &c, opts.flags)
			continue
		}
		if m == 0 {
			m = s.storeContent(c, &opts)
		}
		p := q.newest()
		if p.ids != nil {
			p.countID(c.Properties, 1)
		}
		place := store.Placement{Priority: q.args.clampPriority(opts.priority), ExpiresMillis: s.expiryMillis(q, &opts)}
		if millis := opts.delayMillis(q); millis > 0 {
			place.Delay = s.nextDelay(millis)
		}
		if q.keys() == nil {
			p.messages.Push(m, s.nextID(opts.flags), place)
		} else {
			s.work += workKey
			place.Key = finder.find(s, q, &c)
			p.messages.Push(m, s.nextID(opts.flags), place)
			s.noteArrival(q, place.Key.ID)
		}
		if opts.flags&fromDeadLetter != 0 || opts.source != 0 || opts.imported {
			p.historyIndex = s.index
		}
		s.count(&q.counters, q.serial, PublishCount, 1)
		s.scheduleDispatch(q)
	}
	if m != 0 {
		s.store.Release(m)
	}
}

// nextID returns the ID for a newly enqueued message.
func (s *State) nextID(flags messageFlags) store.ID {
	s.ordinal++
	return store.ID{Index: s.index, Ordinal: s.ordinal<<flagBits | uint32(flags)}
}
