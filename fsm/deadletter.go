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

// DeadQueue is the queue of every virtual host that takes what its consumers gave up and has nowhere else to go. It comes into being when it is
// first needed and holds the latest limits.deadQueueMessages messages: that is its x-max-length.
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

// deadLetter is what a message that dies goes on as.
type deadLetter struct {
	content store.Content
	traits  traits
	queues  []*queue // valid until the next routing
	wait    wait

	// kept is for the virtual host's own queue, and toKept whether it goes there. That queue need not be there yet: then it is not among queues.
	kept, toKept bool
}

// decideDeadLetter decides what becomes of an entry that is leaving q. A queue without a dead-letter exchange, or whose exchange is not there, drops it (ok is false), as RabbitMQ does, but for what
// isKept tells.
func (s *State) decideDeadLetter(q *queue, info *store.Info, how death) (d deadLetter, ok bool) {
	m := s.content(*info)
	x, deadLetters := q.deadExchange()
	if !deadLetters && !isKept(q, how) {
		return d, false
	}
	properties, deaths, copies := s.withDeath(q, &m, info, how)
	if isAutomatic(how.reason) && (deaths == nil || len(deaths) > automaticDeathsMax) {
		return d, false
	}
	d.content = store.Content{RoutingKey: m.RoutingKey, Properties: properties, Body: m.Body}
	d.traits = fromDeadLetter | copies.traits
	if deadLetters {
		d.content.Exchange = []byte(q.args.deadExchange)
		if q.args.deadKeySet {
			d.content.RoutingKey = []byte(q.args.deadKey)
		}
		d.queues, d.wait = s.routeFrom(q.vhost, x, d.content.RoutingKey, copies.keys, properties)
		d.toKept = x == nil && namesDeadQueue(d.content.RoutingKey, copies.keys)
	} else {
		d.content.RoutingKey = []byte(DeadQueue)
		d.kept, d.toKept = true, true
	}
	routed := len(d.queues)
	if how.reason != reasonRejected {
		d.queues = withoutCycles(d.queues, deaths)
		d.toKept = d.toKept && !isCycle(DeadQueue, deaths)
	}
	if s.level >= feature.Level3 && len(d.queues) > 1 && len(d.queues) < routed && overflowsAgain(deaths) {
		return d, false
	}
	return d, true
}

// deadLetter publishes a copy of an entry that is leaving q to where its dead letters go; the caller removes the entry.
func (s *State) deadLetter(q *queue, info *store.Info, how death) {
	d, ok := s.decideDeadLetter(q, info, how)
	if !ok {
		return
	}
	if d.kept {
		if own := s.ownQueue(q.vhost, DeadQueue); d.toKept {
			d.queues = []*queue{own}
		}
	}
	copied := len(d.queues) + len(d.wait.exchanges)
	if copied == 0 {
		return
	}
	s.deadLettered[how.reason]++
	s.budget -= copied - 1
	published, _ := content.Scan(s.content(*info).Properties) // validated when it was published; what this queue made of the priority ends with it
	terms := terms{priority: published.Priority, ttlMillis: noTTL, traits: d.traits}
	if len(d.queues) > 0 {
		s.enqueue(d.queues, d.content, terms)
	}
	s.delay(d.wait, d.content, terms)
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

// ownQueue is one of the virtual host's queues for what has nowhere else to go. It is in order of arrival, so that what it drops is the oldest.
func (s *State) ownQueue(v *vhost, name string) *queue {
	if q := v.queues[name]; q != nil {
		return q
	}
	q := &queue{vhost: v, name: name, durable: true, args: defaultQueueArguments(s.level)}
	q.args.priorityMax, q.args.maxLength = 0, int64(s.limits.deadQueueMessages)
	q.arguments = content.Table{
		{Name: argMaxPriority, Value: int32(q.args.priorityMax)},
		{Name: argMaxLength, Value: q.args.maxLength},
	}.Append(nil)
	s.addQueue(q)
	return q
}

// withDeath returns a message's properties as a dead letter has them, its deaths, this one first, and the further keys that it is routed by: those that it
// was published with, or none where the queue sets the key of its dead letters.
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
