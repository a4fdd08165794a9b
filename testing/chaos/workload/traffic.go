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

// traffic is a workload of messages: a publisher on every node and one that roams, a consumer of every queue on every node. Its fields are what tells one kind from another.
type traffic struct {
	Env
	kind     history.Kind
	queues   []queue  // in the order in which messages come to them. Without an exchange they are published to the first
	exchange exchange // leads to all of them
	takes    []taking
	life     time.Duration              // of connections, see seat
	vary     func(*rand.Rand, *message) // makes a plain message one of this kind; nil: it is one
	padBytes uint64                     // by which all bodies are longer
	fenced   bool                       // deliveries have fencing tokens
	numbered bool                       // publishes have their producers' numbers, and are repeated until their outcome is known
	epoch    int64                      // of those numbers

	ids      atomic.Uint64
	underway underway
}

type queue struct {
	name string
	args amqp.Table
}

type exchange struct {
	name, kind string // "": none
	args       amqp.Table
}

// Describe implements Workload.
func (w *traffic) Describe() history.Workload {
	return history.Workload{Name: w.Name, Kind: w.kind, Queues: w.Queues()}
}

// Queues implements Workload.
func (w *traffic) Queues() (names []string) {
	for _, q := range w.queues {
		names = append(names, q.name)
	}
	return names
}

// Prepare implements Workload. What an earlier run has left goes: its messages would be taken for phantoms.
func (w *traffic) Prepare(ctx context.Context) error {
	return w.insist(ctx, func(ch *amqp.Channel) error {
		if w.exchange.name != "" {
			if err := ch.ExchangeDelete(w.exchange.name, false, false); err != nil {
				return err
			}
			if err := ch.ExchangeDeclare(w.exchange.name, w.exchange.kind, true, false, false, false, w.exchange.args); err != nil {
				return err
			}
		}
		for _, q := range w.queues {
			if err := w.renew(ch, q); err != nil {
				return err
			}
		}
		return nil
	})
}

func (w *traffic) renew(ch *amqp.Channel, q queue) error {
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

// insist has one node after the other carry something out, until one does or ctx ends.
func (e *Env) insist(ctx context.Context, do func(*amqp.Channel) error) error {
	last := context.Cause(ctx)
	for i := 0; ctx.Err() == nil; i++ {
		n := e.Nodes[i%len(e.Nodes)]
		last = fmt.Errorf("%s does not answer", n.Name)
		seat{node: n, role: e.Name}.visit(ctx, func(conn *connection) {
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
	return fmt.Errorf("workload %s cannot begin: %w: %v", e.Name, context.Cause(ctx), last)
}

// Publish implements Workload.
func (w *traffic) Publish(ctx context.Context) {
	var all sync.WaitGroup
	for i, n := range w.Nodes {
		all.Go(func() { newPublisher(w, n, i+1).run(ctx) })
	}
	if !w.Forgetful {
		all.Go(func() { newRoamer(w, len(w.Nodes)+1).run(ctx) })
	}
	all.Wait()
}

// newPace gives a publisher its share of the rate.
func (w *traffic) newPace() pace { return newPace(w.Rate, len(w.Nodes)+1) }

// random is a publisher's own chance.
func (w *traffic) random(producer int) *rand.Rand {
	return rand.New(rand.NewPCG(w.Seed, uint64(producer)))
}

// compose makes a producer's next message.
func (w *traffic) compose(producer int, r *rand.Rand) message {
	id := w.ids.Add(1)
	w.underway.add(id)
	m := message{
		Message: client.Message{Exchange: w.exchange.name, ID: strconv.FormatUint(id, 10), Body: body(id, w.padBytes)},
		value:   history.Value{ID: id, Producer: producer},
	}
	if w.exchange.name == "" {
		m.Key = w.queues[0].name
	}
	if w.vary != nil {
		w.vary(r, &m)
	}
	return m
}

// Consume implements Workload.
func (w *traffic) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for _, n := range w.Nodes {
		for _, t := range w.takes {
			all.Go(func() { newConsumer(w, n, t).run(ctx) })
		}
	}
	all.Wait()
}

// saw records a delivery and returns the id of the message.
func (w *traffic) saw(p *history.Process, queue string, d *amqp.Delivery) uint64 {
	id := identify(d, w.padBytes)
	token, _ := d.Headers[fencingToken].(int64)
	p.Saw("deliver", history.Value{ID: id, Queue: queue, Redelivered: d.Redelivered, Reason: reasonOf(d), Token: token})
	w.underway.arrived(id)
	return id
}

// chance is between 0 and 1 and the same whenever a message comes again, to whomever.
func (w *traffic) chance(id uint64) float64 { return rand.New(rand.NewPCG(w.Seed, id)).Float64() }
