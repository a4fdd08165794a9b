package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/transport/wire"
)

// ReaderConfig configures [Client.ReadStream]. Only Stream is required.
type ReaderConfig struct {
	// Stream is the name of the stream to read.
	Stream string

	// Partition chooses the partition of a Kafka topic, as in new(3). It is required if the topic
	// has several. Each partition has its own offsets, and its own stored offset for Name.
	Partition *int

	// From is where to start. The default is the next message that is published. If Name already
	// has a stored offset, the reader starts there instead.
	From Position

	// Name is the consumer name under which the broker stores the reader's offset. Of the readers
	// that share a name, one is active, and the others wait to take over.
	Name string

	// Filter, if it is not empty, selects the messages whose Message.FilterValue it lists.
	Filter []string

	// Prefetch is the maximum number of messages that the reader holds in memory. The default is
	// 64, and the maximum is 65,535.
	Prefetch int

	// Transactional commits the stored offset, and the messages that the handler passes to
	// [Delivery.Publish], in one transaction. It requires Name.
	Transactional bool

	// These fields have the same meanings and defaults as in [ConsumerConfig].
	Timeout time.Duration
	Drain   time.Duration
	Retry   Backoff
	Wrap    []Middleware
}

const defaultReaderPrefetch = 64

// resolve validates the configuration, and returns the settings that a reader shares with a
// Consumer.
func (c ReaderConfig) resolve() (ConsumerConfig, error) {
	shared := ConsumerConfig{
		Queue: c.Stream, Prefetch: cmp.Or(c.Prefetch, defaultReaderPrefetch), Transactional: c.Transactional, Wrap: c.Wrap,
		Timeout: cmp.Or(c.Timeout, defaultTimeout), Drain: cmp.Or(c.Drain, defaultDrain), Retry: c.Retry.withDefaults(defaultRetry),
	}
	switch {
	case c.Stream == "":
		return shared, errors.New("client: ReaderConfig.Stream is required")
	case c.Prefetch < 0 || c.Prefetch > prefetchMax || c.Timeout < 0 || c.Drain < 0:
		return shared, fmt.Errorf("client: invalid ReaderConfig: Prefetch must be between 1 and %d, and Timeout and Drain must not be negative", prefetchMax)
	case c.Transactional && c.Name == "":
		return shared, errors.New("client: ReaderConfig.Transactional requires Name, because only a stored offset can be part of a transaction")
	}
	return shared, checkNames(append([]string{c.Stream, c.Name}, c.Filter...)...)
}

// ReadStream calls handle for the messages of a stream, one at a time and in order, until ctx is
// done. It then lets the running handler finish, stores the offset if the reader has a name, and
// returns nil.
//
// The reader never skips a message. If the handler returns an error or panics, it is called with
// the same message again after a back-off, without a limit. An error from [Reject] ends the reader
// instead, and ReadStream returns it. To skip a message, return nil.
//
// If its node fails, the reader continues on another one. A reader without a name continues after
// the last message that it handled. A reader with a name continues at the stored offset, so it may
// receive the last few messages again. After a standby site is promoted, the reader continues with
// the first message that it has not seen, whose offset may be lower than that of the previous one.
//
// ReadStream returns a [*Refusal] if the stream does not exist, has been deleted, is a queue, or
// the user may not read it. It returns [ErrClosed] if the client is closed.
//
// After a failover, a reader without a name that has not handled any message starts at its original
// position. After an error from [Reject], the stored offset stays at that message. Deleting the
// stream ends the reader even if the stream is created again.
func (c *Client) ReadStream(ctx context.Context, conf ReaderConfig, handle Handler) error {
	shared, err := conf.resolve()
	if err != nil {
		return err
	}
	pool, finish, err := c.startRun(ctx, shared, handle)
	if err != nil {
		return err
	}
	defer finish()
	r := &streamReader{client: c, conf: conf, pool: pool, from: conf.From}
	return r.run(pool.runCtx)
}

