package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// Reasons of dead-lettering, as x-death spells them.
const (
	reasonRejected      = "rejected"
	reasonDeliveryLimit = "delivery_limit"
	reasonMaxLen        = "maxlen"
	reasonExpired       = "expired"
)

// DeadQueue is the queue of every virtual host that keeps the messages that consumers gave up on and
// that have nowhere else to go. It is created when it is first needed.
const DeadQueue = ownPrefix + "dead"

// ownPrefix begins the names of queues that the broker makes itself. Clients use them and do not declare them: a triagemq.dead that someone's session owned, or
// that had a delivery limit, would lose what it is for.
const ownPrefix = "triagemq."

const (
	headerDeath      = "x-death"
	headerFirstDeath = "x-first-death-"
	headerLastDeath  = "x-last-death-"

	// headerFailureReason is what the consumer said whose failure was the last that the queue allowed.
	headerFailureReason = "x-failure-reason"
)

// death is why a message leaves its queue without being acknowledged.
type death struct {
	reason string // as x-death spells it
	said   string // by the consumer whose failure it was; "" is nothing
}

// deadLetter is what becomes of a message that dies.
type deadLetter struct {
	exit     exit // exitForwarded, or why it is dropped
	cost     int  // of reading its content, in the units of the entry's budget
	content  store.Content
	priority uint8 // as published: what its queue made of the priority ends with that queue
	traits   traits
	queues   []*queue // valid until the next routing
	wait     wait

	// kept is for the virtual host's own queue, and toKept whether it goes there. That queue need not be there yet: then it is not among queues.
	kept, toKept bool
}

// decideDeadLetter decides what becomes of an entry that is leaving q. As in RabbitMQ, the message
// is dropped if it has no destination, except for what isKept names.
func (s *State) decideDeadLetter(q *queue, info *store.Info, how death) (d deadLetter) {
	x, deadLetters := q.deadExchange()
	if !deadLetters && !isKept(q, how) {
		return deadLetter{exit: q.dropExit(how)}
	}
	m := s.content(*info)
	published, _ := content.Scan(m.Properties) // validated when it was published
	properties, deaths, copies := s.withDeath(q, &m, info, how)
	d = deadLetter{exit: dropDeadLetterCycle, cost: s.contentCost(&m), priority: published.Priority, traits: fromDeadLetter | copies.traits}
	if isAutomatic(how.reason) && (deaths == nil || len(deaths) > automaticDeathsMax) {
		return d
	}
	d.content = store.Content{RoutingKey: m.RoutingKey, Properties: properties, Body: m.Body}
	if deadLetters {
		d.content.Exchange = []byte(q.args.deadExchange)
		if q.args.deadKeySet {
			d.content.RoutingKey = []byte(q.args.deadKey)
		}
		d.queues, d.wait = s.routeFrom(q.vhost, x, d.content.RoutingKey, copies.keys, properties)
		d.toKept = x == nil && namesDeadQueue(d.content.RoutingKey, copies.keys)
	} else {
		d.sendToDeadQueue()
	}
	routed := len(d.queues)
	if how.reason != reasonRejected {
		d.queues = withoutCycles(d.queues, deaths)
		d.toKept = d.toKept && !isCycle(DeadQueue, deaths)
	}
	if s.level >= feature.Level3 && len(d.queues) > 1 && len(d.queues) < routed && overflowsAgain(deaths) {
		return deadLetter{exit: dropDeadLetterCycle, cost: d.cost}
	}
	switch {
	case len(d.queues)+len(d.wait.exchanges) > 0 || d.kept && d.toKept:
		d.exit = exitForwarded
	case s.level >= feature.Level4 && isKept(q, how): // Its dead-letter exchange leads nowhere.
		d.sendToDeadQueue()
		d.exit = exitForwarded
	case routed == 0 && deadLetters:
		d.exit = dropDeadLetterUnroutable
	}
	return d
}

func (d *deadLetter) sendToDeadQueue() {
	d.content.Exchange, d.content.RoutingKey = nil, []byte(DeadQueue)
	d.kept, d.toKept = true, true
}

// dropExit is the reason for dropping a message that dies in a queue without a dead-letter exchange.
func (q *queue) dropExit(how death) exit {
	switch {
	case q.args.deadLetter: // It names an exchange that does not exist.
		return dropDeadLetterUnroutable
	case q.name == DeletedQueue:
		return dropDeleted
	case how.reason == reasonExpired:
		return dropExpired
	case how.reason == reasonMaxLen:
		return dropMaxLen
	}
	return dropRejected
}

// deadLetter sends an entry that is leaving q to where its dead letters go. The caller removes the
// entry, with the reason that is returned.
func (s *State) deadLetter(q *queue, info *store.Info, how death) exit {
	d := s.decideDeadLetter(q, info, how)
	s.charge(d.cost)
	if d.kept {
		if own := s.ownQueue(q.vhost, DeadQueue); d.toKept {
			d.queues = []*queue{own}
		}
	}
	if d.exit != exitForwarded {
		return d.exit
	}
	s.deadLettered[how.reason]++
	s.budget -= len(d.queues) + len(d.wait.exchanges) - 1
	terms := terms{priority: d.priority, ttlMillis: noTTL, traits: d.traits, source: info.Message}
	if len(d.queues) > 0 {
		s.enqueue(d.queues, d.content, terms)
	}
	s.delay(d.wait, d.content, terms)
	return exitForwarded
}

// namesDeadQueue tells whether one of the routing keys of a message is the name of the virtual host's own queue.
func namesDeadQueue(key []byte, copies []string) bool {
	return string(key) == DeadQueue || slices.Contains(copies, DeadQueue)
}

