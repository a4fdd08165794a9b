package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// A job can wait for its time in three places: in the back-off of its own queue, in a delayed
// exchange, or in a delay queue. A delay queue has no workers, and its messages expire into a
// dead-letter exchange. The last two route a message only when it is due, so the views predict its
// destination from the current bindings. Apply uses a journey for batches (see
// arrival.firstLeadingTo), so a change to it needs a feature level.

// Forecast says whether a message is waiting for its time, and where it will go then.
type Forecast struct {
	Waiting  bool // the message is scheduled or retrying, and therefore neither ready nor dead
	Retrying bool // it has failed before

	queues []*queue // sorted by serial
}

// BoundFor reports whether the message will be delivered from the given queue after its wait.
func (f Forecast) BoundFor(name string) bool {
	return slices.ContainsFunc(f.queues, func(q *queue) bool { return q.name == name })
}

// onlyDelays reports whether the queue has a dead-letter exchange and has never had a worker. That
// distinguishes a delay queue from a work queue that has a TTL and has lost its workers. A
// basic.get counts only if the message was acked, because operators also use it to look at
// messages. The policy setting delay-queue overrides the guess.
func (q *queue) onlyDelays() bool {
	polled := q.counters.counts[AckCount]+q.counters.counts[GetNoAckCount] > 0
	return q.mayBeDelayQueue() && (!polled || q.delayQueueSetting() == true)
}

// delayQueueProbes is the number of messages that decide whether a queue is a delay queue. One
// would not be enough, because the destination of a single message may have been deleted.
const delayQueueProbes = 8

// forecaster makes forecasts. The zero value is ready to use. It caches routes, so it must not be
// used again after the state has changed. It cannot use State.router, because views run
// concurrently.
type forecaster struct {
	routes  map[forecastKey][]*queue
	preview *traversal // nil until a message is routed
	steps   int        // work done so far, in the units of route.Matcher
	// isReplicated makes it ignore the node's own counters, so that all replicas agree.
	isReplicated bool
	visits       int // routes and the queues that they have found
}

// hasGivenUp reports whether a forecast for Apply has become too costly.
func (f *forecaster) hasGivenUp() bool { return f.isReplicated && f.visits > forecastVisitsMax }

type forecastKey struct {
	source        uint64
	key, failedIn string
}

// isDelayQueue reports whether the ready messages of a queue only wait for their TTL. It is false
// for an empty queue.
func (f *forecaster) isDelayQueue(s *State, q *queue) (is bool) {
	if !q.onlyDelays() {
		return false
	}
	q.newest().messages.Walk(store.Position{}, delayQueueProbes, func(_ store.Entry, info store.Info) bool {
		is = !info.Delayed && f.of(s, q, &info).Waiting
		return !is
	})
	return is
}

// of returns the forecast for a message of q, which is a queue or the result of vhost.moveSource
// for a delayed exchange.
func (f *forecaster) of(s *State, q *queue, info *store.Info) Forecast {
	x := q.generations[0].exchange
	switch {
	case x == nil && info.Delay.Postponed != 0:
		return Forecast{}
	case x == nil && info.Delayed:
		return Forecast{Waiting: true, Retrying: info.Acquired > 0, queues: []*queue{q}}
	case x == nil && (info.Held || info.ExpiresMillis == 0 || !q.onlyDelays()):
		return Forecast{}
	}
	m := s.store.Unchecked(info.Message)
	found, _ := content.Scan(m.Properties)
	j := journey{state: s, forecaster: f, properties: m.Properties, failedIn: lastFailedIn(found.Headers)}
	forecast := Forecast{Waiting: true, queues: j.destinations(q, m.RoutingKey, found.Copies)}
	forecast.Retrying = j.failedIn != "" && forecast.BoundFor(j.failedIn)
	// A failed message that will not return is a dead letter with a retention time.
	failedForGood := j.failedIn != "" && !forecast.Retrying && flagsOf(info.ID)&fromDeadLetter != 0
	if x == nil && (failedForGood || len(forecast.queues) == 0) {
		return Forecast{}
	}
	return forecast
}