// streamReader is one call of Client.ReadStream. It runs the handler on the calling goroutine.
//
// After any failure, even of the handler, it closes its channel and opens another. That way the
// broker decides where a named reader continues, and an operator can move it past a bad message.
type streamReader struct {
	client *Client
	conf   ReaderConfig
	pool   *workerPool // calls the handler; it starts no workers

	from    Position // where the next channel starts, unless the name has a stored offset
	serial  uint64   // identifies the stream among those that have had its name; 0 if unknown
	cluster string   // ID of the cluster to which from and serial refer

	failedOffset uint64
	failures     int // how many times in a row the message at failedOffset has failed
}

// streamFailure is the reason that a message was not processed.
type streamFailure struct {
	error
	offset uint64
}

func (f *streamFailure) Unwrap() error { return f.error }

func (r *streamReader) run(ctx context.Context) error {
	openedBefore := false
	for lost := 0; ; {
		conn, err := r.client.consumeConn.await(ctx)
		if err != nil {
			return runResult(ctx, err)
		}
		sc, err := r.open(ctx, conn)
		// A lost connection takes room in the quota until the broker notices the loss.
		awaitsRoom := openedBefore && errors.Is(err, ErrQuotaExceeded)
		if errors.Is(err, ErrRefused) && !awaitsRoom {
			return runResult(ctx, fmt.Errorf("client: reading %s: %w", describeStream(r.conf.Stream), err))
		}
		if err == nil {
			openedBefore = true
			err = r.read(ctx, sc)
			if sc.handled {
				lost = 0
			}
		}
		var failure *streamFailure
		var disposition *dispositionError
		switch failed := errors.As(err, &failure); {
		case failed && errors.As(err, &disposition) && disposition.reject:
			return fmt.Errorf("client: reading %s stopped at offset %d: %w", describeStream(r.conf.Stream), failure.offset, failure.error)
		case ctx.Err() != nil:
			return runResult(ctx, err)
		case failed:
			r.backOff(ctx, failure, disposition)
		default:
			r.pool.log.Info("client: reader lost its channel, reopening", "stream", r.conf.Stream, "error", err)
			// Only the channel failed. That may happen again, so back off.
			if conn.Err() == nil {
				lost++
				sleep(ctx, r.client.conf.Reconnect.delay(lost))
			}
		}
	}
}

// backOff counts a failure and waits before the next attempt. requested is nil unless the handler
// used RetryAfter.
func (r *streamReader) backOff(ctx context.Context, failure *streamFailure, requested *dispositionError) {
	if r.failedOffset != failure.offset {
		r.failedOffset, r.failures = failure.offset, 0
	}
	r.failures++
	pause := r.pool.conf.Retry.delay(r.failures)
	if requested != nil {
		pause = requested.pause
	}
	r.pool.log.Warn("client: handler failed, the reader will retry the message", "stream", r.conf.Stream, "offset", failure.offset, "failures", r.failures, "pause", pause, "error", failure.error)
	sleep(ctx, pause)
}

// streamChannel is one AMQP channel of a streamReader.
type streamChannel struct {
	*consumeChannel
	deliveries chan link.Delivery // has room for the prefetch limit
	start      any                // replaces the value of streamReader.from for this channel, unless it is nil
	handled    bool               // a message has been processed
}

var errPrefetchExceeded = errors.New("client: the broker sent more messages than the prefetch limit allows")

// Delivered implements link.Events.
func (sc *streamChannel) Delivered(x link.Delivery) {
	if sc.ctx.Err() != nil {
		return
	}
	select {
	case sc.deliveries <- x:
	default:
		sc.cancel(errPrefetchExceeded)
	}
}

