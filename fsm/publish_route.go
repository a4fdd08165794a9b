package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/route"
)

// router holds the scratch buffers and the cache that routing uses. All of it is node-local.
type router struct {
	traversal  uint64 // number of the current traversal, which marks the visited objects
	queues     []*queue
	accept     []*queue // results of splitByCapacity
	refuse     []*queue
	fresh      []*queue // result of filterDuplicates
	exchanges  []*exchange
	keys       []string    // routing key and CC and BCC keys of the current message
	delayed    []*exchange // delayed exchanges that keep the message
	dests      []route.Dest
	properties []byte // of the current message
	stripped   []byte // buffer of withoutSequence
	headers    func() content.Table
	steps      int // work of the current traversal, or of the route that routeFrom returned last
	cache      map[routeKey]cachedRoute
	cached     int // total number of queues in the cached routes
	// charged holds the expensive routes that already count toward the work limit of the current
	// log entry (see chargeRoute).
	charged map[routeKey]struct{}
}

// routeKey is the key of the route cache. A cache hit saves the traversal and a copy of the routing
// key.
type routeKey struct {
	exchange uint64
	key      string
}

type cachedRoute struct {
	queues []*queue
	steps  int // work that the traversal took
}

// These constants limit the number of cached routes and the total number of queues in them. Caching
// a route to very many queues saves little compared with the cost of enqueuing.
const (
	routesCachedMax       = 4096
	routesCachedQueuesMax = 1 << 16
)

func (r *router) init() {
	r.cache, r.charged = make(map[routeKey]cachedRoute), make(map[routeKey]struct{})
	r.headers = func() content.Table {
		p, err := content.DecodeProperties(r.properties)
		if err != nil {
			// Only dead-lettering can make properties exceed the codec's limits. Such a message has
			// no headers to match.
			return nil
		}
		return p.Headers
	}
}

// routeFrom routes a message from the exchange x, where nil is the default exchange. It returns the
// destination queues and the delayed exchanges that keep the message. ccKeys are additional routing
// keys. The results are valid until the next call.
func (s *State) routeFrom(v *vhost, x *exchange, key []byte, ccKeys []string, properties []byte) ([]*queue, delayPlan) {
	r := &s.router
	if len(ccKeys) > 0 {
		r.keys = append(append(r.keys[:0], string(key)), ccKeys...)
		queues, delays, _ := s.traverse(v, x, properties)
		s.work += r.steps
		return queues, delays
	}
	if x == nil {
		r.steps = 0
		return s.routeDefault(v, key), delayPlan{}
	}
	// This conversion does not allocate.
	if known, ok := r.cache[routeKey{x.serial, string(key)}]; ok {
		if r.steps = known.steps; known.steps > freeRouteSteps {
			s.chargeRoute(routeKey{x.serial, string(key)}, known.steps)
		}
		return known.queues, delayPlan{}
	}
	k := string(key)
	r.keys = append(r.keys[:0], k)
	queues, delays, byKeyAlone := s.traverse(v, x, properties)
	switch {
	case !byKeyAlone:
		s.work += r.steps
		return queues, delays
	case r.steps > freeRouteSteps:
		s.chargeRoute(routeKey{x.serial, k}, r.steps)
	}
	r.cacheRoute(routeKey{x.serial, k}, queues)
	return queues, delays
}

// routeDefault routes through the default exchange, to which every queue is bound by its name.
func (s *State) routeDefault(v *vhost, key []byte) []*queue {
	q := v.queues[string(key)]
	if q == nil {
		return nil
	}
	s.router.queues = append(s.router.queues[:0], q)
	return s.router.queues
}

// traverse follows the bindings from an exchange. It visits each exchange only once, because
// exchange-to-exchange bindings and alternate exchanges can form cycles. byKeyAlone reports that
// the result depends only on the routing key, so that it can be cached.
func (s *State) traverse(v *vhost, x *exchange, properties []byte) (queues []*queue, w delayPlan, byKeyAlone bool) {
	r := &s.router
	r.traversal++
	r.steps = 0
	r.properties = properties
	r.queues, r.exchanges, r.delayed, byKeyAlone = r.queues[:0], r.exchanges[:0], r.delayed[:0], true
	if x == nil {
		s.visitDefault(v)
		byKeyAlone = false
	} else {
		s.visit(target{exchange: x})
	}
	for i := 0; i < len(r.exchanges); i++ {
		x := r.exchanges[i]
		byKeyAlone = byKeyAlone && x.kind != route.Headers && x.delayed == nil && !x.hashed.readsProperties()
		if x.delayed != nil {
			if w.millis, w.invalid = delayOf(r.headers(), s.level); w.millis > 0 {
				r.delayed = append(r.delayed, x)
				continue
			}
		}
		if !s.match(x) && x.alternate != "" {
			s.visit(target{exchange: v.exchanges[x.alternate]})
		}
	}
	r.properties = nil
	w.exchanges = r.delayed
	return r.queues, w, byKeyAlone
}

