package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// These are the reasons for dead-lettering, as they appear in x-death.
const (
	reasonRejected      = "rejected"
	reasonDeliveryLimit = "delivery_limit"
	reasonMaxLen        = "maxlen"
	reasonExpired       = "expired"
)

// DeadQueue is the name of the built-in dead-letter queue of a virtual host. It keeps failed
// messages that have no other destination, and is created when it is first needed.
const DeadQueue = systemPrefix + "dead"

// systemPrefix starts the names of system queues, which the broker creates itself. Clients may use
// these queues but not create them. If triagemq.dead were exclusive to a session or had a delivery
// limit, it would lose the messages that it exists to keep.
const systemPrefix = "triagemq."

const (
	headerDeath      = "x-death"
	headerFirstDeath = "x-first-death-"
	headerLastDeath  = "x-last-death-"

	// headerFailureReason holds the reason that the consumer gave for the final failure.
	headerFailureReason = "x-failure-reason"
)

// deathCause describes why a message is dead-lettered.
type deathCause struct {
	reason         string // as it appears in x-death
	consumerReason string // given by the consumer that failed, or ""
}

func (c deathCause) arrivalCause() arrivalCause {
	if isAutomatic(c.reason) {
		return causeTimer
	}
	return causeRejection
}

// deadLetterPlan describes the content and the destinations of a dead letter.
type deadLetterPlan struct {
	arrival               // its priority is as published, without the cap of the queue that it leaves
	removal removalReason // removedForwarded, or the reason for dropping the message
	cost    int           // cost of reading and routing it; see contentCost and lastRouteCost

	// createsDeadQueue is set if DeadQueue must be created in case it does not exist. toDeadQueue
	// is set if the message is addressed to DeadQueue. A DeadQueue that does not exist yet is not
	// in queues.
	createsDeadQueue, toDeadQueue bool
}

// planDeadLetter works out where a message goes when it is dead-lettered from q. As in RabbitMQ, a
// message without a destination is dropped, unless belongsInDeadQueue is true for it.
func (s *State) planDeadLetter(q *queue, info *store.Info, cause deathCause) (d deadLetterPlan) {
	x, deadLetters := q.deadExchange()
	if !deadLetters && !belongsInDeadQueue(q, cause) {
		return deadLetterPlan{removal: q.dropReason(cause)}
	}
	m := s.content(*info)
	published, _ := content.Scan(m.Properties) // validated when it was published
	properties, deaths, cc := s.withDeath(q, &m, info, cause)
	d = deadLetterPlan{removal: dropDeadLetterCycle, cost: s.contentCost(&m)}
	d.cause, d.vhost = cause.arrivalCause(), q.vhost
	d.enqueueOptions = enqueueOptions{priority: published.Priority, ttlMillis: noTTL, flags: fromDeadLetter | cc.flags, source: info.Message}
	if isAutomatic(cause.reason) && (deaths == nil || len(deaths) > automaticDeathsMax) {
		return d
	}
	d.content = store.Content{RoutingKey: m.RoutingKey, Properties: properties, Body: m.Body}
	if deadLetters {
		d.content.Exchange = []byte(q.args.DeadExchange)
		if q.args.DeadKeySet {
			d.content.RoutingKey = []byte(q.args.DeadKey)
		}
		d.queues = s.routeFrom(q.vhost, x, d.content.RoutingKey, cc.keys, properties, &d.delay)
		d.cost += s.lastRouteCost() + s.streamCopyCost(d.queues, &m)
		d.toDeadQueue = x == nil && namesDeadQueue(d.content.RoutingKey, cc.keys)
	} else {
		d.sendToDeadQueue()
	}
	if d.delay.tooCostly {
		cause.consumerReason = routeTooCostly
		d.content.Properties, _, _ = s.withDeath(q, &m, info, cause)
		d.sendToDeadQueue()
		d.removal = removedForwarded
		return d
	}
	routed := len(d.queues)
	if cause.reason != reasonRejected {
		d.queues = withoutCycles(d.queues, deaths)
		d.toDeadQueue = d.toDeadQueue && !isCycle(DeadQueue, deaths)
	}
	if s.env.Level >= feature.Level3 && len(d.queues) > 1 && len(d.queues) < routed && overflowsAgain(deaths) {
		return deadLetterPlan{removal: dropDeadLetterCycle, cost: d.cost}
	}
	if published.SQSSender && (d.copies() > 1 || len(d.delay.exchanges) > 0) {
		d.content.Properties = s.asSQSCopy(properties)
	}
	switch {
	case d.copies() > 0 || d.createsDeadQueue && d.toDeadQueue:
		d.removal = removedForwarded
	// The dead-letter exchange has no usable route for the message.
	case s.env.Level >= feature.Level4 && belongsInDeadQueue(q, cause):
		d.sendToDeadQueue()
		d.removal = removedForwarded
	case routed == 0 && deadLetters:
		d.removal = dropDeadLetterUnroutable
	}
	return d
}

