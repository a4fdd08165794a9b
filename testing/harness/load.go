package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Load is a set of publishers and consumers, each pinned to a node, and the Ledger that records
// their messages.
type Load struct {
	Ledger         *Ledger
	cfg            LoadConfig
	body           []byte
	stopPublishers context.CancelFunc
	publishCtx     context.Context
	stopConsumers  context.CancelFunc
	consumeCtx     context.Context
	publishers     sync.WaitGroup
	consumers      sync.WaitGroup
	ids            atomic.Uint64
}

// LoadConfig configures a Load.
type LoadConfig struct {
	Queue string
	// FanOut lists queues to bind to a fanout exchange named Queue. If it is empty, messages go to
	// the queue Queue through the default exchange.
	FanOut     []string
	BodyBytes  int           // default 200
	Window     int           // unconfirmed publishes per publisher, default 64
	Prefetch   int           // default 64
	Pause      time.Duration // between publishes of one publisher; may be 0
	Priorities int           // if not 0, publishes cycle through this many priorities
	NackEvery  int           // if not 0, a consumer requeues every nth delivery
	// Churn, if not 0, is the time after which each connection is closed and reopened, with
	// whatever is in flight.
	Churn      time.Duration
	Publishers []*Node
	Consumers  []*Node // each has one consumer per queue
}

// queues returns the queues that each publish reaches.
func (cfg *LoadConfig) queues() []string {
	if len(cfg.FanOut) > 0 {
		return cfg.FanOut
	}
	return []string{cfg.Queue}
}

// route returns the exchange and routing key for publishes.
func (cfg *LoadConfig) route() (exchange, key string) {
	if len(cfg.FanOut) > 0 {
		return cfg.Queue, ""
	}
	return "", cfg.Queue
}

// StartLoad declares the queues and starts the clients. Each client reconnects to its own node
// whenever that is available again.
func StartLoad(ctx context.Context, cfg LoadConfig) (*Load, error) {
	if cfg.BodyBytes == 0 {
		cfg.BodyBytes = 200
	}
	if cfg.Window == 0 {
		cfg.Window = 64
	}
	if cfg.Prefetch == 0 {
		cfg.Prefetch = 64
	}
	first := append(append([]*Node{}, cfg.Publishers...), cfg.Consumers...)[0]
	if err := cfg.declare(first); err != nil {
		return nil, err
	}
	l := &Load{Ledger: newLedger(cfg.queues()), cfg: cfg, body: make([]byte, cfg.BodyBytes)}
	l.publishCtx, l.stopPublishers = context.WithCancel(ctx)
	l.consumeCtx, l.stopConsumers = context.WithCancel(ctx)
	for _, n := range cfg.Publishers {
		l.publishers.Go(func() {
			l.keepConnected(l.publishCtx, n, "publisher", func(c *amqp.Connection) error { return l.publish(c, n.Name) })
		})
	}
	l.Consume(cfg.Consumers...)
	return l, nil
}

// Consume adds one consumer per queue on each of the nodes. It must not be called concurrently with
// Drain.
func (l *Load) Consume(nodes ...*Node) {
	for _, n := range nodes {
		for q := range l.cfg.queues() {
			l.consumers.Go(func() {
				l.keepConnected(l.consumeCtx, n, "consumer", func(c *amqp.Connection) error { return l.consume(c, n.Name, q) })
			})
		}
	}
}

func (cfg *LoadConfig) declare(n *Node) error {
	for _, q := range cfg.queues() {
		if err := Declare(n, q, nil); err != nil {
			return err
		}
	}
	if len(cfg.FanOut) == 0 {
		return nil
	}
	return OnChannel(n, func(ch *amqp.Channel) error {
		err := ch.ExchangeDeclare(cfg.Queue, amqp.ExchangeFanout, true, false, false, false, nil)
		for _, q := range cfg.FanOut {
			if err == nil {
				err = ch.QueueBind(q, "", cfg.Queue, false, nil)
			}
		}
		return err
	})
}

// Declare declares a durable queue through a node.
func Declare(n *Node, queue string, args amqp.Table) error {
	return DeclareContext(context.Background(), n, queue, args)
}

// DeclareContext is like Declare, but stops waiting for the reply when ctx ends.
func DeclareContext(ctx context.Context, n *Node, queue string, args amqp.Table) error {
	return OnChannelContext(ctx, n, func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(queue, true, false, false, false, args)
		return err
	})
}

// DeleteQueue deletes a queue through a node. The queue need not exist.
func DeleteQueue(n *Node, queue string) error {
	return DeleteQueueContext(context.Background(), n, queue)
}

// DeleteQueueContext is like DeleteQueue, but stops waiting for the reply when ctx ends.
func DeleteQueueContext(ctx context.Context, n *Node, queue string) error {
	return OnChannelContext(ctx, n, func(ch *amqp.Channel) error {
		_, err := ch.QueueDelete(queue, false, false, false)
		return err
	})
}

// QueueLength returns the number of ready messages in a queue, according to a node.
func QueueLength(n *Node, queue string) (ready int, err error) {
	err = OnChannel(n, func(ch *amqp.Channel) error {
		q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		ready = q.Messages
		return err
	})
	return ready, err
}

// OnChannel calls f with a channel on a new connection, which it closes afterward.
func OnChannel(n *Node, f func(*amqp.Channel) error) error {
	return OnChannelContext(context.Background(), n, f)
}