// lastFailedIn returns the queue in which a consumer last failed on a message, according to
// x-death, or "". headers is the encoded table.
func lastFailedIn(headers []byte) string {
	// Decoding is slow for a message that has passed through a long chain of delay queues.
	if !bytes.Contains(headers, []byte(reasonRejected)) && !bytes.Contains(headers, []byte(reasonDeliveryLimit)) {
		return ""
	}
	value, _ := content.Find(headers, headerDeath)
	deaths, _ := value.Decode().(content.Array)
	for _, value := range deaths {
		if death, _ := value.(content.Table); isFailure(textField(death, "reason")) {
			return textField(death, "queue")
		}
	}
	return ""
}

// journey follows one message through exchanges and delay queues.
type journey struct {
	*forecaster
	state      *State
	properties []byte
	failedIn   string

	passed      map[*queue]bool // the delay queues on the way
	readHeaders bool            // the route depends on more than the routing key
}

// destinations returns the queues in which a message that waits in source will stay.
func (j *journey) destinations(source *queue, key []byte, hasCopies bool) (queues []*queue) {
	if source.args.DeadKeySet {
		key, hasCopies = nil, false // the message's own keys are replaced
	}
	if known, ok := j.routes[forecastKey{source.serial, string(key), j.failedIn}]; ok && !hasCopies {
		return known
	}
	keys := []string{string(key)}
	if hasCopies {
		keys = append(keys, parseCC(j.properties).keys...)
	}
	j.passed = map[*queue]bool{}
	if x := source.generations[0].exchange; x != nil {
		queues = j.follow(source.vhost, x, keys, false)
	} else {
		queues = j.expire(source, keys)
	}
	slices.SortFunc(queues, func(a, b *queue) int { return cmp.Compare(a.serial, b.serial) })
	queues = slices.Compact(queues)
	if !hasCopies && !j.readHeaders {
		if j.routes == nil {
			j.routes = map[forecastKey][]*queue{}
		}
		j.routes[forecastKey{source.serial, string(key), j.failedIn}] = queues
	}
	return queues
}

// delayQueuesMax limits the delay queues that a journey passes. Apply drops a message after as
// many.
const delayQueuesMax = automaticDeathsMax

// expire returns the destinations of the message after it expires in q.
func (j *journey) expire(q *queue, keys []string) []*queue {
	x, ok := q.deadExchange()
	if !ok || len(j.passed) >= delayQueuesMax || j.hasGivenUp() {
		return nil
	}
	j.passed[q] = true
	if q.args.DeadKeySet {
		keys = []string{q.args.DeadKey}
	}
	return j.follow(q.vhost, x, keys, q.delayQueueSetting() != true)
}

// follow routes the message from x, where nil is the default exchange, and through any further
// delay queues. Those need a TTL of their own, because dead-lettering removes the message's. A
// message that expires into a dead-letter queue is not bound for it, but has been left unprocessed.
func (j *journey) follow(v *vhost, x *exchange, keys []string, mayBeUnprocessed bool) (queues []*queue) {
	for _, q := range j.route(v, x, keys) {
		if j.passed[q] || mayBeUnprocessed && q.keepsDeadLetters() && q.name != j.failedIn {
			continue
		}
		var onward []*queue
		onlyDelays := q.onlyDelays() || j.isReplicated && q.mayBeDelayQueue()
		if q.args.MessageTTL != noTTL && onlyDelays && q.name != j.failedIn {
			onward = j.expire(q, keys)
		}
		if len(onward) == 0 {
			queues = append(queues, q)
		}
		queues = append(queues, onward...)
	}
	return queues
}

// route returns the queues that the message reaches from x, also through delayed exchanges.
func (j *journey) route(v *vhost, x *exchange, keys []string) []*queue {
	if j.preview == nil {
		j.preview = newPreview()
	}
	j.preview.keys = keys
	queues, _, byKeyAlone := j.preview.traverse(j.state, v, x, j.properties)
	j.steps += j.preview.steps
	j.visits += 1 + len(queues)
	j.readHeaders = j.readHeaders || !byKeyAlone
	return slices.Clone(queues) // follow routes again while it reads the result
}
