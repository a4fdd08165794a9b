package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// router is what routing needs beside the topology itself: memory that is used again, and a cache. None of it is observable.
type router struct {
	traversal  uint64 // number of the present one; what it met carries it
	queues     []*queue
	accept     []*queue // of queues, when some refuse
	refuse     []*queue
	unknown    []*queue // of queues, when some deduplicate
	exchanges  []*exchange
	keys       []string    // of the message that is being routed: its routing key, and others that its headers name
	delayed    []*exchange // that the message waits in
	dests      []route.Dest
	properties []byte // of the same message
	stripped   []byte // memory of withoutSequence
	headers    func() content.Table
	steps      int // that the traversal took
	cache      map[routeKey]knownRoute
	cached     int                   // queues in all routes of the cache
	paid       map[routeKey]struct{} // long ways that the present entry has paid for
}

// routeKey is an exchange and a routing key. The cache spares the traversal and a copy of the key for each message.
type routeKey struct {
	exchange uint64
	key      string
}

type knownRoute struct {
	queues []*queue
	steps  int // that it takes to find them
}

// withoutSequence is what is kept of a numbered message's properties: who publishes with the headers of a message that he consumed sends another message, and must
// not be taken for its producer. It is valid until the next call.
func (r *router) withoutSequence(properties []byte) []byte {
	r.stripped = content.AppendWithoutSequence(r.stripped[:0], properties)
	return r.stripped
}

// The cache ends at so many routes, or at so many queues in them: a route to very many queues saves little beside what the message costs in them.
const (
	routesCachedMax       = 4096
	routesCachedQueuesMax = 1 << 16
)

func (r *router) init() {
	r.cache, r.paid = make(map[routeKey]knownRoute), make(map[routeKey]struct{})
	r.headers = func() content.Table {
		p, err := content.DecodeProperties(r.properties)
		if err != nil {
			return nil // only what dead-lettering made can get beyond what the codec accepts: it then has no headers to match
		}
		return p.Headers
	}
}

// topologyChanged is called whenever a route may have changed.
func (s *State) topologyChanged() {
	if len(s.router.cache) > 0 {
		s.router.forgetRoutes()
	}
	clear(s.router.paid)
}

func (r *router) forgetRoutes() {
	clear(r.cache)
	r.cached = 0
}

func (r *router) rememberRoute(k routeKey, queues []*queue) {
	if len(r.cache) >= routesCachedMax || r.cached+len(queues) > routesCachedQueuesMax {
		r.forgetRoutes()
	}
	r.cache[k] = knownRoute{queues: append([]*queue(nil), queues...), steps: r.steps}
	r.cached += len(queues)
}

// admitted is what a publish is admitted to do. It holds until its transaction is carried out.
type admitted struct {
	exchange     *exchange // nil: the default one
	copies       copies
	sequence     Sequence // Number 0: none
	id           messageID
	deduplicated bool // by its exchange or one of its queues: id means something
	repeated     bool // it was applied before, and goes no further
}

// publishing is what was decided of a publish.
type publishing struct {
	admitted
	known bool   // its exchange remembers its id
	why   string // it is refused, to a publisher who waits for a confirm: it is then enqueued nowhere

	// Where it goes; valid until the next routing.
	routed int // queues and exchanges that it is routed to
	queues []*queue
	full   []*queue // which refuse it
	having int      // queues that know its id
	wait   wait
}

// scannedPublish is a publish with what was found when it was decoded.
type scannedPublish struct {
	command.Publish
	found content.Summary
}

// Decode implements command.Command.
func (c *scannedPublish) Decode(ref command.Ref, payload []byte) error {
	return c.Scan(ref, payload, &c.found)
}

func (s *State) decidePublish(ch *channel, c *scannedPublish) (*publishing, *refusal) {
	s.publishing = publishing{}
	return &s.publishing, s.judgePublish(ch, c, &s.publishing, nil)
}