// OnChannelContext is like OnChannel, but the channel's calls fail when ctx ends.
func OnChannelContext(ctx context.Context, n *Node, f func(*amqp.Channel) error) error {
	conn, err := amqp.Dial(n.URL())
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.CloseDeadline(time.Now()) })
	defer stop()
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	return f(ch)
}

// StopPublishing stops the publishers and waits for their last confirms.
func (l *Load) StopPublishing() {
	l.stopPublishers()
	l.publishers.Wait()
}

// Drain waits until every confirmed message has been acknowledged, and then stops the consumers.
func (l *Load) Drain(ctx context.Context) error {
	err := Poll(ctx, func() error {
		if missing := l.Ledger.Missing(); len(missing) > 0 {
			return fmt.Errorf("%d confirmed messages are missing, for example %v", len(missing), missing[:min(5, len(missing))])
		}
		return nil
	})
	l.stopConsumers()
	l.consumers.Wait()
	return err
}

// errChurn ends a connection after LoadConfig.Churn.
var errChurn = errors.New("the load ends this connection")

// keepConnected runs f on a new connection to n, and repeats that until ctx ends.
func (l *Load) keepConnected(ctx context.Context, n *Node, role string, f func(*amqp.Connection) error) {
	for ctx.Err() == nil {
		conn, err := amqp.DialConfig(n.URL(), amqp.Config{Heartbeat: 10 * time.Second, Dial: Dial, Properties: amqp.Table{"connection_name": role + " on " + n.Name}})
		if err == nil {
			err = f(conn)
			if ctx.Err() == nil && err != errChurn {
				l.Ledger.disconnected(Disconnect{n.Name, role, fmt.Sprint(err), time.Now()})
			}
			conn.CloseDeadline(time.Now().Add(10 * time.Second))
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Dial is a dial function for amqp.Config with a short timeout. While a host is unreachable, the
// kernel retries with exponential back-off. A client that waited for those retries would reconnect
// long after its node had recovered.
func Dial(network, addr string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	limitRetransmitTimeout(conn.(*net.TCPConn))
	// amqp091-go clears the deadline after the handshake.
	return conn, conn.SetDeadline(time.Now().Add(handshakeTimeout))
}

const (
	dialTimeout      = 500 * time.Millisecond
	handshakeTimeout = 5 * time.Second
)

// churnTimer returns a channel that fires after LoadConfig.Churn, or nil without churn.
func (l *Load) churnTimer() <-chan time.Time {
	if l.cfg.Churn == 0 {
		return nil
	}
	return time.After(l.cfg.Churn)
}

func (l *Load) publish(conn *amqp.Connection, node string) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Confirm(false); err != nil {
		return err
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	window := make(chan struct{}, l.cfg.Window)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	waitCtx, cancel := context.WithCancel(context.Background())
	defer cancel()
	churn := l.churnTimer()
	exchange, key := l.cfg.route()
	for l.publishCtx.Err() == nil {
		select {
		case window <- struct{}{}:
		case e := <-closed:
			return closeError(e)
		case <-churn:
			return errChurn
		}
		n := l.ids.Add(1)
		id := fmt.Sprint(n)
		l.Ledger.attempted(id, node)
		p := amqp.Publishing{MessageId: id, DeliveryMode: amqp.Persistent, Body: l.body}
		if l.cfg.Priorities > 0 {
			p.Priority = uint8(n % uint64(l.cfg.Priorities))
		}
		dc, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, p)
		if err != nil {
			return err
		}
		waiting.Go(func() {
			ok, err := dc.WaitContext(waitCtx)
			// amqp091-go reports the open publishes of a closed channel as nacked, but they are
			// indeterminate.
			if err == nil && (ok || !ch.IsClosed()) {
				l.Ledger.resolved(id, node, ok)
			}
			<-window
		})
		if l.cfg.Pause > 0 {
			time.Sleep(l.cfg.Pause)
		}
	}
	return l.awaitConfirms(window, closed)
}

// awaitConfirms waits until all publishes are confirmed or the channel is closed.
func (l *Load) awaitConfirms(window chan struct{}, closed <-chan *amqp.Error) error {
	for range cap(window) {
		select {
		case window <- struct{}{}:
		case e := <-closed:
			return closeError(e)
		case <-time.After(60 * time.Second):
			l.Ledger.problem("confirms are missing 60 s after the last publish")
			return errors.New("confirms are missing 60 s after the last publish")
		}
	}
	for range cap(window) {
		<-window
	}
	return nil
}

func closeError(e *amqp.Error) error {
	if e == nil {
		return errors.New("channel closed")
	}
	return e
}

// consume consumes from the queue with index q.
func (l *Load) consume(conn *amqp.Connection, node string, q int) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := ch.Qos(l.cfg.Prefetch, 0, false); err != nil {
		return err
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	deliveries, err := ch.Consume(l.cfg.queues()[q], "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	churn := l.churnTimer()
	for n := 1; ; n++ {
		select {
		case d, ok := <-deliveries:
			if !ok {
				return closeError(<-closed)
			}
			if err := l.settle(d, node, q, n); err != nil {
				return err
			}
		case <-churn:
			return errChurn
		case <-l.consumeCtx.Done():
			return nil
		}
	}
}

// settle records and settles the nth delivery of a consumer.
func (l *Load) settle(d amqp.Delivery, node string, q, n int) error {
	l.Ledger.delivered(d.MessageId, node, q, d.Redelivered)
	if l.cfg.NackEvery > 0 && n%l.cfg.NackEvery == 0 {
		return d.Nack(false, true)
	}
	if err := d.Ack(false); err != nil {
		return err
	}
	l.Ledger.acked(d.MessageId, node, q)
	return nil
}
