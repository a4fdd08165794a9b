package sim

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// workload describes one kind of workload of package history: where its messages are published, and
// how its consumers settle them.
type workload struct {
	info      history.Workload
	topology  []command.Command // declarations; withRef adds the channel
	exchange  string            // empty to publish directly to the first queue
	consumers []consumer
	// setDeadline picks a random delay or TTL for a message. If it is nil, messages have neither.
	setDeadline func(rng *rand.Rand, v *history.Value) content.Properties
	lastID      atomic.Uint64
}

// consumer describes a consumer of one queue. settle chooses how to settle a delivery, and returns
// the name of that operation in the history and its command.
type consumer struct {
	queue  string
	settle func(w *workload, rng *rand.Rand, delivery *effect, ref command.Ref) (f string, c command.Command)
}

// workloads returns one workload of each simulated kind.
func workloads() []*workload {
	dead := content.Table{{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "dead.letters"}, {Name: "x-delivery-limit", Value: int64(3)}}
	return []*workload{
		{
			info:     history.Workload{Name: "all", Kind: history.KindQueue, Queues: []string{"all.a", "all.b"}},
			exchange: "all",
			topology: []command.Command{
				&command.DeclareExchange{Name: "all", Type: "fanout", Durable: true}, declareQueue("all.a", nil), declareQueue("all.b", nil),
				&command.Bind{Source: "all", Destination: "all.a"}, &command.Bind{Source: "all", Destination: "all.b"},
			},
			consumers: []consumer{{"all.a", ackMostly}, {"all.a", ackMostly}, {"all.b", ackMostly}},
		},
		{
			info:      history.Workload{Name: "dead", Kind: history.KindDead, Queues: []string{"dead.work", "dead.letters"}},
			topology:  []command.Command{declareQueue("dead.work", dead), declareQueue("dead.letters", nil)},
			consumers: []consumer{{"dead.work", failOften}, {"dead.work", failOften}, {"dead.letters", ackAlways}},
		},
		{
			info:      history.Workload{Name: "move", Kind: history.KindMove, Queues: []string{"move.from", "move.to"}},
			topology:  []command.Command{declareQueue("move.from", nil), declareQueue("move.to", nil)},
			consumers: []consumer{{"move.from", moveInTx}, {"move.from", moveInTx}, {"move.to", ackAlways}},
		},
		{
			info:     history.Workload{Name: "delay", Kind: history.KindDelay, Queues: []string{"delay"}},
			exchange: "delay",
			topology: []command.Command{
				&command.DeclareExchange{Name: "delay", Type: "x-delayed-message", Durable: true, Arguments: content.Table{{Name: "x-delayed-type", Value: "fanout"}}.Append(nil)},
				declareQueue("delay", nil), &command.Bind{Source: "delay", Destination: "delay"},
			},
			consumers:   []consumer{{"delay", ackAlways}},
			setDeadline: randomDelay,
		},
		{
			info: history.Workload{Name: "expire", Kind: history.KindExpire, Queues: []string{"expire", "expire.letters"}},
			topology: []command.Command{
				declareQueue("expire", content.Table{{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "expire.letters"}}), declareQueue("expire.letters", nil),
			},
			consumers:   []consumer{{"expire.letters", ackAlways}},
			setDeadline: randomExpiry,
		},
	}
}

// timeMaxMillis is the longest delay or TTL. It is long enough to span two failovers.
const timeMaxMillis = 10_000

func randomDelay(rng *rand.Rand, v *history.Value) content.Properties {
	v.DelayMillis = 1 + rng.Int64N(timeMaxMillis)
	return content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: "x-delay", Value: v.DelayMillis}}}
}

func randomExpiry(rng *rand.Rand, v *history.Value) content.Properties {
	v.ExpiryMillis = 1 + rng.Int64N(timeMaxMillis)
	return content.Properties{Has: content.HasExpiration, Expiration: strconv.FormatInt(v.ExpiryMillis, 10)}
}