// judgePublish decides a publish: on the state, or, in a transaction, on what its earlier commands would leave of it.
func (s *State) judgePublish(ch *channel, c *scannedPublish, d *publishing, o *outlook) (r *refusal) {
	v, found := ch.session.vhost, &c.found
	if found.Sequence && s.level >= feature.LevelExactlyOnce {
		var why string
		if d.sequence, why = SequenceOf(found.Headers); why != "" {
			return refuse(PreconditionFailed, "%s", why)
		}
		if d.repeated, why = s.judgeSequence(v, &d.sequence, o); d.repeated || why != "" {
			return d.refuse(&c.Publish, why)
		}
	}
	if d.exchange, r = ch.session.publishTo(c.Exchange); r != nil {
		return r
	}
	if found.Copies {
		d.copies = copiesOf(c.Properties)
	}
	if r := ch.session.mayRoute(d.exchange, c.RoutingKey, d.copies.keys); r != nil {
		return r
	}
	if s.routePublish(v, &c.Publish, d); d.wait.fault != "" {
		return refuse(PreconditionFailed, "%s", d.wait.fault)
	}
	if found.Deduplication { // from here on: and somebody deduplicates
		if d.id, d.deduplicated, r = idFor(d.exchange, d.queues, found); r != nil {
			return r
		}
	}
	if o != nil {
		return o.publish(v, &c.Publish, d)
	}
	if w := d.window(); w != nil {
		if d.known = w.has(d.id, s.nowMillis); !d.known && w.full(s) {
			return d.refuse(&c.Publish, tooManyIDs(exchangeLabel(d.exchange.name, v), &w.deduplication))
		}
		if d.known {
			return nil
		}
	}
	s.partQueues(&c.Publish, d)
	return nil
}

// routePublish finds where a message goes.
func (s *State) routePublish(v *vhost, c *command.Publish, d *publishing) {
	d.queues, d.wait = s.routeFrom(v, d.exchange, c.RoutingKey, d.copies.keys, c.Properties)
	d.routed = len(d.queues) + len(d.wait.exchanges)
}

// window is what the exchange of a deduplicated message remembers; nil where it remembers nothing.
func (d *publishing) window() *idWindow {
	if !d.deduplicated || d.exchange == nil {
		return nil
	}
	return d.exchange.ids
}

// refuse ends a publish that goes no further, with a reason or, without one, because it is a repetition. The reason is told by a nack, or, where nobody waits for one, by the end of the channel.
func (d *publishing) refuse(c *command.Publish, why string) *refusal {
	if c.Confirm == 0 && why != "" {
		return refuse(PreconditionFailed, "%s", why)
	}
	d.why = why
	return nil
}

// partQueues parts the queues that a message is routed to: into those that take it, those that refuse it, and those that know its id.
func (s *State) partQueues(c *command.Publish, d *publishing) {
	var noRoom []*queue
	if d.deduplicated { // first: a full queue does not refuse what it has
		d.queues, noRoom, d.having = s.unknownTo(d.queues, d.id, false)
	}
	d.queues, d.full = s.accepting(d.queues, len(c.Body))
	if d.full = append(d.full, noRoom...); len(d.full) > 0 && c.Confirm != 0 {
		d.why = fullBecause(d.full[0], len(c.Body))
		d.queues, d.wait.exchanges, d.having = nil, nil, 0 // a nack means that it is nowhere
	}
}

// publish carries out what was decided.
func (s *State) publish(ch *channel, c *scannedPublish, d *publishing) {
	v := ch.session.vhost
	taken := true
	if d.repeated || d.known || d.why != "" && len(d.full) == 0 {
		s.settlePublish(ch, &c.Publish, d.why, nil)
	} else {
		taken = s.place(ch, &c.Publish, &c.found, d)
	}
	if d.known {
		s.exits[dropDuplicate]++
	}
	switch {
	case d.repeated:
		s.heard(v.producers[string(d.sequence.Producer)])
	case taken && d.why == "" && d.sequence.Number != 0:
		s.noteSequence(v, &d.sequence)
	}
}

