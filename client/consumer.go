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

// ConsumerConfig says what a Consumer takes and how. Queue, or Subscribe, is all that it needs; every other field stands for its default while it is zero.
type ConsumerConfig struct {
	Queue string

	// Subscribe: instead of Queue, a queue of the consumer's own, for events that every instance of a program wants to see: it is bound as these say (their Queue stays empty), and
	// gone with the consumer. What is published while the consumer has no connection is not seen.
	Subscribe []Binding

	Concurrency int           // handlers that run at a time: 8
	Prefetch    int           // messages that the broker hands over before they are settled: twice Concurrency, 16 at least, 65,535 at most. So many have to fit into memory
	Timeout     time.Duration // of a handler, whose context ends then: 25 min
	Drain       time.Duration // how long handlers may go on after Run's context has ended: 20 s; their contexts end then

	// Retry is the pause before a message that failed comes again: 1 s to 5 min, doubled with each failure. It waits in its queue, and others overtake it; with a Prefetch of 1 it waits in this
	// client instead, and they wait behind it. With another broker than TriageMQ all wait in the client: where half of Prefetch does, the next wait for Retry.Min only. Where this client has
	// declared the queue with Queue.Retry, that is the pause.
	Retry Backoff

	// Transactional: what a handler publishes with Delivery.Publish and the acknowledgement take effect together, or not at all.
	Transactional bool

	Priority  int          // consumers of higher priority are served first
	Exclusive bool         // no other consumer is allowed
	Wrap      []Middleware // the first is the outermost
}

// retryInClient is ConsumerConfig.Retry's default.
var retryInClient = Backoff{Min: time.Second, Max: 5 * time.Minute}

const (
	defaultConcurrency = 8
	defaultTimeout     = 25 * time.Minute
	defaultDrain       = 20 * time.Second
	prefetchLeast      = 16
	prefetchMax        = 1<<16 - 1

	holdSlack = 5 * time.Minute // between the end of a handler's time and the broker's patience
	holdMost  = 365 * 24 * time.Hour
)

func (c ConsumerConfig) resolve() (ConsumerConfig, error) {
	c.Concurrency = cmp.Or(c.Concurrency, defaultConcurrency)
	c.Prefetch = cmp.Or(c.Prefetch, min(max(2*c.Concurrency, prefetchLeast), prefetchMax))
	c.Retry = c.Retry.or(retryInClient)
	c.Timeout, c.Drain = cmp.Or(c.Timeout, defaultTimeout), cmp.Or(c.Drain, defaultDrain)
	switch {
	case (c.Queue == "") == (len(c.Subscribe) == 0):
		return c, errors.New("client: a consumer needs either Queue or Subscribe")
	case c.Concurrency < 1 || c.Prefetch < 1 || c.Prefetch > prefetchMax || c.Timeout < 0 || c.Drain < 0:
		return c, fmt.Errorf("client: Concurrency is positive, Prefetch is 1 to %d, and Timeout and Drain are not negative", prefetchMax)
	case c.Exclusive && len(c.Subscribe) > 0:
		return c, errors.New("client: a queue made by Subscribe is the consumer's own: leave Exclusive out")
	}
	return c, checkNames(c.Queue)
}

// hold is how long a message may be in this client's hands: it waits until handlers are done with those before it, is handled, and may wait once more where it has failed. The broker is told:
// by default a quorum queue takes everything back from a consumer that has had a message for 30 min, though its handler may have begun a minute ago.
func (c *ConsumerConfig) hold() time.Duration {
	turns := time.Duration((c.Prefetch + c.Concurrency - 1) / c.Concurrency)
	if c.Timeout > holdMost/turns || c.Retry.Max > holdMost {
		return holdMost
	}
	return turns*c.Timeout + c.Retry.Max + holdSlack
}

// Consumer hands messages of a queue to a Handler. When its connection is lost it goes on with another one; what its handlers held comes again, to them or to others.
type Consumer struct {
	c    *Client
	conf ConsumerConfig
}

// Consumer checks the configuration; Run begins.
func (c *Client) Consumer(conf ConsumerConfig) (*Consumer, error) {
	conf, err := conf.resolve()
	if err != nil {
		return nil, err
	}
	return &Consumer{c, conf}, nil
}

// Consume is Consumer and Run, for queues that need no more than a name.
func (c *Client) Consume(ctx context.Context, queue string, handle Handler) error {
	consumer, err := c.Consumer(ConsumerConfig{Queue: queue})
	if err != nil {
		return err
	}
	return consumer.Run(ctx, handle)
}