func (d *deadLetterPlan) sendToDeadQueue() {
	d.content.Exchange, d.content.RoutingKey = nil, []byte(DeadQueue)
	d.createsDeadQueue, d.toDeadQueue = true, true
}

// dropReason returns the reason for dropping a message whose queue has no dead-letter exchange.
func (q *queue) dropReason(cause deathCause) removalReason {
	switch {
	case q.args.DeadLetter: // The dead-letter exchange does not exist.
		return dropDeadLetterUnroutable
	case q.name == DeletedQueue:
		return dropDeleted
	case cause.reason == reasonExpired:
		return dropExpired
	case cause.reason == reasonMaxLen:
		return dropMaxLen
	}
	return dropRejected
}

// admitDeadLetter plans a dead letter and asks State.admit for its verdict. A message with too many
// copies for streams would wait forever, so it goes to DeadQueue instead.
func (s *State) admitDeadLetter(q *queue, info *store.Info, cause deathCause, overtakes bool) deadLetterPlan {
	d := s.planDeadLetter(q, info, cause)
	if d.removal != removedForwarded {
		return d
	}
	d.overtakes = overtakes
	if s.admit(&d.arrival) || d.verdict != verdictTooLarge {
		return d
	}
	m := s.content(*info)
	cause.consumerReason = tooManyStreamCopies
	d.content.Properties, _, _ = s.withDeath(q, &m, info, cause)
	d.queues, d.delay = nil, delayPlan{}
	d.sendToDeadQueue()
	s.admit(&d.arrival)
	return d
}

// deadLetter takes a message out of its queue and sends it to the queue's dead-letter destinations.
// If they cannot take it now, the message is postponed.
func (s *State) deadLetter(gen *generation, e store.Entry, info *store.Info, cause deathCause) {
	sent, ok := s.sendDeadLetter(gen.queue, e, info, cause, gen.messages.Postponed() > 0)
	if ok {
		s.remove(gen, e, sent)
	} else {
		s.postponeDeadLetter(gen, e, info, cause)
	}
}

// sendDeadLetter sends a message to the dead-letter destinations of q. The caller must then remove
// the message with the returned departure. ok is false if the message has to wait. e is 0 if the
// message is in no queue.
func (s *State) sendDeadLetter(q *queue, e store.Entry, info *store.Info, cause deathCause, overtakes bool) (_ departure, ok bool) {
	d := s.admitDeadLetter(q, info, cause, overtakes)
	s.env.Charge(d.cost)
	if d.verdict == verdictWait {
		return departure{}, false
	}
	if d.createsDeadQueue {
		if deadQueue := s.systemQueue(q.vhost, DeadQueue); d.toDeadQueue {
			d.queues = []*queue{deadQueue}
		}
	}
	if d.removal != removedForwarded {
		if s.doubtsDrops() && isAutomatic(cause.reason) && q.name != DeadQueue {
			s.setAside(q, info, cause.reason, d.removal)
		}
		return departure{reason: d.removal}, true
	}
	s.deadLettered[cause.reason]++
	s.env.Budget -= d.copies() - 1
	ordinal := s.ordinal
	d.sourceEntry = e
	linkDeadLetter(s, &d.arrival, q, e, cause)
	s.enqueue(&d.arrival)
	s.passOnFailures(q, info, cause, ordinal, d.flags)
	return departure{reason: removedForwarded, deathReason: cause.reason, to: d.first}, true
}