// place enqueues a message. taken tells whether it is through with it: it is not where it was refused, or goes back as unroutable.
func (s *State) place(ch *channel, c *command.Publish, found *content.Summary, d *publishing) (taken bool) {
	m := store.Content{Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body}
	if found.Copies {
		c.Properties = d.copies.traits.visible(c.Properties) // in effects; m has them all
	}
	if ch.session.vhost.trace != nil {
		s.tracePublish(ch, c, &m, d)
	}
	s.countPublish(ch.session, d.exchange, c.Mandatory, d.routed)
	ch.session.origin.sizes.count(len(c.Body))
	ch.publishes = true
	if d.routed == 0 && c.Mandatory {
		s.emit(ch.session, ch.withContent(Returned, c))
	}
	if d.sequence.Number != 0 {
		m.Properties = s.router.withoutSequence(m.Properties)
	}
	if found.History {
		m.Properties = s.withoutForgedHeaders(ch.session, m.Properties)
	}
	if d.routed == 0 && !c.Mandatory {
		s.exits[dropUnroutable]++
	}
	s.exits[dropDuplicate] += uint64(d.having)
	terms := terms{priority: c.Priority, ttlMillis: ttlOf(found), traits: d.copies.traits}
	if len(d.queues) > 0 {
		s.enqueue(d.queues, m, terms)
	}
	s.delay(d.wait, m, terms)
	s.deadLetterRefused(d.full, &m, d.why != "")
	s.settlePublish(ch, c, d.why, d.queues)
	taken = len(d.queues)+len(d.wait.exchanges)+d.having > 0 || d.routed == 0 && !c.Mandatory
	if taken && d.deduplicated {
		s.rememberID(d.exchange, d.queues, d.id)
	}
	return taken
}

// settlePublish tells a publisher that asked for it what became of its message, why being the reason of a refusal. A nack has the content, for those who want to
// know which it was.
func (s *State) settlePublish(ch *channel, c *command.Publish, why string, queues []*queue) {
	if c.Confirm == 0 {
		return
	}
	ch.confirms = true
	if why != "" {
		e := ch.withContent(Published, c)
		e.Code, e.Text = ResourceError, why
		s.emit(ch.session, e)
		return
	}
	s.countClient(ch.session, ConfirmCount)
	if e := s.effectFor(ch.session); e != nil {
		e.Kind, e.Ref, e.Command, e.Confirm = Published, ch.ref(), command.KindPublish, c.Confirm
		e.Lag, e.BodyBytes = s.lag(queues), len(c.Body)
		s.emitEffect()
	}
}

// withContent is an effect that carries a message back to its publisher.
func (ch *channel) withContent(kind EffectKind, c *command.Publish) Effect {
	return Effect{
		Kind: kind, Ref: ch.ref(), Command: command.KindPublish, Confirm: c.Confirm,
		Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body,
	}
}