// open opens a channel and starts reading on it.
func (r *streamReader) open(ctx context.Context, conn *connection) (sc *streamChannel, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.conf.DialTimeout)
	defer cancel()
	sc = &streamChannel{consumeChannel: newConsumeChannel(ctx, r.client, r.pool), deliveries: make(chan link.Delivery, r.pool.conf.Prefetch)}
	sc.conn, sc.queue, sc.hasNackBecause = conn, r.conf.Stream, conn.Server.Has(capabilityReasons)
	if sc.ch, err = conn.Open(ctx, sc); err != nil {
		return nil, asRefusal(err)
	}
	if err = r.locate(ctx, sc); err == nil {
		err = r.consume(ctx, sc)
	}
	if err != nil {
		_ = sc.ch.Close(ctx) // fails only if the channel has ended already
		return nil, asRefusal(err)
	}
	return sc, nil
}

// locate replaces a position at the end of the stream with an offset. Otherwise, a reader that lost
// its node before the first message would skip what was published until it had reconnected.
func (r *streamReader) locate(ctx context.Context, sc *streamChannel) error {
	request, err := inspection(sc.conn, r.conf.Stream, r.conf.Partition)
	if err != nil {
		return err
	}
	if !sc.conn.Server.Has(capabilityStreams) {
		if r.conf.Name != "" {
			return errNoStreams("ReaderConfig.Name")
		}
		return nil
	}
	if err := r.crossFork(ctx, sc); err != nil {
		return err
	}
	var found wire.StreamInspectOk
	if err := sc.ch.Call(ctx, request, &found); err != nil {
		return err
	}
	if r.serial != 0 && r.serial != found.Serial {
		return &Refusal{Code: notFound, Reason: "the stream was deleted, and the offsets of its replacement start again at 0", kind: ErrRefused}
	}
	r.serial, r.cluster = found.Serial, sc.conn.Server.ClusterID
	switch offset, isOffset := r.from.value.(int64); {
	case isOffset && uint64(offset) > found.Next:
		// The offset may exist behind an open transaction, so the broker decides where to start.
		sc.start, r.from = r.from.value, FromOffset(found.Next)
	case r.from == FromNext():
		r.from = FromOffset(found.Next)
	case r.from == FromLast():
		r.from = FromOffset(max(found.Next, 1) - 1)
	case isOffset && uint64(offset) < found.First && r.conf.Name == "" && len(r.conf.Filter) == 0:
		r.pool.log.Warn("client: retention has removed messages that the reader has not read", "stream", r.conf.Stream, "offset", offset, "first", found.First)
	}
	return nil
}

// crossFork moves the reader to a cluster that has superseded its previous one. The new cluster
// reuses the offsets of the messages that were lost, so a reader that has read those must go back.
func (r *streamReader) crossFork(ctx context.Context, sc *streamChannel) error {
	if !slices.Contains(sc.conn.Server.Supersedes, r.cluster) {
		return nil
	}
	request := &wire.StreamInspectFork{Queue: r.conf.Stream, Cluster: r.cluster}
	if r.conf.Partition != nil {
		request.Partition = uint32(*r.conf.Partition)
	}
	var fork wire.StreamInspectOk
	if err := sc.ch.Call(ctx, request, &fork); err != nil {
		return err
	}
	// The serial differs if the stream was declared after the fork, and has been declared again.
	offset, isOffset := r.from.value.(int64)
	if isOffset && (uint64(offset) > fork.Next || r.serial != fork.Serial) {
		r.pool.log.Warn("client: a promotion has lost the end of the stream, and its offsets are reused",
			"stream", r.conf.Stream, "offset", offset, "continuing_at", fork.Next)
		r.from = FromOffset(fork.Next)
	}
	r.serial, r.cluster, r.failures = fork.Serial, sc.conn.Server.ClusterID, 0
	return nil
}

func (r *streamReader) consume(ctx context.Context, sc *streamChannel) error {
	h := Headers{headerStreamOffset: cmp.Or(sc.start, r.from.value, "next")}
	h.setIf("x-stream-consumer-name", r.conf.Name, r.conf.Name != "")
	h.setIf("x-stream-filter", r.conf.Filter, len(r.conf.Filter) > 0)
	if r.conf.Partition != nil {
		h["x-stream-partition"] = int64(*r.conf.Partition)
	}
	if r.from == FromNext() { // the broker does not report offsets, so the clock must do
		r.from = FromAge(0)
	}
	return sc.startConsuming(ctx, h)
}

