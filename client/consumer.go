package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// ConsumerConfig configures a [Consumer]. Exactly one of Queue and Subscribe is required. A zero
// value in any other field selects that field's default.
type ConsumerConfig struct {
	// Queue is the name of the queue to consume from.
	Queue string

	// Subscribe gives the consumer a private, temporary queue with these bindings. Use it for
	// events that every instance of a program must receive. Leave Binding.Queue empty. The queue is
	// deleted when the consumer stops or disconnects, so the consumer misses messages that are
	// published while it is disconnected.
	Subscribe []Binding

	// Concurrency is the maximum number of handlers that run at the same time. The default is 8.
	Concurrency int

	// Prefetch is the maximum number of unacknowledged messages that the broker sends to this
	// consumer, all of which are held in memory. The default is twice Concurrency, but at least 16.
	// The maximum is 65,535.
	Prefetch int

	// Limit, if it is not 0, makes [Consumer.Run] return nil once the handler has succeeded for
	// this many messages. TriageMQ then delivers no message beyond them, whatever Prefetch and
	// Concurrency are. Other brokers may, and requeue it. Limit cannot be used with Transactional.
	Limit int

	// Timeout limits each call of the handler by canceling its context. The default is 25 minutes.
	Timeout time.Duration

	// TimeoutFromProgress makes each checkpoint and each call of [Delivery.Progress] restart
	// Timeout, so that a job can run for as long as it makes progress. The handler's context then
	// has no deadline.
	TimeoutFromProgress bool

	// NoRenewal turns off renewals and progress reports. Without progress reports, a handler does
	// not learn that its job has been canceled.
	//
	// By default, the client sends a progress report after a handler has run for a second or two,
	// and then every three seconds. A consumer normally sends at most 200 of these reports per
	// second, so with 1,000 running jobs, each job gets one every five seconds. Each report
	// restarts the job's consumer timeout. The client also renews the prefetched jobs. The broker
	// does not report a queue as stuck while its consumers renew.
	//
	// If a handler keeps running after its context is canceled, the client stops renewing its job.
	// The broker takes that job away when its consumer timeout expires, and the consumer's other
	// jobs continue. If all handlers hang, the broker takes the prefetched jobs away too. When the
	// broker times out a job, the handler's context is canceled with [ErrTakenAway]. During a
	// shutdown, the handler may instead keep running until Drain ends.
	//
	// The consumer-timeout of an operator policy limits the total time of a job in spite of
	// renewals. When a job reaches that limit, the broker takes all jobs of its consumer away, and
	// only the oldest counts as failed. The limit includes the time in the prefetch buffer, so set
	// Prefetch to the same value as Concurrency for such a queue.
	NoRenewal bool

	// Drain is how long running handlers may continue after the context of [Consumer.Run] is done.
	// Their contexts are then canceled. The default is 20 seconds.
	Drain time.Duration

	// Retry is the exponential back-off before a failed message is redelivered. The default is 1
	// second to 5 minutes. If this client declared the queue with Queue.Retry, that setting is used
	// instead.
	//
	// A failed message normally waits in the broker while later messages are delivered. If Prefetch
	// is 1, it waits in the client and later messages wait behind it, which preserves their order.
	// That does not apply if this client declared the queue with Keys.Ordered.
	//
	// With brokers other than TriageMQ, failed messages always wait in the client. Each one uses
	// a prefetch slot. If half of the slots are used in this way, the next failed message waits
	// only for Retry.Min, so that the consumer does not stall.
	Retry Backoff

	// Transactional commits the acknowledgment, and the messages that the handler passes to
	// [Delivery.Publish], in one transaction.
	Transactional bool

	// Priority is the consumer priority. The broker delivers to higher-priority consumers first.
	Priority int

	// Exclusive makes this the only consumer that the queue accepts.
	Exclusive bool

	// BrokerIDs asks the broker to fill in Delivery.BrokerID.
	BrokerIDs bool

	// Wrap lists middleware to apply to the handler. The first element is the outermost.
	Wrap []Middleware
}

// defaultRetry is the default of ConsumerConfig.Retry.
var defaultRetry = Backoff{Min: time.Second, Max: 5 * time.Minute}

const (
	defaultConcurrency = 8
	defaultTimeout     = 25 * time.Minute
	defaultDrain       = 20 * time.Second
	defaultPrefetchMin = 16
	prefetchMax        = 1<<16 - 1

	consumerTimeoutMargin = 5 * time.Minute // keeps the broker from timing out before the client
	consumerTimeoutMax    = 365 * 24 * time.Hour
)

