package fsm

import (
	"fmt"
	"math"
	"strconv"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// An exchange of type x-delayed-message keeps a message whose header x-delay asks for it, as a delayed entry of a part of its own, and routes it when it is due,
// with the bindings of then. Apart from that it is an exchange of the type that its argument x-delayed-type names.

// DelayedExchangeType is the type of exchanges that delay.
const DelayedExchangeType = "x-delayed-message"

const (
	argDelayedType = "x-delayed-type"
	headerDelay    = "x-delay"
)

// delayMillisMax is the longest delay: ten years, like the longest TTL, or 49.7 days below level 4.
func delayMillisMax(level uint32) int64 {
	if level < feature.Level4 {
		return math.MaxUint32
	}
	return expiryMillisMax
}

// delayedKind is the type that a delayed exchange has otherwise.
func delayedKind(arguments content.Table) (route.Kind, *refusal) {
	v, _ := arguments.Get(argDelayedType)
	name, isText := v.(string)
	if !isText {
		return 0, refuse(PreconditionFailed, "Invalid argument, 'x-delayed-type' must be an existing exchange type")
	}
	kind, ok := exchangeKinds[name]
	if !ok {
		return 0, refuse(PreconditionFailed, "unknown exchange type '%s'", name)
	}
	return kind, nil
}

// wait is where a message waits, and for how long, before it is routed further.
type wait struct {
	exchanges []*exchange
	millis    int64
	fault     string // what is wrong with x-delay, if the message has met a delayed exchange
}

// delayOf returns how long a message asks to wait, without any fraction of a millisecond; 0 is no
// delay. A fault is the reason to reject a publish. A dead letter cannot be rejected, so it waits
// for millis anyway.
func delayOf(headers content.Table, level uint32) (millis int64, fault string) {
	v, _ := headers.Get(headerDelay)
	if level < feature.Level4 {
		return integerDelay(v, delayMillisMax(level)), ""
	}
	if v == nil || v == "" { // how clients send a variable that is not set
		return 0, ""
	}
	millis, ok := content.Truncate(v)
	switch longest := delayMillisMax(level); {
	case !ok:
		return 0, fmt.Sprintf("invalid header '%s': its value (of type %s) is not a number of milliseconds", headerDelay, content.TypeName(v))
	case millis > longest:
		return longest, fmt.Sprintf("invalid header '%s': the longest delay is %d ms (ten years)", headerDelay, longest)
	}
	return max(millis, 0), ""
}

// integerDelay reads x-delay below level 4, where anything but an integer in range means no delay.
func integerDelay(v any, longestMillis int64) int64 {
	millis, ok := content.Integer(v)
	if text, isText := v.(string); isText {
		n, err := strconv.ParseInt(text, 10, 64)
		millis, ok = n, err == nil
	}
	if !ok || millis < 0 || millis > longestMillis {
		return 0
	}
	return millis
}

// delay puts a message into exchanges that keep it for a while.
func (s *State) delay(w wait, c store.Content, t terms) {
	if len(w.exchanges) == 0 {
		return
	}
	m := s.keep(c, &t)
	for _, x := range w.exchanges {
		x.delayed.messages.Push(m, s.nextID(t.traits), store.Placement{Priority: t.priority, Delay: s.nextDelay(w.millis)})
	}
	s.store.Release(m)
}

// nextDelay begins now. Delays and deliveries have one counter.
func (s *State) nextDelay(spanMillis int64) store.Delay {
	s.lastDelivery++
	return store.Delay{DueMillis: max(later(s.nowMillis, spanMillis), 1), Delivery: s.lastDelivery} // 0 would be no delay
}

// dueMessage is a message as it leaves a delayed exchange.
type dueMessage struct {
	content store.Content
	terms   terms
	queues  []*queue // valid until the next routing
}

// decideDue routes a message whose delay is over. Its header x-delay is negated, so that no other
// exchange on its way delays it again and consumers can tell that it was delayed.
func (s *State) decideDue(x *exchange, info *store.Info) dueMessage {
	m := s.content(*info)
	s.chargeContent(&m)
	m.Properties = withoutDelay(m.Properties, s.level)
	found, _ := content.Scan(m.Properties) // validated when it was published
	var keys []string
	if found.Copies {
		keys = copiesOf(m.Properties).keys
	}
	queues, _ := s.routeFrom(x.vhost, x, m.RoutingKey, keys, m.Properties)
	return dueMessage{m, terms{priority: info.Priority, ttlMillis: ttlOf(&found), traits: traitsOf(info.ID), source: info.Message}, queues}
}

// routeDelayed enqueues a message that is due. The caller removes the entry, with the reason that
// is returned.
func (s *State) routeDelayed(x *exchange, info *store.Info) exit {
	due := s.decideDue(x, info)
	if len(due.queues) == 0 {
		s.countUnroutableDelayed(x.vhost)
		return dropDelayedUnroutable
	}
	s.enqueue(due.queues, due.content, due.terms)
	return exitForwarded
}

func withoutDelay(properties []byte, level uint32) []byte {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return properties // it has no headers to routing then
	}
	millis, _ := delayOf(p.Headers, level)
	var negated any = -millis
	if -millis >= math.MinInt32 {
		negated = int32(-millis)
	}
	p.Headers = p.Headers.With(headerDelay, negated)
	return p.Append(nil)
}
