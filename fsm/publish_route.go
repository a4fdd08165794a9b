package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// router holds the scratch buffers and the cache that routing uses. All of it is node-local. After
// routeFrom, steps is the work of the route that it returned, even if that came from the cache.
type router struct {
	traversal
	accept   []*queue // results of splitByCapacity
	refuse   []*queue
	fresh    []*queue // result of filterDuplicates
	stripped []byte   // buffer of withoutSequence
	cache    map[routeKey]cachedRoute
	cached   int // total number of queues in the cached routes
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
	r.headers = r.decodeHeaders
}

// routeFrom routes a message from the exchange x, where nil is the default exchange. It returns the
// destination queues, and sets delays to the delayed exchanges that keep the message. ccKeys are
// additional routing keys. The results are valid until the next call.
func (s *State) routeFrom(v *vhost, x *exchange, key []byte, ccKeys []string, properties []byte, delays *delayPlan) (queues []*queue) {
	r := &s.router
	*delays = delayPlan{} // Returning it would add two copies to every publish.
	if len(ccKeys) > 0 {
		r.keys = append(append(r.keys[:0], string(key)), ccKeys...)
		queues, *delays, _ = r.traverse(s, v, x, properties)
		s.env.Work += r.steps
		return queues
	}
	if x == nil {
		r.steps = 0
		return s.routeDefault(v, key)
	}
	// This conversion does not allocate.
	if known, ok := r.cache[routeKey{x.serial, string(key)}]; ok {
		if r.steps = known.steps; known.steps > freeRouteSteps {
			s.chargeRoute(routeKey{x.serial, string(key)}, known.steps)
		}
		return known.queues
	}
	k := string(key)
	r.keys = append(r.keys[:0], k)
	var byKeyAlone bool
	queues, *delays, byKeyAlone = r.traverse(s, v, x, properties)
	switch {
	case !byKeyAlone:
		s.env.Work += r.steps
		return queues
	case r.steps > freeRouteSteps:
		s.chargeRoute(routeKey{x.serial, k}, r.steps)
	}
	r.cacheRoute(routeKey{x.serial, k}, queues)
	return queues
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