func (c ConsumerConfig) resolve() (ConsumerConfig, error) {
	c.Concurrency = cmp.Or(c.Concurrency, defaultConcurrency)
	c.Prefetch = cmp.Or(c.Prefetch, min(max(2*c.Concurrency, defaultPrefetchMin), prefetchMax))
	c.Retry = c.Retry.withDefaults(defaultRetry)
	c.Timeout, c.Drain = cmp.Or(c.Timeout, defaultTimeout), cmp.Or(c.Drain, defaultDrain)
	switch {
	case (c.Queue == "") == (len(c.Subscribe) == 0):
		return c, errors.New("client: set exactly one of ConsumerConfig.Queue and ConsumerConfig.Subscribe")
	case c.Concurrency < 1 || c.Prefetch < 1 || c.Prefetch > prefetchMax || c.Timeout < 0 || c.Drain < 0:
		return c, fmt.Errorf("client: invalid ConsumerConfig: Concurrency must be positive, Prefetch must be between 1 and %d, and Timeout and Drain must not be negative", prefetchMax)
	case c.Limit < 0 || c.Limit > 0 && c.Transactional:
		return c, errors.New("client: ConsumerConfig.Limit must not be negative, and cannot be used with Transactional")
	case c.TimeoutFromProgress && c.NoRenewal:
		return c, errors.New("client: ConsumerConfig.TimeoutFromProgress cannot be used with NoRenewal, because the broker would still time out")
	case c.Exclusive && len(c.Subscribe) > 0:
		return c, errors.New("client: ConsumerConfig.Exclusive cannot be used with Subscribe, whose queue is already exclusive")
	}
	return c, checkNames(c.Queue)
}

// consumerTimeout returns the longest time for which this consumer can leave a message unacked.
// That covers waiting behind the other prefetched messages, the handler call and one retry delay.
//
// The value is sent as x-consumer-timeout. By default, a quorum queue cancels a consumer that has
// held a message for 30 minutes, even if the handler started only a minute ago. The value does not
// count on renewals, which an older broker lacks and a blocked transactional publish holds up.
func (c *ConsumerConfig) consumerTimeout() time.Duration {
	rounds := time.Duration((c.Prefetch + c.Concurrency - 1) / c.Concurrency)
	if c.Timeout > consumerTimeoutMax/rounds || c.Retry.Max > consumerTimeoutMax {
		return consumerTimeoutMax
	}
	return rounds*c.Timeout + c.Retry.Max + consumerTimeoutMargin
}

// Consumer passes the messages of a queue to a [Handler]. If its connection is lost, it resumes on
// a new connection. The broker then redelivers the unacknowledged messages to this consumer or to
// another one.
type Consumer struct {
	client *Client
	conf   ConsumerConfig
}

// Consumer validates conf and returns a Consumer. Call [Consumer.Run] to start it.
func (c *Client) Consumer(conf ConsumerConfig) (*Consumer, error) {
	conf, err := conf.resolve()
	if err != nil {
		return nil, err
	}
	return &Consumer{c, conf}, nil
}

// Consume runs a [Consumer] with default settings on an existing queue. It blocks until ctx is
// done, and returns the same errors as [Consumer.Run]. To create the queue if it is missing, use
// [Client.Handle].
func (c *Client) Consume(ctx context.Context, queue string, handle Handler) error {
	consumer, err := c.Consumer(ConsumerConfig{Queue: queue})
	if err != nil {
		return err
	}
	return consumer.Run(ctx, handle)
}

