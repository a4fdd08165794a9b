package fsm

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// An exchange of type x-delayed-message stores each message that has an x-delay header. The
// messages wait in a generation, the same kind of message list that a queue uses. When a message is
// due, the exchange routes it with the bindings that exist at that time. In all other respects the
// exchange behaves like the type in its x-delayed-type argument.

// DelayedExchangeType is the type name of delayed exchanges.
const DelayedExchangeType = "x-delayed-message"

const (
	argDelayedType = "x-delayed-type"
	headerDelay    = "x-delay"
)

// delayMillisMax returns the longest delay. That is ten years, like the longest TTL, or 49.7 days
// below feature level 4.
func delayMillisMax(level uint32) int64 {
	if level < feature.Level4 {
		return math.MaxUint32
	}
	return arguments.ExpiryMillisMax
}

// delayedKind returns the routing type of a delayed exchange, from its x-delayed-type argument.
func delayedKind(arguments content.Table, level uint32) (route.Kind, *refusal) {
	v, _ := arguments.Get(argDelayedType)
	name, isText := v.(string)
	if !isText {
		return 0, refuse(PreconditionFailed, "Invalid argument, 'x-delayed-type' must be an existing exchange type")
	}
	kind, ok := exchangeKindAt(name, level)
	if !ok {
		return 0, refuse(PreconditionFailed, "unknown exchange type '%s'", name)
	}
	return kind, nil
}

// delayPlan lists the delayed exchanges in which a message waits before it is routed further, and
// how long it waits.
type delayPlan struct {
	exchanges []*exchange
	millis    int64
	invalid   string // error text if a delayed exchange found x-delay invalid, or routeTooCostly
	tooCostly bool   // routing has given up
}