// publishTo finds an exchange that the client may publish to; nil is the default one.
func (ses *session) publishTo(name []byte) (*exchange, *refusal) {
	if r := ses.mayPublish(name); r != nil {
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

// routeFrom finds the queues that a message goes to from an exchange, nil for the default one, and where it waits before it goes on. copies are further
// routing keys. The slices are valid until the next call.
func (s *State) routeFrom(v *vhost, x *exchange, key []byte, copies []string, properties []byte) ([]*queue, wait) {
	r := &s.router
	if len(copies) > 0 {
		r.keys = append(append(r.keys[:0], string(key)), copies...)
		queues, wait, _ := s.traverse(v, x, properties)
		s.work += r.steps
		return queues, wait
	}
	if x == nil {
		return s.routeDefault(v, key), wait{}
	}
	if known, ok := r.cache[routeKey{x.serial, string(key)}]; ok { // this conversion does not allocate
		if known.steps > stepsFree {
			s.payRoute(routeKey{x.serial, string(key)}, known.steps)
		}
		return known.queues, wait{}
	}
	k := string(key)
	r.keys = append(r.keys[:0], k)
	queues, wait, byKeyAlone := s.traverse(v, x, properties)
	switch {
	case !byKeyAlone:
		s.work += r.steps
		return queues, wait
	case r.steps > stepsFree:
		s.payRoute(routeKey{x.serial, k}, r.steps)
	}
	r.rememberRoute(routeKey{x.serial, k}, queues)
	return queues, wait
}

// routeDefault is the default exchange: every queue is bound to it by its name.
func (s *State) routeDefault(v *vhost, key []byte) []*queue {
	q := v.queues[string(key)]
	if q == nil {
		return nil
	}
	s.router.queues = append(s.router.queues[:0], q)
	return s.router.queues
}

// traverse follows the bindings from an exchange, each exchange once: bindings of exchanges to one another, and alternates, may form cycles. byKeyAlone
// tells that no headers were looked at.
func (s *State) traverse(v *vhost, x *exchange, properties []byte) (queues []*queue, w wait, byKeyAlone bool) {
	r := &s.router
	r.traversal++
	r.steps = 0
	r.properties = properties
	r.queues, r.exchanges, r.delayed, byKeyAlone = r.queues[:0], r.exchanges[:0], r.delayed[:0], true
	if x == nil {
		s.meetDefault(v)
		byKeyAlone = false
	} else {
		s.meet(target{exchange: x})
	}
	for i := 0; i < len(r.exchanges); i++ {
		x := r.exchanges[i]
		byKeyAlone = byKeyAlone && x.kind != route.Headers && x.delayed == nil
		if x.delayed != nil {
			if w.millis, w.fault = delayOf(r.headers(), s.level); w.millis > 0 {
				r.delayed = append(r.delayed, x)
				continue
			}
		}
		if !s.match(x) && x.alternate != "" {
			s.meet(target{exchange: v.exchanges[x.alternate]})
		}
	}
	r.properties = nil
	w.exchanges = r.delayed
	return r.queues, w, byKeyAlone
}

// match meets the destinations of an exchange's bindings, and reports whether there was any.
func (s *State) match(x *exchange) (matched bool) {
	r := &s.router
	for _, key := range r.keys {
		var steps int
		r.dests, steps = x.matcher.Match(key, r.headers, r.dests)
		r.steps += steps + workDestination*len(r.dests)
		for _, dest := range r.dests {
			s.meet(s.targets[dest])
		}
		matched = matched || len(r.dests) > 0
		if x.kind == route.Headers || x.kind == route.Fanout {
			break // the next key would find the same
		}
	}
	return matched
}

func (s *State) meetDefault(v *vhost) {
	for _, key := range s.router.keys {
		s.meet(target{queue: v.queues[key]})
	}
}

func (s *State) meet(t target) {
	r := &s.router
	switch {
	case t.queue != nil && t.queue.seen != r.traversal:
		t.queue.seen = r.traversal
		r.queues = append(r.queues, t.queue)
	case t.exchange != nil && t.exchange.seen != r.traversal:
		t.exchange.seen = r.traversal
		r.exchanges = append(r.exchanges, t.exchange)
	}
}

// traits are what is known of an entry's message beside its content. They are the lowest bits of the ordinals of its entries.
type traits uint32

const (
	fromDeadLetter traits = 1 << iota // x-death is the broker's; among the headers of other messages it is the client's and is not interpreted
	hasBCC                            // the header BCC, which takes part in routing where the message is dead-lettered, and is shown to nobody
)

const traitBits = 2

func traitsOf(id store.ID) traits { return traits(id.Ordinal) & (1<<traitBits - 1) }

// terms are what a message asks of every queue that it goes to.
type terms struct {
	priority  uint8
	ttlMillis int64 // noTTL: none of its own
	traits    traits

	expiresMillis int64         // a deadline that the message brings from another queue; 0: none
	source        store.Message // the stored message whose body it has, if it is not new; 0: none
}

// keep stores a content. From feature level 4 on, the body of a message that only changes its queue
// stays where it is; earlier versions cannot read a snapshot with such messages.
func (s *State) keep(c store.Content, t *terms) store.Message {
	if s.level < feature.Level4 {
		return s.store.Put(c)
	}
	return s.store.Share(t.source, c)
}

// enqueue puts a message into queues, all of them: nothing can refuse it any more. Those with drop-head shed what that is too much, later.
func (s *State) enqueue(queues []*queue, c store.Content, t terms) {
	s.work += workCopy * len(queues)
	m := s.keep(c, &t)
	for _, q := range queues {
		p := q.newest()
		if p.ids != nil {
			p.count(c.Properties, 1)
		}
		p.messages.Push(m, s.nextID(t.traits), store.Placement{
			Priority: q.args.clamp(t.priority), ExpiresMillis: s.expiryMillis(q, &t),
		})
		s.count(&q.meter, q.serial, PublishCount, 1)
		s.wake(q)
	}
	s.store.Release(m)
}

// nextID names a new entry.
func (s *State) nextID(t traits) store.ID {
	s.ordinal++
	return store.ID{Index: s.index, Ordinal: s.ordinal<<traitBits | uint32(t)}
}
