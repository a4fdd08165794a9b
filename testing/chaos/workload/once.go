package workload

import (
	"context"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// newOnce returns the workload for exactly-once publishing. It cuts its own connections, so that
// many publishes are indeterminate and retried even without faults.
func newOnce(env Env) Workload {
	return &messageWorkload{
		Env:           env,
		kind:          history.KindOnce,
		queues:        []queue{{name: env.Name}},
		subscriptions: []subscription{{queue: env.Name}},
		connLifetime:  2 * time.Second,
		sequenced:     true,
		// The broker remembers the sequence numbers of earlier runs, so each run needs a new epoch.
		epoch: time.Now().UnixMilli(),
	}
}

// newIdempotent returns the workload for idempotency keys. In addition to the retries of newOnce,
// some confirmed publishes are repeated, usually through another node.
func newIdempotent(env Env) Workload {
	return &messageWorkload{
		Env:           env,
		kind:          history.KindOnce,
		queues:        []queue{{name: env.Name}},
		subscriptions: []subscription{{queue: env.Name}},
		connLifetime:  2 * time.Second,
		repeats:       make(chan message, window),
		customize: func(_ *rand.Rand, m *message) {
			m.Headers = client.Headers{"x-job-idempotency-key": m.ID}
		},
	}
}

// Recognises reports whether every node deduplicates publishes by sequence number, which the
// workload "once" needs. TriageMQ does so from feature level 2.
func Recognises(ctx context.Context, nodes []Node) (bool, error) {
	return allAnnounce(ctx, nodes, "triagemq.producer_sequences")
}

// allAnnounce reports whether every node announces a capability.
func allAnnounce(ctx context.Context, nodes []Node, capability string) (bool, error) {
	for _, n := range nodes {
		conn, err := dialer{node: n, role: "first visitor"}.connect(ctx)
		if err != nil {
			return false, err
		}
		capabilities, _ := conn.Properties["capabilities"].(amqp.Table)
		supported, _ := capabilities[capability].(bool)
		conn.close()
		if !supported {
			return false, nil
		}
	}
	return true, nil
}