// Run calls handle for each message until ctx is done. It then waits for running handlers and
// returns nil. No handler is running when Run returns.
//
// Run returns a [*Refusal] if the queue does not exist, is a stream, another consumer has exclusive
// use of it, the user may not read it, or a quota has no room for the consumer. It returns
// [ErrClosed] if the client is closed.
//
// After a consumer reconnects, it waits for room in the quota, and an Exclusive one waits until the
// queue is free, because the broker can take some time to notice that the old connection is gone.
func (c *Consumer) Run(ctx context.Context, handle Handler) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pool, finish, err := c.client.startRun(ctx, c.conf, handle)
	if err != nil {
		return err
	}
	defer finish()
	if c.conf.Limit > 0 {
		pool.limit = &messageLimit{stop: stop, remaining: c.conf.Limit}
	}
	ctx = pool.runCtx
	consumedBefore := false
	for failures := 0; ; {
		conn, err := c.client.consumeConn.await(ctx)
		if err != nil {
			return runResult(ctx, err)
		}
		cc, err := c.openChannel(ctx, conn, pool)
		if err == nil {
			err = cc.run(ctx)
			consumedBefore, failures = true, 0
		} else if errors.Is(err, ErrRefused) && !(consumedBefore && c.mayBeOwnConflict(err)) {
			return runResult(ctx, err)
		}
		if ctx.Err() != nil {
			return runResult(ctx, err)
		}
		c.client.conf.Logger.Info("client: consumer lost its channel, reopening", "queue", c.conf.Queue, "error", err)
		// Only the channel failed. That may happen again, so back off.
		if conn.Err() == nil {
			failures++
			sleep(ctx, c.client.conf.Reconnect.delay(failures))
		}
	}
}

// startRun registers a run of a consumer or reader, and returns the pool for its handler. The
// caller must call finish, which waits for the running handlers.
func (c *Client) startRun(ctx context.Context, conf ConsumerConfig, handle Handler) (pool *workerPool, finish func(), err error) {
	if handle == nil {
		// A typical cause is a lookup with a misspelled key in a map of handlers.
		return nil, nil, errors.New("client: the handler is nil")
	}
	for i := len(conf.Wrap) - 1; i >= 0; i-- {
		handle = conf.Wrap[i](handle)
	}
	ctx, unregister, err := c.registerRun(ctx)
	if err != nil {
		return nil, nil, err
	}
	pool = &workerPool{runCtx: ctx, conf: conf, log: c.conf.Logger, handle: handle}
	return pool, func() {
		pool.stopAndWait()
		unregister()
	}, nil
}

// mayBeOwnConflict reports whether a refusal could be caused by this consumer's own state on a lost
// connection, which the broker has not removed yet.
func (c *Consumer) mayBeOwnConflict(err error) bool {
	return errors.Is(err, ErrQuotaExceeded) || c.conf.Exclusive && isExclusiveUseError(err)
}

// isExclusiveUseError reports whether the broker refused a consumer because the queue is in
// exclusive use.
func isExclusiveUseError(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Code == accessRefused && strings.Contains(r.Reason, "exclusive use")
}

// runResult converts err to the result of Consumer.Run. It returns nil if the caller ended ctx, and
// ErrClosed if Client.Close did.
func runResult(ctx context.Context, err error) error {
	switch {
	case ctx.Err() == nil:
		return err
	case errors.Is(context.Cause(ctx), ErrClosed):
		return ErrClosed
	}
	return nil
}

// openChannel opens a channel and starts consuming on it.
func (c *Consumer) openChannel(ctx context.Context, conn *connection, pool *workerPool) (*consumeChannel, error) {
	ctx, cancel := context.WithTimeout(ctx, c.client.conf.DialTimeout)
	defer cancel()
	cc := newConsumeChannel(ctx, c.client, pool)
	cc.conn = conn
	cc.hasNackBecause, cc.hasCommitRefused = conn.Server.Has(capabilityReasons), conn.Server.Has(capabilityCommits)
	cc.hasRetries = conn.Server.Has(capabilityRetries)
	cc.hasReports = conn.Server.Has(capabilityReports)
	cc.hasBatches = conn.hasBatches()
	cc.hasCheckpoints = conn.Server.Has(capabilityCheckpoints) && !conn.Server.PlainHeaders
	cc.renews = conn.Server.Has(capabilityRenew) && !c.conf.NoRenewal
	cc.reportsProgress = cc.renews && conn.Server.Has(capabilityCancel)
	var err error
	if cc.ch, err = conn.Open(ctx, cc); err != nil {
		return nil, asRefusal(err)
	}
	if err := c.consume(ctx, cc); err != nil {
		_ = cc.ch.Close(ctx) // fails only if the channel has ended already
		c.dropPrivateQueue(ctx, cc)
		return nil, fmt.Errorf("client: consuming from queue %q: %w", cc.queue, explainStream(asRefusal(err)))
	}
	return cc, nil
}

// dropPrivateQueue deletes the queue of a subscription that could not be started. The broker would
// keep it until the connection ends, because it has never had a consumer.
func (c *Consumer) dropPrivateQueue(ctx context.Context, cc *consumeChannel) {
	if len(c.conf.Subscribe) == 0 || cc.queue == "" {
		return
	}
	// If this fails, the queue ends with the connection.
	_ = callOnNewChannel(ctx, cc.conn, describeQueue(cc.queue), &wire.QueueDelete{Queue: cc.queue}, &wire.QueueDeleteOk{})
}

