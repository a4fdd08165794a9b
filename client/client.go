package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Notes for maintainers. Start reading at Client. Publishing is in the publisher files: Publisher
// queues messages in an unconfirmedSet and sends them on a publishChannel. Consuming is in the
// consumer files: Consumer receives on a consumeChannel and runs handlers in a workerPool. A
// streamReader borrows both to read a stream. Package internal/link implements a single AMQP
// connection, and a reconnectingConn keeps one of those open.
//
// Each reconnectingConn and each Publisher has one goroutine, each connection has two, and each
// running handler has one. Client.Close stops every Consumer.Run, which waits for its handlers, and
// then waits for the remaining goroutines.
//
// The locks are Client.mu, Publisher.mu, workerPool.mu, consumeChannel.mu and reconnectingConn.mu.
// Each is held only briefly. The only locks taken under them are those of link.Conn,
// existenceCache, forbiddenSet, failureCounts and latch. workerPool.mu is also taken under
// runningJobs.mu.

// Client publishes to and consumes from a cluster. It manages its own connections and reconnects
// automatically. A Client is safe for concurrent use, and most programs need only one.
type Client struct {
	conf        resolvedConfig
	endpoints   *endpoints
	superseded  *supersededSet
	publishConn *reconnectingConn
	consumeConn *reconnectingConn // for consumers and topology
	requestConn *reconnectingConn // for requests and their replies
	cancelConn  *reconnectingConn // for CancelJob, whose search holds up its connection
	replies     replyChannelHolder
	txProducer  txProducer

	existence           existenceCache
	forbidden           forbiddenSet
	bodyBytesMax        atomic.Int64 // the broker's limit on body size; 0 if unknown
	basicDelayExchanges atomic.Bool  // delay exchanges have no alternate exchange; see delay.go
	// redelivering is set while the consumer of undelivered delayed messages runs. See
	// startRedelivery.
	redelivering atomic.Bool

	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	mu         sync.Mutex // guards the fields below
	closed     bool
	goroutines sync.WaitGroup
	topology   map[string]declaration // successful declarations, by description

	publishers map[*Publisher]bool
	consumers  map[*consumerRun]bool
	closing    bool // Close has begun, so no consumer may start

	defaultPublisherMu sync.Mutex // guards defaultPublisher
	defaultPublisher   *Publisher // used by Client.Publish; created on first use
}

// Open connects to the cluster and logs in.
//
// It returns an error immediately if conf is invalid, or if the broker refuses the login or the
// virtual host. If no node is reachable, Open keeps trying until ctx is done. After Open returns,
// ctx has no effect on the Client. Call [Client.Close] to release its connections.
func Open(ctx context.Context, conf Config) (*Client, error) {
	r, err := conf.resolve()
	if err != nil {
		return nil, err
	}
	for _, err := range r.unusable {
		r.Logger.Warn("client: endpoint is invalid and can never be reached", "error", err)
	}
	c := &Client{conf: r, endpoints: newEndpoints(r.addrs), topology: map[string]declaration{}, publishers: map[*Publisher]bool{}, consumers: map[*consumerRun]bool{}}
	c.superseded = newSupersededSet()
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.publishConn, c.consumeConn, c.requestConn = newReconnectingConn(c), newReconnectingConn(c), newReconnectingConn(c)
	c.cancelConn = newReconnectingConn(c)
	c.existence = existenceCache{client: c, entries: map[string]*cacheEntry{}}
	c.replies.lock, c.txProducer.id = make(chan struct{}, 1), rand.Text()
	if _, err := c.consumeConn.awaitUnlessRefused(ctx); err != nil {
		_ = c.Close(ctx) // nothing is open yet
		return nil, err
	}
	return c, nil
}

// VirtualHost returns the name of the virtual host that the client uses.
func (c *Client) VirtualHost() string { return c.conf.VirtualHost }

// Publish publishes a message and waits for the broker to confirm it. See [Publisher.Publish] for
// the meaning of its errors.
func (c *Client) Publish(ctx context.Context, m Message) error {
	p, err := c.publisher()
	if err != nil {
		return err
	}
	return p.Publish(ctx, m)
}

// PublishAll publishes several messages and waits for all their confirms. See
// [Publisher.PublishAll].
func (c *Client) PublishAll(ctx context.Context, messages ...Message) error {
	p, err := c.publisher()
	if err != nil {
		return err
	}
	return p.PublishAll(ctx, messages...)
}

// Send publishes a message without waiting for the confirm. See [Publisher.Send].
func (c *Client) Send(ctx context.Context, m Message) (*Receipt, error) {
	p, err := c.publisher()
	if err != nil {
		return nil, err
	}
	return p.Send(ctx, m)
}

