package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	keyHeader = "account"
	// keyRun is the number of consecutive messages that have the same key. They arrive almost
	// together, so the key's limit applies even though its average load is low.
	keyRun = 5
	// ruledKey is the key that has a rule of its own.
	ruledKey = "k0"
	// keyedRateMin is the lowest rate for which the keys and rate limits are sized. Fewer keys or a
	// lower limit would leave too little capacity to catch up after a fault.
	keyedRateMin = 20
)

func newOrdered(env Env) Workload {
	return newKeyedWorkload(env, history.KindOrdered, amqp.Table{"x-key-ordered": true})
}

// newConcurrency returns the workload for concurrency limits. The queue's limit is reached in each
// break of the consumers, but leaves enough capacity to catch up after a fault.
func newConcurrency(env Env) Workload {
	limits := &history.Limits{
		Queue: history.Limit{Concurrency: int64(max(4, env.Rate/4))},
		Key:   history.Limit{Concurrency: 2},
		Rules: map[string]history.Limit{ruledKey: {Concurrency: 1}},
	}
	w := newKeyedWorkload(env, history.KindConcurrency, limitArguments(limits))
	w.limits = limits
	return w
}

// newRate returns the workload for rate limits. Its consumers disconnect for their breaks, because
// the checker then knows that the backlog was dispatched after they came back.
func newRate(env Env) Workload {
	limits := &history.Limits{
		Queue: history.Limit{PerSecond: int64(2 * max(keyedRateMin, env.Rate)), Burst: 1},
		Key:   history.Limit{PerSecond: 5, Burst: 2},
		Rules: map[string]history.Limit{ruledKey: {PerSecond: 8, Burst: 1}},
	}
	w := newKeyedWorkload(env, history.KindRate, limitArguments(limits))
	w.limits, w.pace.disconnects, w.connLifetime = limits, true, 0
	return w
}

// newKeyedWorkload returns a workload whose queue has keys and the given arguments. Each key gets
// about two messages per second. Consumers requeue some messages, which then wait for a retry
// delay, and lose their connections while they hold others.
func newKeyedWorkload(env Env, kind history.Kind, args amqp.Table) *messageWorkload {
	args["x-key-from"] = "header:" + keyHeader
	args["x-delayed-retry-type"], args["x-delayed-retry-min"], args["x-delayed-retry-max"] = "failed", int64(50), int64(200)
	args["x-delivery-limit"] = int64(-1) // The checkers rely on messages leaving only through acks.
	w := &messageWorkload{Env: env, kind: kind, queues: []queue{{env.Name, args}}, fenced: true, connLifetime: 4 * time.Second, pace: &workPace{began: time.Now()}}
	w.subscriptions = []subscription{{env.Name, w.requeueSome}}
	keys := uint64((max(keyedRateMin, env.Rate) + 1) / 2)
	w.customize = func(r *rand.Rand, m *message) {
		m.Priority = uint8(r.IntN(priorityLevels))
		m.value.Priority, m.value.Key = m.Priority, fmt.Sprint("k", m.value.ID/keyRun%keys)
		m.Headers = client.Headers{keyHeader: m.value.Key}
	}
	return w
}

// limitArguments returns the queue arguments that set the limits.
func limitArguments(limits *history.Limits) amqp.Table {
	args, rules := amqp.Table{}, amqp.Table{}
	addLimit(args, "x-", limits.Queue)
	addLimit(args, "x-key-", limits.Key)
	for key, limit := range limits.Rules {
		rule := amqp.Table{}
		addLimit(rule, "", limit)
		rules[key] = rule
	}
	args["x-key-rules"] = rules
	return args
}

func addLimit(to amqp.Table, prefix string, limit history.Limit) {
	if limit.Concurrency > 0 {
		to[prefix+"concurrency"] = limit.Concurrency
	}
	if limit.PerSecond > 0 {
		to[prefix+"rate"], to[prefix+"burst"] = fmt.Sprint(limit.PerSecond, "/1s"), limit.Burst
	}
}