func (c *Consumer) consume(ctx context.Context, cc *consumeChannel) error {
	cc.queue = c.conf.Queue
	if len(c.conf.Subscribe) > 0 {
		if err := c.subscribe(ctx, cc); err != nil {
			return err
		}
	}
	h := Headers{"x-priority": c.conf.Priority, "x-consumer-timeout": c.conf.consumerTimeout().Milliseconds()}
	h.setIf(headerBrokerID, true, c.conf.BrokerIDs)
	return cc.startConsuming(ctx, h)
}

// startConsuming sets up the channel and sends basic.consume with the given arguments.
func (cc *consumeChannel) startConsuming(ctx context.Context, h Headers) error {
	conf := &cc.pool.conf
	if conf.Transactional {
		if err := cc.ch.Call(ctx, &wire.TxSelect{}, &wire.TxSelectOk{}); err != nil {
			return err
		}
	}
	prefetch := cc.pool.limit.prefetch(conf.Prefetch)
	if err := cc.ch.Call(ctx, &wire.BasicQos{PrefetchCount: uint16(prefetch)}, &wire.BasicQosOk{}); err != nil {
		return err
	}
	arguments, err := h.table()
	if err != nil {
		return err
	}
	return cc.ch.Call(ctx, &wire.BasicConsume{Queue: cc.queue, ConsumerTag: consumerTag, Exclusive: conf.Exclusive, Arguments: arguments.Append(nil)}, &wire.BasicConsumeOk{})
}

// consumerTag is the tag of every consumer. A constant is enough, because each consumer has its own
// channel.
const consumerTag = "1"

// subscribe declares and binds the consumer's private queue.
func (c *Consumer) subscribe(ctx context.Context, cc *consumeChannel) error {
	var declared wire.QueueDeclareOk
	if err := cc.ch.Call(ctx, &wire.QueueDeclare{Exclusive: true, AutoDelete: true}, &declared); err != nil {
		return err
	}
	cc.queue = string(declared.Queue)
	for _, b := range c.conf.Subscribe {
		b.Queue = cc.queue
		arguments, err := b.Arguments.table()
		if err != nil {
			return err
		}
		request, answer := b.methods(arguments.Append(nil))
		if err := cc.ch.Call(ctx, request, answer); err != nil {
			return err
		}
	}
	return nil
}

// Handle runs a worker with default settings. It creates the queue if it does not exist, and calls
// handle for each message until ctx is done. It then waits for running handlers and returns nil.
//
// Handle keeps running when a node fails and when a handler panics or times out. If the queue is
// deleted, Handle creates it again, with the settings and bindings that this client declared. It
// returns early with a [*Refusal] if the broker refuses access to the queue, and with [ErrClosed]
// if the client is closed.
func (c *Client) Handle(ctx context.Context, queue string, handle Handler) error {
	consumer, err := c.Consumer(ConsumerConfig{Queue: queue})
	if err != nil {
		return err
	}
	return consumer.runCreatingQueue(ctx, handle, c.recreateQueue)
}

// runCreatingQueue is like Run, but calls create and continues whenever the queue is missing.
func (c *Consumer) runCreatingQueue(ctx context.Context, handle Handler, create func(ctx context.Context, queue string) error) error {
	for {
		err := c.Run(ctx, handle)
		var refused *Refusal
		if !errors.As(err, &refused) || refused.Code != notFound {
			return err
		}
		if err := create(ctx, c.conf.Queue); err != nil {
			return runResult(ctx, err)
		}
	}
}

// recreateQueue declares a missing queue. If this client had declared the queue, it also redeclares
// the rest of its topology, because the bindings were deleted with the queue.
func (c *Client) recreateQueue(ctx context.Context, name string) error {
	q, declared := c.declaredQueue(name)
	if !declared {
		return c.Declare(ctx, Topology{Queues: []Queue{{Name: name}}})
	}
	c.conf.Logger.Warn("client: queue was deleted, declaring it again", "queue", name)
	if err := c.Declare(ctx, Topology{Queues: []Queue{q}}); err != nil {
		return err
	}
	return c.consumeConn.do(ctx, func(conn *connection) error { return c.restoreTopology(ctx, conn) })
}
