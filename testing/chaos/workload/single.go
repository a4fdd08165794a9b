package workload

import (
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// fencingToken is the name of the consumer argument that requests fencing tokens, and of the header
// that carries them (see docs/reference/amqp.md).
const fencingToken = "x-fencing-token"

// newSingle returns the single-active-consumer workload. It cuts its own connections, so that the
// active consumer changes often even without faults.
func newSingle(env Env) Workload {
	return &messageWorkload{
		Env:           env,
		kind:          history.KindSingle,
		queues:        []queue{{env.Name, amqp.Table{"x-single-active-consumer": true}}},
		subscriptions: []subscription{{queue: env.Name}},
		connLifetime:  time.Second,
		fenced:        true,
	}
}
