package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// messageWorkload publishes and consumes messages. Each node has one publisher, and one consumer
// per subscription. An additional sdkPublisher uses any node. The fields configure the different
// kinds of workloads.
type messageWorkload struct {
	Env
	kind history.Kind
	// queues lists the queues in the order in which messages pass through them. Without an
	// exchange, messages are published to the first.
	queues        []queue
	exchange      exchange // bound to all queues
	subscriptions []subscription
	connLifetime  time.Duration              // average time until a connection is cut; 0 for never
	customize     func(*rand.Rand, *message) // adapts each new message to this kind; may be nil
	padBytes      uint64                     // added to the length of every body
	fenced        bool                       // consumers request fencing tokens
	// sequenced is set if publishes carry sequence numbers and are retried until their outcome is
	// known.
	sequenced bool
	epoch     int64 // producer epoch of the sequence numbers
	// repeats holds confirmed messages that any publisher sends again. It is nil unless publishes
	// have idempotency keys, in which case they are also retried until their outcome is known.
	repeats chan message

	pace   *workPace       // nil if consumers settle each delivery at once
	limits *history.Limits // of the first queue; may be nil
	// slowJobs is the number of deliveries that each consumer keeps unsettled for a moment, so that
	// a node has unacked messages whenever it fails. The loss of a message cannot be detected after
	// its settlement has been sent.
	slowJobs int
	// identifyRun sets the ID, key and due time of a delivery that a schedule published. In other
	// workloads, it sets the ID of a feed's job or the outcome of a completion job. It may be nil.
	identifyRun func(*amqp.Delivery, *history.Value)
	// describeReport adds a report to the value of a settlement. It is nil if consumers send none.
	describeReport func(action string, d *amqp.Delivery, v *history.Value)

	ids         atomic.Uint64
	undelivered idSet
	// awaitsSettlement is set if a delivery does not remove a job from undelivered, because the job
	// can still wait for a retry, where Drain does not see it. The workload removes it itself.
	awaitsSettlement bool
}

type queue struct {
	name string
	args amqp.Table
}

type exchange struct {
	name, kind string // name is empty for the default exchange
	args       amqp.Table
}

// Describe implements Workload.
func (w *messageWorkload) Describe() history.Workload {
	return history.Workload{Name: w.Name, Kind: w.kind, Queues: w.Queues(), Limits: w.limits}
}

// Queues implements Workload.
func (w *messageWorkload) Queues() (names []string) {
	for _, q := range w.queues {
		names = append(names, q.name)
	}
	return names
}

// Prepare implements Workload. It first deletes the exchange and queues of any earlier run, whose
// messages would be reported as delivered but never published.
func (w *messageWorkload) Prepare(ctx context.Context) error {
	return w.retryOnAnyNode(ctx, func(ch *amqp.Channel) error {
		if w.exchange.name != "" {
			if err := ch.ExchangeDelete(w.exchange.name, false, false); err != nil {
				return err
			}
			if err := ch.ExchangeDeclare(w.exchange.name, w.exchange.kind, true, false, false, false, w.exchange.args); err != nil {
				return err
			}
		}
		for _, q := range w.queues {
			if err := w.redeclare(ch, q); err != nil {
				return err
			}
		}
		return nil
	})
}

func (w *messageWorkload) redeclare(ch *amqp.Channel, q queue) error {
	if _, err := ch.QueueDelete(q.name, false, false, false); err != nil {
		return err
	}
	if _, err := ch.QueueDeclare(q.name, true, false, false, false, q.args); err != nil {
		return err
	}
	if w.exchange.name == "" {
		return nil
	}
	return ch.QueueBind(q.name, "", w.exchange.name, false, nil)
}

// retryOnAnyNode calls do on each node in turn, until it succeeds or ctx ends.
func (e *Env) retryOnAnyNode(ctx context.Context, do func(*amqp.Channel) error) error {
	last := context.Cause(ctx)
	for i := 0; ctx.Err() == nil; i++ {
		n := e.Nodes[i%len(e.Nodes)]
		last = fmt.Errorf("%s does not respond", n.Name)
		dialer{node: n, role: e.Name}.withConnection(ctx, func(conn *connection) {
			ch, err := conn.Channel()
			if err == nil {
				err = do(ch)
			}
			last = err
		})
		if last == nil {
			return nil
		}
	}
	return fmt.Errorf("workload %s cannot start: %w: %v", e.Name, context.Cause(ctx), last)
}

// Publish implements Workload.
func (w *messageWorkload) Publish(ctx context.Context) {
	var all sync.WaitGroup
	for i, n := range w.Nodes {
		all.Go(func() { newPublisher(w, n, i+1).run(ctx) })
	}
	if !w.Forgetful {
		all.Go(func() { newSDKPublisher(w, len(w.Nodes)+1).run(ctx) })
	}
	all.Wait()
	w.pace.end()
}

// newPacer returns a pacer for one publisher's share of the rate.
func (w *messageWorkload) newPacer() pacer { return newPacer(w.Rate, len(Active(w.Nodes))+1) }

// random returns the seeded random source of a publisher.
func (w *messageWorkload) random(producer int) *rand.Rand {
	return rand.New(rand.NewPCG(w.Seed, uint64(producer)))
}

// compose returns a producer's next message.
func (w *messageWorkload) compose(producer int, r *rand.Rand) message {
	id := w.ids.Add(1)
	w.undelivered.add(id)
	m := message{
		Message: client.Message{Exchange: w.exchange.name, ID: strconv.FormatUint(id, 10), Body: body(id, w.padBytes)},
		value:   history.Value{ID: id, Producer: producer},
	}
	if w.exchange.name == "" {
		m.Key = w.queues[0].name
	}
	if w.customize != nil {
		w.customize(r, &m)
	}
	return m
}

// Consume implements Workload.
func (w *messageWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for _, n := range w.Nodes {
		for _, t := range w.subscriptions {
			all.Go(func() { newConsumer(w, n, t).run(ctx) })
		}
	}
	all.Wait()
}

// recordDelivery records a delivery and returns its message ID.
func (w *messageWorkload) recordDelivery(p *history.Process, queue string, d *amqp.Delivery) uint64 {
	v := history.Value{ID: identify(d, w.padBytes), Queue: queue, Redelivered: d.Redelivered, Reason: deadLetterReason(d), Token: tokenOf(d)}
	if w.identifyRun != nil {
		w.identifyRun(d, &v)
	}
	p.Saw("deliver", v)
	if !w.awaitsSettlement {
		w.undelivered.remove(v.ID)
	}
	return v.ID
}

// randomFor returns a pseudo-random number in [0, 1) that depends only on the seed and the message
// ID. All consumers therefore get the same number for a message.
func (w *messageWorkload) randomFor(id uint64) float64 {
	return rand.New(rand.NewPCG(w.Seed, id)).Float64()
}