func declareQueue(name string, arguments content.Table) command.Command {
	d := &command.DeclareQueue{Name: name, Durable: true}
	if arguments != nil {
		d.Arguments = arguments.Append(nil)
	}
	return d
}

// withRef returns a copy of a topology command for the given channel, and its kind.
func withRef(c command.Command, ref command.Ref) (command.Command, command.Kind) {
	switch c := c.(type) {
	case *command.DeclareExchange:
		d := *c
		d.Ref = ref
		return &d, command.KindDeclareExchange
	case *command.DeclareQueue:
		d := *c
		d.Ref = ref
		return &d, command.KindDeclareQueue
	case *command.Bind:
		d := *c
		d.Ref = ref
		return &d, command.KindBind
	}
	panic("sim: not a topology command")
}

func ackAlways(_ *workload, _ *rand.Rand, delivery *effect, ref command.Ref) (string, command.Command) {
	return "ack", &command.Ack{Ref: ref, Tag: delivery.tag}
}

func ackMostly(w *workload, rng *rand.Rand, delivery *effect, ref command.Ref) (string, command.Command) {
	if rng.IntN(8) == 0 {
		return "nack", &command.Nack{Ref: ref, Tag: delivery.tag, Requeue: true}
	}
	return ackAlways(w, rng, delivery, ref)
}

func failOften(w *workload, rng *rand.Rand, delivery *effect, ref command.Ref) (string, command.Command) {
	if rng.IntN(5) == 0 {
		return "reject", &command.Nack{Ref: ref, Tag: delivery.tag, Reject: true}
	}
	if rng.IntN(3) == 0 {
		return "nack", &command.Nack{Ref: ref, Tag: delivery.tag, Requeue: true}
	}
	return ackAlways(w, rng, delivery, ref)
}

// moveInTx acknowledges a message and publishes it to the last queue, in one transaction.
func moveInTx(w *workload, _ *rand.Rand, delivery *effect, ref command.Ref) (string, command.Command) {
	p := command.Publish{Ref: ref, RoutingKey: []byte(w.info.Queues[1]), Properties: []byte{0, 0}, Body: binary.BigEndian.AppendUint64(nil, delivery.id)}
	return "move", &command.Tx{Ref: ref, Commands: p.Append((&command.Ack{Ref: ref, Tag: delivery.tag}).Append(nil))}
}

// client is one publisher or consumer goroutine of a workload.
type client struct {
	*workload
	world    *World
	rng      *rand.Rand
	process  *history.Process // records operations
	receiver *history.Process // records deliveries, across reconnects
}

func (w *World) client(wl *workload) *client {
	process := func() *history.Process { return w.recorder.Process(wl.info.Name, "") }
	return &client{workload: wl, world: w, rng: rand.New(rand.NewPCG(w.options.Seed, w.rng.Uint64())), process: process(), receiver: process()}
}

// connect connects to any node that accepts clients. It returns nil if ctx ends first.
func (c *client) connect(ctx context.Context) *clientConn {
	for pause(ctx, 50*time.Millisecond+time.Duration(c.rng.Int64N(int64(400*time.Millisecond)))) {
		p := c.world.anyProcess(c.rng)
		if p == nil {
			continue
		}
		if conn, err := p.connect(ctx); err == nil {
			c.process.On(p.machine.name)
			c.receiver.On(p.machine.name)
			return conn
		}
	}
	return nil
}

// prepare declares the topology, and retries until it succeeds or ctx ends.
func (c *client) prepare(ctx context.Context) {
	for {
		conn := c.connect(ctx)
		if conn == nil {
			return
		}
		all := true
		for _, encoded := range c.topology {
			encoded, kind := withRef(encoded, conn.ref)
			all = all && conn.call(kind, encoded) == nil
		}
		conn.close()
		if all {
			return
		}
	}
}