// namesDeadQueue reports whether one of a message's routing keys is DeadQueue.
func namesDeadQueue(key []byte, cc []string) bool {
	return string(key) == DeadQueue || slices.Contains(cc, DeadQueue)
}

// belongsInDeadQueue reports whether a dead letter goes to DeadQueue if it has no other
// destination. That is the case if it exceeded its delivery limit or was rejected with a reason. A
// reject without a reason is how RabbitMQ's clients drop a message, so it counts only if the
// virtual host's defaults say so. A message that is rejected in DeadQueue itself would come back
// forever.
func belongsInDeadQueue(q *queue, cause deathCause) bool {
	return cause.reason == reasonDeliveryLimit || cause.reason == reasonRejected && (cause.consumerReason != "" || q.args.KeepRejected) && q.name != DeadQueue
}

// automaticDeathsMax limits the length of x-death for a message that is dead-lettered without a
// consumer's involvement. Full queues that dead-letter to each other pass a message on within one
// command. They would do so forever once x-death cannot record all of them, and long before that
// each step would take milliseconds on every replica.
const automaticDeathsMax = 128

// overflowsAgain reports whether a message has overflowed more than one queue since a consumer last
// rejected it. The caller drops such a message if its route has a cycle and also fans out.
// Otherwise, full queues that all dead-letter to each other would pass copies through every
// permutation of the queues.
func overflowsAgain(deaths content.Array) bool {
	overflows := 0
	for _, v := range deaths {
		d, _ := v.(content.Table)
		switch r, _ := d.Get("reason"); r {
		case reasonRejected:
			return false
		case reasonMaxLen:
			if overflows++; overflows > 1 {
				return true
			}
		}
	}
	return false
}

// isAutomatic reports whether a dead-letter reason can recur without a consumer's involvement.
func isAutomatic(reason string) bool { return reason == reasonMaxLen || reason == reasonExpired }

// deadExchange returns the queue's dead-letter exchange, where nil is the default exchange. ok is
// false if the queue has none, or if it does not exist.
func (q *queue) deadExchange() (x *exchange, ok bool) {
	if !q.args.DeadLetter {
		return nil, false
	}
	if q.args.DeadExchange == "" {
		return nil, true
	}
	x = q.vhost.exchanges[q.args.DeadExchange]
	return x, x != nil
}

// systemQueue returns a system queue, and creates it if necessary. System queues ignore priorities,
// so their messages are listed in order of arrival.
func (s *State) systemQueue(v *vhost, name string) *queue {
	if q := v.queues[name]; q != nil {
		return q
	}
	t := content.Table{{Name: arguments.ArgMaxPriority, Value: int32(0)}}
	if s.env.Level < feature.Level4 {
		t = t.With(arguments.ArgMaxLength, int64(s.limits.deadQueueMessages))
	}
	q := &queue{vhost: v, name: name, durable: true, arguments: t.Append(nil)}
	q.args = q.effectiveArguments(s.env.Level)
	s.addQueue(q)
	return q
}

// unlimitSystemQueues removes the length limit that system queues had before feature level 4. The
// caller then recomputes their effective arguments.
func (s *State) unlimitSystemQueues() {
	for _, v := range kernel.BySerial(s.vhosts) {
		for _, name := range [...]string{DeadQueue, DeletedQueue} {
			if q := v.queues[name]; q != nil {
				before := q.memoryBytes()
				q.arguments = kernel.TableOf(q.arguments).Without(arguments.ArgMaxLength).Append(nil)
				v.meter.Add(kernel.Queues, q.memoryBytes()-before)
				s.env.MarkDirty(q)
			}
		}
	}
}

