package workload

import (
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// priorityLevels is the number of priorities in use. Most applications use 0 to 9.
const priorityLevels = 10

func newQueue(env Env) Workload { return newQueueWorkload(env, "") }

func newFanout(env Env) Workload {
	w := newQueueWorkload(env, ".a", ".b", ".c")
	w.exchange = exchange{name: env.Name, kind: amqp.ExchangeFanout}
	return w
}

func newChurn(env Env) Workload {
	w := newQueueWorkload(env, "")
	w.connLifetime = 700 * time.Millisecond
	return w
}

func newQueueWorkload(env Env, suffixes ...string) *messageWorkload {
	w := &messageWorkload{Env: env, kind: history.KindQueue, slowJobs: 4}
	w.customize = func(r *rand.Rand, m *message) {
		m.Priority = uint8(r.IntN(priorityLevels))
		m.value.Priority = m.Priority
	}
	for _, suffix := range suffixes {
		name := env.Name + suffix
		w.queues = append(w.queues, queue{name: name})
		w.subscriptions = append(w.subscriptions, subscription{name, w.requeueSome})
	}
	return w
}

// requeueSome requeues 5% of the messages on their first delivery.
func (w *messageWorkload) requeueSome(id uint64, d *amqp.Delivery) string {
	if !d.Redelivered && w.randomFor(id) < 0.05 {
		return "nack"
	}
	return "ack"
}