// publishAll publishes until ctx ends, and waits for the outcome of the last publish.
func (c *client) publishAll(ctx context.Context, producer int) {
	for ctx.Err() == nil {
		conn := c.connect(ctx)
		if conn == nil {
			return
		}
		for pause(ctx, c.gap()) && conn.session.AwaitPublish(ctx) == nil {
			if !c.publishOne(conn, producer) {
				break
			}
		}
		conn.close()
	}
}

// gap returns a random time until the next message, so that messages come in bursts.
func (c *client) gap() time.Duration {
	if c.rng.IntN(4) > 0 {
		return time.Duration(c.rng.Int64N(int64(20 * time.Millisecond)))
	}
	return time.Duration(c.rng.Int64N(int64(c.world.options.Gap)))
}

func (c *client) publishOne(conn *clientConn, producer int) (connOpen bool) {
	id := c.lastID.Add(1)
	body := binary.BigEndian.AppendUint64(make([]byte, 0, 8+bodyMax), id)
	v, properties := history.Value{ID: id, Producer: producer}, content.Properties{}
	if c.setDeadline != nil {
		properties = c.setDeadline(c.rng, &v)
	}
	p := command.Publish{Exchange: []byte(c.exchange), RoutingKey: []byte(c.info.Queues[0]), Properties: properties.Append(nil), Body: body[:8+c.rng.IntN(bodyMax)]}
	c.process.Invoke("publish", v)
	confirmed := c.world.beginPublish(conn.process.machine)
	switch refused, err := conn.publish(&p); {
	case err != nil:
		c.process.End(history.Info, err)
		return false
	case refused:
		c.process.End(history.Fail, nil)
	default:
		c.process.End(history.OK, nil)
		confirmed()
	}
	return true
}

const (
	bodyMax  = 2 << 10
	prefetch = 5
	thinkMax = 500 * time.Millisecond
)

// consumeAll consumes messages until ctx ends.
func (c *client) consumeAll(ctx context.Context, from *consumer) {
	for ctx.Err() == nil {
		conn := c.connect(ctx)
		if conn == nil {
			return
		}
		for err := c.consume(conn, from.queue); err == nil && ctx.Err() == nil; {
			err = c.consumeOne(ctx, conn, from)
		}
		conn.close()
	}
}

func (c *client) consume(conn *clientConn, queue string) error {
	c.receiver.Saw("consume", history.Value{Queue: queue})
	if err := conn.call(command.KindSetQos, &command.SetQos{Ref: conn.ref, Count: prefetch}); err != nil {
		return err
	}
	return conn.call(command.KindConsume, &command.Consume{Ref: conn.ref, Queue: queue, Tag: "c", GrantMessages: 1 << 30, GrantBytes: 1 << 30})
}

// consumeOne waits for the next delivery and settles it. After an error, the connection must be
// closed.
func (c *client) consumeOne(ctx context.Context, conn *clientConn, from *consumer) error {
	delivery, err := conn.await(ctx, func(delivery *effect) bool { return delivery.kind == fsm.Delivered })
	if err == errTimeout {
		return nil // The queue had no messages.
	}
	if err != nil {
		return err
	}
	v := history.Value{ID: delivery.id, Queue: from.queue, Redelivered: delivery.redelivered, Reason: delivery.reason}
	c.receiver.Saw("deliver", v)
	if c.rng.IntN(3) == 0 {
		pause(conn.process.alive, time.Duration(c.rng.Int64N(int64(thinkMax))))
	}
	f, settle := from.settle(c.workload, c.rng, &delivery, conn.ref)
	c.process.Invoke(f, history.Value{ID: delivery.id, Queue: from.queue})
	if f == "move" {
		err = conn.call(command.KindTx, settle)
	} else { // The reply to a later command proves that the settlement has taken effect.
		err = conn.call(command.KindSetQos, settle, &command.SetQos{Ref: conn.ref, Count: prefetch})
	}
	if err != nil {
		c.process.End(history.Info, err)
		return err
	}
	c.process.End(history.OK, nil)
	return nil
}