// withDeath returns the properties of a message with the dead-letter headers added. It also returns
// the x-death entries that count for cycle detection, newest first, and the CC and BCC keys. There
// are no such keys if the queue sets a dead-letter routing key.
func (s *State) withDeath(q *queue, m *store.Content, info *store.Info, cause deathCause) (properties []byte, deaths content.Array, c ccHeaders) {
	flags := flagsOf(info.ID)
	p, err := content.DecodeProperties(m.Properties)
	if err != nil {
		// The headers already exceed a limit of the codec, because a message with many headers was
		// dead-lettered many times. Forward the message unchanged so that it is not lost.
		return m.Properties, nil, ccHeaders{flags: flags & hasBCC}
	}
	byBroker := flags&fromDeadLetter != 0
	if byBroker {
		v, _ := p.Headers.Get(headerDeath)
		deaths, _ = v.(content.Array)
	}
	deaths = s.addDeath(deaths, q.name, cause.reason, m, &p)
	headers := p.Headers.With(headerDeath, deaths)
	for _, field := range [...]struct{ name, value string }{
		{"queue", q.name}, {"reason", cause.reason}, {"exchange", string(m.Exchange)},
	} {
		if _, has := headers.Get(headerFirstDeath + field.name); !byBroker || !has {
			headers = headers.With(headerFirstDeath+field.name, field.value)
		}
		headers = headers.With(headerLastDeath+field.name, field.value)
	}
	if cause.consumerReason != "" {
		headers = headers.With(headerFailureReason, cause.consumerReason)
	}
	if q.args.DeadKeySet {
		headers = headers.Without(headerCC).Without(headerBCC)
	} else {
		c = ccFromHeaders(headers)
	}
	p.Headers = headers
	p.Has |= content.HasHeaders
	// A dead letter must not expire again while it waits to be inspected.
	p.Has &^= content.HasExpiration
	p.Expiration = ""
	if byBroker && s.env.Level >= feature.Level4 {
		deaths = deathsSinceMove(deaths, &p)
	}
	return p.Append(nil), deaths, c
}

// addDeath adds an entry to the front of x-death. If there already is one for the same queue and
// reason, it increments that entry's count and moves it to the front instead.
func (s *State) addDeath(deaths content.Array, queue, reason string, m *store.Content, p *content.Properties) content.Array {
	for i, v := range deaths {
		if d, ok := v.(content.Table); ok && deathIs(d, queue, reason) {
			count, _ := d.Get("count")
			n, _ := content.Integer(count)
			rest := slices.Delete(slices.Clone(deaths), i, i+1)
			return append(content.Array{d.With("count", n+1)}, rest...)
		}
	}
	death := content.Table{
		{Name: "count", Value: int64(1)},
		{Name: "reason", Value: reason},
		{Name: "queue", Value: queue},
		{Name: "time", Value: content.Timestamp(max(s.env.NowMillis, 0) / 1000)},
		{Name: "exchange", Value: string(m.Exchange)},
		{Name: "routing-keys", Value: deathKeys(m, p)},
	}
	if p.Has&content.HasExpiration != 0 {
		death = append(death, content.Field{Name: "original-expiration", Value: p.Expiration})
	}
	deaths = append(content.Array{death}, deaths...)
	return deaths[:min(len(deaths), content.EntriesMax)]
}

// deathKeys returns the routing keys that are recorded in x-death, which exclude BCC.
func deathKeys(m *store.Content, p *content.Properties) content.Array {
	keys := content.Array{string(m.RoutingKey)}
	for _, key := range headerKeys(p.Headers, headerCC) {
		keys = append(keys, key)
	}
	return keys[:min(len(keys), content.EntriesMax)]
}

func deathIs(d content.Table, queue, reason string) bool {
	q, _ := d.Get("queue")
	r, _ := d.Get("reason")
	return q == queue && r == reason
}

// withoutCycles filters out the queues that the message has already left without being rejected
// since. The message would otherwise circulate forever.
func withoutCycles(queues []*queue, deaths content.Array) []*queue {
	var kept []*queue
	for _, q := range queues {
		if !isCycle(q.name, deaths) {
			kept = append(kept, q)
		}
	}
	return kept
}

func isCycle(queue string, deaths content.Array) bool {
	for _, v := range deaths {
		d, _ := v.(content.Table)
		if r, _ := d.Get("reason"); r == reasonRejected {
			return false
		}
		if q, _ := d.Get("queue"); q == queue {
			return true
		}
	}
	return false
}
