package workload

import (
	"math"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

func newDelay(env Env) Workload { return delayOf(env, 50, 5000) }

// backlogBytesASecond, for 7 s on average, are more than a node leaves in memory.
const backlogBytesASecond = 2 << 20

func newBacklog(env Env) Workload {
	w := delayOf(env, 4000, 12000)
	w.padBytes = uint64(backlogBytesASecond / env.Rate)
	return w
}

func delayOf(env Env, leastMillis, mostMillis float64) *traffic {
	return &traffic{
		Env:      env,
		kind:     history.KindDelay,
		exchange: exchange{env.Name, "x-delayed-message", amqp.Table{"x-delayed-type": amqp.ExchangeFanout}},
		queues:   []queue{{name: env.Name}},
		takes:    []taking{{queue: env.Name}},
		vary: func(r *rand.Rand, m *message) {
			m.value.DelayMillis = between(r, leastMillis, mostMillis)
			m.Headers = client.Headers{"x-delay": m.value.DelayMillis}
		},
	}
}

// ttlMillis is for how long the queue keeps messages that do not say how long themselves, or longer.
const ttlMillis = 3000

func newExpire(env Env) Workload {
	w := &traffic{Env: env, kind: history.KindExpire}
	_, dead := w.addDeadLetters(amqp.Table{"x-message-ttl": int64(ttlMillis)})
	w.takes = []taking{{queue: dead}}
	w.vary = func(r *rand.Rand, m *message) {
		m.value.ExpiryMillis = ttlMillis
		if r.IntN(4) > 0 {
			own := between(r, 50, 5000)
			m.value.ExpiryMillis = min(own, ttlMillis)
			m.Expiry = time.Duration(own) * time.Millisecond
		}
	}
	return w
}

// between draws short times as often as long ones: from 50 to 500 as from 500 to 5000.
func between(r *rand.Rand, least, most float64) int64 {
	return int64(least * math.Pow(most/least, r.Float64()))
}