func (c *Client) publisher() (*Publisher, error) {
	c.defaultPublisherMu.Lock()
	defer c.defaultPublisherMu.Unlock()
	if c.defaultPublisher != nil {
		return c.defaultPublisher, nil
	}
	p, err := c.Publisher(PublisherConfig{})
	if err != nil {
		return nil, err
	}
	c.defaultPublisher = p
	return p, nil
}

// Close shuts the client down gracefully. It stops all consumers, waits for running handlers to
// return, waits for outstanding confirms, and then closes the connections.
//
// If ctx is done first, Close abandons the remaining work and returns an error. Do not call Close
// from a handler, because Close would wait for that handler.
func (c *Client) Close(ctx context.Context) error {
	errs := []error{c.stopConsumers(ctx)}
	c.mu.Lock()
	publishers := slices.Collect(maps.Keys(c.publishers))
	c.mu.Unlock()
	for _, p := range publishers {
		errs = append(errs, p.Close(ctx))
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.goroutines.Wait()
	return errors.Join(errs...)
}

// Ping checks that a node responds. If the client is disconnected, Ping waits for a connection
// until ctx is done. Use it in your program's readiness check.
func (c *Client) Ping(ctx context.Context) error {
	return c.consumeConn.do(ctx, func(conn *connection) error {
		ch, err := conn.Open(ctx, noEvents{})
		if err != nil {
			return err
		}
		return ch.Close(ctx)
	})
}

// consumerRun is one running call of Consumer.Run.
type consumerRun struct {
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when all of its handlers have returned
}

// registerRun registers a call of Consumer.Run. The returned context is canceled when ctx ends or
// the client is closed. The caller must call unregister when the run has ended.
func (c *Client) registerRun(ctx context.Context) (runCtx context.Context, unregister func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return nil, nil, ErrClosed
	}
	ctx, cancel := context.WithCancelCause(ctx)
	r := &consumerRun{cancel: cancel, done: make(chan struct{})}
	c.consumers[r] = true
	return ctx, func() {
		cancel(nil)
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.consumers, r)
		close(r.done)
	}, nil
}

func (c *Client) stopConsumers(ctx context.Context) error {
	c.mu.Lock()
	c.closing = true
	consumers := slices.Collect(maps.Keys(c.consumers))
	c.mu.Unlock()
	for _, r := range consumers {
		r.cancel(ErrClosed)
	}
	for _, r := range consumers {
		select {
		case <-r.done:
		case <-ctx.Done():
			return fmt.Errorf("client: handlers are still running, so their messages will be redelivered: %w", context.Cause(ctx))
		}
	}
	return nil
}

// spawn runs a function in a goroutine that Close waits for, with a context that Close cancels. It
// returns false if the client is already closed.
func (c *Client) spawn(run func(ctx context.Context)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.goroutines.Go(func() { run(c.ctx) })
	return true
}

// prepare runs the OnPublish hooks, encodes and validates the message, and stores the result in
// pub. It also checks that the exchange exists, or sets up the exchange for a delayed message.
// For a completion job, it waits for the members that are in flight.
func (c *Client) prepare(ctx context.Context, m Message, pub *publication) error {
	if ctx.Err() != nil {
		return fmt.Errorf("client: message not sent: %w", context.Cause(ctx))
	}
	if len(c.conf.OnPublish) > 0 {
		m, pub.hooks = c.callPublishHooks(ctx, m)
	}
	pub.batch = m.memberOf() // a hook may have changed it
	err := m.encodeValue(c.conf.Codec)
	if err != nil {
		return err
	}
	if pub.properties, err = m.properties(); err != nil {
		return err
	}
	if err = c.checkBatchHeaders(ctx, &m); err != nil {
		return err
	}
	if err = c.checkSize(ctx, &m); err != nil {
		return err
	}
	if batch := m.completes(); batch != "" {
		if err = c.holdCompletionJob(ctx, pub, batch); err != nil {
			return err
		}
	}
	if pub.due = m.due(); pub.due.IsZero() {
		err = c.checkExchange(ctx, m.Exchange)
	} else {
		err = c.routeDelayed(ctx, &m, pub.due)
	}
	pub.message = m.outgoing()
	return err
}

// callPublishHooks returns the message as the OnPublish hooks have left it, and their callbacks. It
// works on a copy, so that a message moves to the heap only if there are hooks.
func (c *Client) callPublishHooks(ctx context.Context, m Message) (_ Message, callbacks []func(error)) {
	m.Headers = maps.Clone(m.Headers) // hooks must not modify the caller's map
	if m.Headers == nil {
		m.Headers = Headers{}
	}
	for _, hook := range c.conf.OnPublish {
		callbacks = append(callbacks, hook(ctx, &m))
	}
	return m, callbacks
}