// read handles messages until ctx is done, the channel ends or a message fails. It then closes the
// channel, which stores the offset. It does not cancel the consumer first, because a standby would
// take over and repeat the message that the handler is still working on.
func (r *streamReader) read(ctx context.Context, sc *streamChannel) error {
	var drainer sync.WaitGroup
	drainer.Go(func() {
		select {
		case <-ctx.Done():
			sleep(sc.ctx, r.pool.conf.Drain)
			sc.cancel(errDrainTimeout)
		case <-sc.ctx.Done():
		}
	})
	defer func() {
		sc.cancel(nil)
		drainer.Wait()
		closeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_ = sc.ch.Close(closeCtx) // if this fails, messages are repeated, but none is skipped
	}()
	for ctx.Err() == nil && sc.ctx.Err() == nil {
		select {
		case x := <-sc.deliveries:
			if ctx.Err() != nil {
				return nil
			}
			if err := r.process(sc, x); err != nil {
				return err
			}
		case err := <-sc.ended:
			return asRefusal(err)
		case <-sc.ctx.Done():
		case <-ctx.Done():
		}
	}
	return cmp.Or(sc.ch.Err(), context.Cause(sc.ctx))
}

// process calls the handler for a message, and acknowledges it if the handler succeeds.
func (r *streamReader) process(sc *streamChannel, x link.Delivery) error {
	d := newDelivery(r.client.conf.Codec, x.Content, sc.conn.Server.PlainHeaders)
	offset, ok := d.Headers[headerStreamOffset].(int64)
	if !ok {
		return &streamFailure{error: Reject(cmp.Or(d.decodeErr, errors.New("a message has no offset, so this is not a stream")))}
	}
	delete(d.Headers, headerStreamOffset)
	d.Queue, d.Offset, d.tag, d.channel, d.Failures = sc.queue, uint64(offset), x.Tag, sc.consumeChannel, 0
	if r.failedOffset == d.Offset {
		d.Failures = r.failures
	}
	d.Redelivered = x.Redelivered || d.Failures > 0
	d.Attempt, d.LastAttempt = d.Failures+1, false
	r.from = FromOffset(d.Offset)
	if r.selects(d) {
		if err := r.pool.callHandler(d, func() {}); err != nil {
			return sc.failure(d, err)
		}
	}
	r.from = FromOffset(d.Offset + 1)
	if err := sc.acknowledge(d); err != nil {
		return err
	}
	r.failures, sc.handled = 0, true
	return nil
}

// selects applies the filter again, because that of RabbitMQ lets other messages through.
func (r *streamReader) selects(d *Delivery) bool {
	return len(r.conf.Filter) == 0 || slices.Contains(r.conf.Filter, d.FilterValue)
}

// failure returns the error for a message that was not processed. If the channel has ended, the
// message is not to blame.
func (sc *streamChannel) failure(d *Delivery, err error) error {
	if errors.Is(context.Cause(sc.ctx), ErrTakenAway) {
		return cmp.Or(sc.ch.Err(), ErrTakenAway)
	}
	return &streamFailure{err, d.Offset}
}

// acknowledge acks a message. A transactional reader commits the handler's messages with the ack.
func (sc *streamChannel) acknowledge(d *Delivery) error {
	frames := settlementFrames(&wire.BasicAck{DeliveryTag: d.tag}, d.txMessages)
	if !d.Transactional() {
		return sc.ch.Send(frames)
	}
	// A handler can succeed after Drain has canceled sc.ctx, so ignore that cancellation.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sc.ctx), sc.client.conf.DialTimeout)
	defer cancel()
	err := asRefusal(sc.ch.CallAfter(ctx, frames, &wire.TxCommit{}, &wire.TxCommitOk{}))
	if errors.Is(err, ErrRefused) {
		return &streamFailure{err, d.Offset}
	}
	return err
}