// delayOf returns the delay in a message's x-delay header in whole milliseconds, or 0 for no delay.
// A non-empty fault is the reason to reject a publish. A dead letter cannot be rejected, so it
// waits for millis anyway.
func delayOf(headers content.Table, level uint32) (millis int64, fault string) {
	v, _ := headers.Get(headerDelay)
	if level < feature.Level4 {
		return integerDelay(v, delayMillisMax(level)), ""
	}
	if v == nil || v == "" { // how clients send an unset variable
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

// nextDelay returns a delay that starts now. Delays take their IDs from the same counter as
// deliveries.
func (s *State) nextDelay(spanMillis int64) store.Delay {
	// 0 would mean no delay.
	return store.Delay{DueMillis: max(kernel.AddMillis(s.env.NowMillis, spanMillis), 1), Delivery: s.nextDelivery()}
}

// planDelayedRelease routes a message whose delay has ended. It negates the x-delay header, so that
// no other exchange delays the message again and consumers can see that it was delayed.
func (s *State) planDelayedRelease(x *exchange, info *store.Info, cause arrivalCause) arrival {
	m := s.content(*info)
	s.chargeContent(&m)
	m.Properties = withoutDelay(m.Properties, s.env.Level)
	found, _ := content.Scan(m.Properties) // validated when it was published
	var keys []string
	if found.Copies {
		keys = parseCC(m.Properties).keys
	}
	var delay delayPlan
	queues := s.routeFrom(x.vhost, x, m.RoutingKey, keys, m.Properties, &delay)
	s.env.Charge(s.lastRouteCost() + s.streamCopyCost(queues, &m))
	opts := enqueueOptions{priority: info.Priority, ttlMillis: ttlOf(&found), flags: flagsOf(info.ID), source: info.Message}
	due := arrival{cause: cause, vhost: x.vhost, content: m, enqueueOptions: opts, queues: queues}
	due.delay.invalid, due.delay.tooCostly = delay.invalid, delay.tooCostly
	if cause == causeTimer {
		due.keepDueTime(&s.env, &found)
	} else if s.env.Level >= feature.MovesKeepDueTimes {
		due.content.Properties, _ = s.asDueNow(x.vhost, queues, m.Properties)
	}
	return due
}

// releaseDelayed takes a due message out of its delayed exchange and routes it. It changes nothing
// and returns false if the message has to wait.
func (s *State) releaseDelayed(gen *generation, e store.Entry, info *store.Info, overtakes bool) bool {
	x, sent := gen.exchange, departure{reason: removedForwarded}
	due := s.planDelayedRelease(x, info, causeTimer)
	due.overtakes = overtakes
	switch {
	case due.delay.tooCostly:
		sent, _ = s.sendDeadLetter(x.asSource(), e, info, deathCause{reasonRejected, routeTooCostly}, false)
	case len(due.queues) == 0:
		s.countUnroutableDelayed(x.vhost)
		s.reportUnroutableLater(x, &due.content)
		sent.reason = dropDelayedUnroutable
		if s.doubtsDrops() {
			s.setAside(x.asSource(), info, reasonRejected, sent.reason)
		}
	case s.admit(&due):
		due.sourceEntry = e
		linkRouted(s, &due, e)
		s.enqueue(&due)
	case due.verdict == verdictTooLarge: // It goes to DeadQueue, which always takes it.
		sent, _ = s.sendDeadLetter(x.asSource(), e, info, deathCause{reasonRejected, tooManyStreamCopies}, false)
	default:
		return false
	}
	s.remove(gen, e, sent)
	return true
}

func withoutDelay(properties []byte, level uint32) []byte {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return properties // routing sees no headers in this case either
	}
	millis, _ := delayOf(p.Headers, level)
	var negated any = -millis
	if -millis >= math.MinInt32 {
		negated = int32(-millis)
	}
	p.Headers = p.Headers.With(headerDelay, negated)
	return p.Append(nil)
}

// DelayedPrefix, followed by the name of a delayed exchange, addresses the messages in that
// exchange as if they were in a queue, for browsing and moving them. No real queue has such a name,
// and clients cannot consume from it.
const DelayedPrefix = "amq.delayed:"

// moveSource returns the queue with the given name, or nil. For a name with DelayedPrefix, it
// returns a temporary queue that wraps the delayed exchange.
func (v *vhost) moveSource(name string) *queue {
	exchange, delayed := strings.CutPrefix(name, DelayedPrefix)
	if !delayed {
		return v.queues[name]
	}
	x := v.exchanges[exchange]
	if x == nil || x.delayed == nil || len(name) > command.ShortStringBytesMax {
		return nil
	}
	return x.asSource()
}

// asSource returns a temporary queue that wraps a delayed exchange.
func (x *exchange) asSource() *queue {
	return &queue{serial: x.serial, vhost: x.vhost, name: DelayedPrefix + x.name, generations: []*generation{x.delayed}}
}

// checkBrowseAccess checks the permission to see the messages of a queue or a delayed exchange.
// Read access to the exchange is enough, because it also allows binding a queue to receive them.
func (p *principal) checkBrowseAccess(name string) *refusal {
	if exchange, delayed := strings.CutPrefix(name, DelayedPrefix); delayed {
		return p.CheckExchangeAccess(read, exchange)
	}
	return p.CheckQueueAccess(read, name)
}

// accessMoveSource looks up a queue or a delayed exchange and checks that the session may remove
// messages from it. An exchange also requires configure access, which would allow deleting it with
// all its messages.
func (p *principal) accessMoveSource(name string) (*queue, *refusal) {
	exchange, delayed := strings.CutPrefix(name, DelayedPrefix)
	if !delayed {
		return p.accessQueue(read, name)
	}
	if r := cmp.Or(p.CheckExchangeAccess(read, exchange), p.CheckExchangeAccess(configure, exchange)); r != nil {
		return nil, r
	}
	if q := p.vhost.moveSource(name); q != nil {
		return q, nil
	}
	return nil, noExchange(exchange, p.vhost)
}

// Source looks up a queue, or a delayed exchange by its name with DelayedPrefix, for WalkMessages.
func (s *State) Source(vhost, name string) (found ObjectName, ok bool) {
	found = ObjectName{VHost: vhost, Name: name}
	if q := s.findSource(found); q != nil {
		found.Serial, ok = q.serial, true
	}
	return found, ok
}