// Run consumes until ctx ends, lets the handlers that run finish, and returns nil. It returns earlier with a *Refusal where the broker will not have it: there is no such queue, it is
// exclusive to somebody else, or this user may not read it; and with ErrClosed when the client is closed, after the handlers have finished likewise. No handler runs any more when it returns.
//
// An Exclusive consumer that has lost its connection waits until the queue is free: for a while the broker takes the lost one for alive.
func (k *Consumer) Run(ctx context.Context, handle Handler) error {
	if handle == nil {
		return errors.New("client: a consumer without a handler would have every message fail") // as by handlers[name], where the name is misspelt
	}
	for i := len(k.conf.Wrap) - 1; i >= 0; i-- {
		handle = k.conf.Wrap[i](handle)
	}
	ctx, over, err := k.c.consuming(ctx)
	if err != nil {
		return err
	}
	defer over()
	w := &crew{run: ctx, conf: k.conf, log: k.c.conf.Logger, handle: handle}
	defer w.dismiss()
	served := false
	for failures := 0; ; {
		conn, err := k.c.working.await(ctx)
		if err != nil {
			return unlessDone(ctx, err)
		}
		in, err := k.open(ctx, conn, w)
		if err == nil {
			err = in.attend(ctx)
			served, failures = true, 0
		} else if errors.Is(err, ErrRefused) && !(served && k.conf.Exclusive && isInUse(err)) {
			return unlessDone(ctx, err)
		}
		if ctx.Err() != nil {
			return unlessDone(ctx, err)
		}
		k.c.conf.Logger.Info("client: a consumer has no channel, opening another", "queue", k.conf.Queue, "error", err)
		if conn.Err() == nil { // the connection lives, so the channel was at fault: it may be again
			failures++
			pause(ctx, k.c.conf.Reconnect.pause(failures))
		}
	}
}

// isInUse tells the refusal of a queue that somebody has for himself.
func isInUse(err error) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Code == accessRefused && strings.Contains(r.Reason, "exclusive use")
}

// unlessDone returns nil where the end of a Run was asked for, and ErrClosed where the client's end was the reason.
func unlessDone(ctx context.Context, err error) error {
	switch {
	case ctx.Err() == nil:
		return err
	case errors.Is(context.Cause(ctx), ErrClosed):
		return ErrClosed
	}
	return nil
}

// open opens a channel and begins to consume on it.
func (k *Consumer) open(ctx context.Context, conn *connection, w *crew) (*inflow, error) {
	ctx, cancel := context.WithTimeout(ctx, k.c.conf.DialTimeout)
	defer cancel()
	in := newInflow(ctx, k.c, w)
	in.conn = conn
	in.patient, in.refuses = conn.Server.Has(capabilityReasons), conn.Server.Has(capabilityCommits)
	var err error
	if in.ch, err = conn.Open(ctx, in); err != nil {
		return nil, refusal(err)
	}
	if err := k.consume(ctx, in); err != nil {
		_ = in.ch.Close(ctx) // an error: it has ended
		return nil, fmt.Errorf("client: consuming from queue %q: %w", in.queue, refusal(err))
	}
	return in, nil
}

func (k *Consumer) consume(ctx context.Context, in *inflow) error {
	in.queue = k.conf.Queue
	if len(k.conf.Subscribe) > 0 {
		if err := k.subscribe(ctx, in); err != nil {
			return err
		}
	}
	if k.conf.Transactional {
		if err := in.ch.Call(ctx, &wire.TxSelect{}, &wire.TxSelectOk{}); err != nil {
			return err
		}
	}
	if err := in.ch.Call(ctx, &wire.BasicQos{PrefetchCount: uint16(k.conf.Prefetch)}, &wire.BasicQosOk{}); err != nil {
		return err
	}
	arguments, err := Headers{"x-priority": k.conf.Priority, "x-consumer-timeout": k.conf.hold().Milliseconds()}.table()
	if err != nil {
		return err
	}
	return in.ch.Call(ctx, &wire.BasicConsume{Queue: in.queue, ConsumerTag: consumerTag, Exclusive: k.conf.Exclusive, Arguments: arguments.Append(nil)}, &wire.BasicConsumeOk{})
}

// consumerTag is enough to tell consumers of a channel apart: each has its own.
const consumerTag = "1"

// subscribe makes the consumer's own queue.
func (k *Consumer) subscribe(ctx context.Context, in *inflow) error {
	var made wire.QueueDeclareOk
	if err := in.ch.Call(ctx, &wire.QueueDeclare{Exclusive: true, AutoDelete: true}, &made); err != nil {
		return err
	}
	in.queue = string(made.Queue)
	for _, b := range k.conf.Subscribe {
		b.Queue = in.queue
		arguments, err := b.Arguments.table()
		if err != nil {
			return err
		}
		request, answer := b.methods(arguments.Append(nil))
		if err := in.ch.Call(ctx, request, answer); err != nil {
			return err
		}
	}
	return nil
}