// isKept tells what goes to the virtual host's own queue where there is no exchange for it: what its consumers could not deal with, if they say so or have tried as often as they may. A reject
// without a reason is RabbitMQ's way to drop a message; and what is rejected in that queue itself would come back for ever.
func isKept(q *queue, how death) bool {
	return how.reason == reasonDeliveryLimit || how.reason == reasonRejected && how.said != "" && q.name != DeadQueue
}

// automaticDeathsMax bounds the deaths of a message that goes on without a consumer's doing. Many full queues that are one another's dead-letter exchange pass
// it on within one command: beyond what x-death can tell they would do so for ever, and long before that each step takes milliseconds, on every replica.
const automaticDeathsMax = 128

// overflowsAgain tells that a message overflows a second time since a consumer had it. Where its way leads in a circle, too, and to several queues at once, it ends: full queues that are all one another's
// dead-letter exchange would pass copies on in every order that there is of them.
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

// isAutomatic tells the reasons that need no consumer to bring a message round again.
func isAutomatic(reason string) bool { return reason == reasonMaxLen || reason == reasonExpired }

// deadExchange is where dead letters go; nil is the default exchange. ok is false without one.
func (q *queue) deadExchange() (x *exchange, ok bool) {
	if !q.args.deadLetter {
		return nil, false
	}
	if q.args.deadExchange == "" {
		return nil, true
	}
	x = q.vhost.exchanges[q.args.deadExchange]
	return x, x != nil
}

// ownQueue returns one of the queues that the broker creates for itself. They ignore priorities, so
// messages are listed in order of arrival.
func (s *State) ownQueue(v *vhost, name string) *queue {
	if q := v.queues[name]; q != nil {
		return q
	}
	arguments := content.Table{{Name: argMaxPriority, Value: int32(0)}}
	if s.level < feature.Level4 {
		arguments = arguments.With(argMaxLength, int64(s.limits.deadQueueMessages))
	}
	q := &queue{vhost: v, name: name, durable: true, arguments: arguments.Append(nil)}
	q.args = q.effective(s.level)
	s.addQueue(q)
	return q
}

// unlimitOwnQueues removes the length limit that the broker's own queues had before feature level 4.
// The caller then computes their effective arguments again.
func (s *State) unlimitOwnQueues() {
	for _, v := range bySerial(s.vhosts) {
		for _, name := range [...]string{DeadQueue, DeletedQueue} {
			if q := v.queues[name]; q != nil {
				q.arguments = tableOf(q.arguments).Without(argMaxLength).Append(nil)
				s.touch(q)
			}
		}
	}
}

// withDeath returns a message's properties as a dead letter has them, the deaths that count for
// cycles, this one first, and the further keys that it is routed by: those that it was published
// with, or none where the queue sets the key of its dead letters.
func (s *State) withDeath(q *queue, m *store.Content, info *store.Info, how death) (properties []byte, deaths content.Array, c copies) {
	known := traitsOf(info.ID)
	p, err := content.DecodeProperties(m.Properties)
	if err != nil {
		// Headers that are at a bound already (many deaths on top of many headers) travel on as they are rather than be lost.
		return m.Properties, nil, copies{traits: known & hasBCC}
	}
	own := known&fromDeadLetter != 0
	if own {
		v, _ := p.Headers.Get(headerDeath)
		deaths, _ = v.(content.Array)
	}
	deaths = s.addDeath(deaths, q.name, how.reason, m, &p)
	headers := p.Headers.With(headerDeath, deaths)
	for _, field := range [...]struct{ name, value string }{
		{"queue", q.name}, {"reason", how.reason}, {"exchange", string(m.Exchange)},
	} {
		if _, has := headers.Get(headerFirstDeath + field.name); !own || !has {
			headers = headers.With(headerFirstDeath+field.name, field.value)
		}
		headers = headers.With(headerLastDeath+field.name, field.value)
	}
	if how.said != "" {
		headers = headers.With(headerFailureReason, how.said)
	}
	if q.args.deadKeySet {
		headers = headers.Without(headerCC).Without(headerBCC)
	} else {
		c = copiesIn(headers)
	}
	p.Headers = headers
	p.Has |= content.HasHeaders
	p.Has &^= content.HasExpiration // it must not expire again where it is kept for people to look at
	p.Expiration = ""
	if own && s.level >= feature.Level4 {
		deaths = deathsSinceMove(deaths, &p)
	}
	return p.Append(nil), deaths, c
}

// addDeath puts a death to the front; one of the same queue and reason is counted up instead.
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
		{Name: "time", Value: content.Timestamp(max(s.nowMillis, 0) / 1000)},
		{Name: "exchange", Value: string(m.Exchange)},
		{Name: "routing-keys", Value: deathKeys(m, p)},
	}
	if p.Has&content.HasExpiration != 0 {
		death = append(death, content.Field{Name: "original-expiration", Value: p.Expiration})
	}
	deaths = append(content.Array{death}, deaths...)
	return deaths[:min(len(deaths), content.EntriesMax)]
}

// deathKeys are the routing keys that x-death shows.
func deathKeys(m *store.Content, p *content.Properties) content.Array {
	keys := content.Array{string(m.RoutingKey)}
	for _, key := range copyKeys(p.Headers, headerCC) {
		keys = append(keys, key)
	}
	return keys[:min(len(keys), content.EntriesMax)]
}

func deathIs(d content.Table, queue, reason string) bool {
	q, _ := d.Get("queue")
	r, _ := d.Get("reason")
	return q == queue && r == reason
}

// withoutCycles leaves out the queues that the message has been in before if nobody rejected it since: it would go round for ever.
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