// match visits the destinations of an exchange's matching bindings, and reports whether there were
// any.
func (s *State) match(x *exchange) (matched bool) {
	r := &s.router
	for _, key := range r.keys {
		var steps int
		if x.hashed.readsProperties() {
			key, steps = x.hashed.value(r.properties)
			r.steps += steps
		}
		r.dests, steps = x.matcher.Match(key, r.headers, r.dests)
		r.steps += steps + workDestination*len(r.dests)
		for _, dest := range r.dests {
			s.visit(s.targets[dest])
		}
		matched = matched || len(r.dests) > 0
		if !x.kind.MatchesEachKey() {
			break
		}
	}
	return matched
}

func (s *State) visitDefault(v *vhost) {
	for _, key := range s.router.keys {
		s.visit(target{queue: v.queues[key]})
	}
}

func (s *State) visit(t target) {
	r := &s.router
	switch {
	case t.queue != nil && t.queue.lastTraversal != r.traversal:
		t.queue.lastTraversal = r.traversal
		r.queues = append(r.queues, t.queue)
	case t.exchange != nil && t.exchange.lastTraversal != r.traversal:
		t.exchange.lastTraversal = r.traversal
		r.exchanges = append(r.exchanges, t.exchange)
	}
}

// topologyChanged clears the route cache. It must be called whenever a route may have changed.
func (s *State) topologyChanged() {
	if len(s.router.cache) > 0 {
		s.router.clearCache()
	}
	clear(s.router.charged)
}

func (r *router) clearCache() {
	clear(r.cache)
	r.cached = 0
}

func (r *router) cacheRoute(k routeKey, queues []*queue) {
	if len(r.cache) >= routesCachedMax || r.cached+len(queues) > routesCachedQueuesMax {
		r.clearCache()
	}
	r.cache[k] = cachedRoute{queues: append([]*queue(nil), queues...), steps: r.steps}
	r.cached += len(queues)
}

// The CC and BCC headers (RabbitMQ's sender-selected distribution) are arrays of additional routing
// keys. Consumers see CC but not BCC. The front ends reject values that are not arrays.
const (
	headerCC  = "CC"
	headerBCC = "BCC"
)

// ccHeaders holds the additional routing keys of a message.
type ccHeaders struct {
	keys  []string     // CC keys first, then BCC keys
	flags messageFlags // hasBCC or 0
}

// parseCC reads the CC and BCC headers from validated properties.
func parseCC(properties []byte) ccHeaders {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		// Only dead-lettering can make properties exceed the codec's limits.
		return ccHeaders{}
	}
	return ccFromHeaders(p.Headers)
}

func ccFromHeaders(headers content.Table) (c ccHeaders) {
	c.keys = append(headerKeys(headers, headerCC), headerKeys(headers, headerBCC)...)
	if _, ok := headers.Get(headerBCC); ok {
		c.flags = hasBCC
	}
	return c
}

// headerKeys returns the routing keys in the CC or BCC header. It skips keys that are too long for
// AMQP, because they cannot match anything.
func headerKeys(headers content.Table, name string) (keys []string) {
	v, _ := headers.Get(name)
	list, _ := v.(content.Array)
	for _, v := range list {
		if key, ok := v.(string); ok && len(key) <= command.ShortStringBytesMax {
			keys = append(keys, key)
		}
	}
	return keys
}

// visibleProperties returns the properties of a message as clients may see them, which is without
// BCC. It runs for every delivery, so it must stay small enough to be inlined.
func (f messageFlags) visibleProperties(properties []byte) []byte {
	if f&hasBCC == 0 {
		return properties
	}
	return withoutBCC(properties)
}

func withoutBCC(properties []byte) []byte {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		// See parseCC. Sending no properties is better than revealing BCC.
		return []byte{0, 0}
	}
	p.Headers = p.Headers.Without(headerBCC)
	return p.Append(nil)
}
