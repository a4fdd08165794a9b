package workload

import (
	"context"
	"slices"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// disasterWorkload runs while the standby site is promoted. Each of its clients stays with one
// node, so that the history shows which cluster it has used.
type disasterWorkload struct {
	*messageWorkload
	// promoted consumes the first queue, and only in the standby site. It therefore receives every
	// message that the promoted cluster has.
	promoted *messageWorkload
	schedule *scheduleWorkload // its runs stay in a queue of their own
}

func newDisaster(env Env) Workload {
	queues := []queue{{name: env.Name + ".kept"}, {name: env.Name + ".live"}}
	w := &disasterWorkload{messageWorkload: &messageWorkload{
		Env: env, kind: history.KindDisaster, queues: queues,
		exchange:      exchange{name: env.Name, kind: amqp.ExchangeFanout},
		subscriptions: []subscription{{queue: queues[1].name}}, fenced: true,
	}}
	w.Forgetful = true // The Go client would carry its unconfirmed publishes to the other cluster.

	w.promoted = &messageWorkload{
		Env: env, queues: queues, subscriptions: []subscription{{queue: queues[0].name}}, fenced: true,
	}
	w.promoted.Nodes = slices.DeleteFunc(slices.Clone(env.Nodes), func(n Node) bool { return !n.Standby })

	w.schedule = &scheduleWorkload{
		messageWorkload: &messageWorkload{Env: env, queues: []queue{{name: env.Name + ".runs"}}},
		periodsMillis:   map[string]int64{env.Name: 1000},
		latest:          map[string]history.ScheduleStatus{},
	}
	return w
}

// Prepare implements Workload.
func (w *disasterWorkload) Prepare(ctx context.Context) error {
	if err := w.messageWorkload.Prepare(ctx); err != nil {
		return err
	}
	return w.schedule.Prepare(ctx)
}

// Consume implements Workload. It also records the status of the schedule on every node.
func (w *disasterWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for _, n := range w.Nodes {
		all.Go(func() { w.schedule.watch(ctx, n) })
	}
	all.Go(func() { w.promoted.Consume(ctx) })
	w.messageWorkload.Consume(ctx)
	all.Wait()
}

// Drain implements Workload. It does not wait for the messages that only the old site has.
func (w *disasterWorkload) Drain(ctx context.Context) error { return w.promoted.Drain(ctx) }
