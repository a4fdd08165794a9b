package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/transport/wire"
)

// Use [context.Cause] to find out why a handler's context was canceled.
var (
	// ErrTakenAway means that the connection or channel that delivered the message was lost, or
	// that the broker has timed out the job. The broker redelivers the message, possibly to another
	// worker. Test for it with [errors.Is].
	ErrTakenAway = errors.New("client: the connection was lost, so the message will be redelivered")

	errHandlerTimeout = errors.New("client: the handler exceeded ConsumerConfig.Timeout")
	errDrainTimeout   = errors.New("client: the consumer is shutting down and the handler exceeded ConsumerConfig.Drain")
	errCancelled      = errors.New("client: the broker canceled the consumer because the queue was deleted, read permission was revoked, or the consumer timeout expired")
)

// consumeChannel is one AMQP channel on which a Consumer receives messages and settles (acks or
// nacks) them. It implements link.Events.
type consumeChannel struct {
	client           *Client
	pool             *workerPool
	conn             *connection
	ch               *link.Channel
	queue            string
	hasNackBecause   bool       // the broker can delay a requeue and record a failure reason
	hasCommitRefused bool       // the broker refuses a commit that has an unroutable message
	hasReports       bool       // the broker takes the results of jobs
	hasRetries       bool       // the broker numbers attempts and can snooze a job
	hasBatches       bool       // the broker supports batches and debounce
	hasCheckpoints   bool       // the broker stores and delivers checkpoints
	renews           bool       // the broker supports renewals, and they are not turned off
	reportsProgress  bool       // the same for progress reports
	ended            chan error // capacity 2, for Cancelled and Ended
	jobs             runningJobs
	stopOnce         sync.Once // for stopDeliveries

	ctx    context.Context // parent of the handlers' contexts; ends with the channel
	cancel context.CancelCauseFunc
	// finished has the values of ctx, and is canceled from the start; see handlerContext.end.
	finished context.Context

	retryTimers sync.WaitGroup // counts the retries whose nack has not been sent
	mu          sync.Mutex     // guards the fields below
	// retries holds the failed messages whose nack is delayed, by delivery tag. It is nil after
	// stopRetries.
	retries map[uint64]pendingRetry
	// returned has an entry for the ID of each message that publishFirst is sending. The entry is
	// nil unless the broker has returned the message.
	returned map[string]error
}

// pendingRetry is a failed message that waits in the client until its timer sends the nack.
type pendingRetry struct {
	timer *time.Timer
	nack  wire.Method
}

func newConsumeChannel(run context.Context, c *Client, pool *workerPool) *consumeChannel {
	cc := &consumeChannel{client: c, pool: pool, ended: make(chan error, 2), retries: map[uint64]pendingRetry{}, returned: map[string]error{}}
	// Keep the context's values but not its cancellation, because handlers may continue during
	// drain.
	cc.ctx, cc.cancel = context.WithCancelCause(context.WithoutCancel(run))
	finished, cancel := context.WithCancel(cc.ctx)
	cancel()
	cc.finished = finished
	return cc
}

// run waits for the channel to end and returns the reason. If ctx ends first, it drains the channel
// and returns nil.
func (cc *consumeChannel) run(ctx context.Context) error {
	defer cc.startRenewing()()
	// Use the heartbeat timeout, so that a lost binding is detected as quickly as a lost node.
	rebindTicker := time.NewTicker(2 * cc.client.conf.Heartbeat)
	defer rebindTicker.Stop()
	for {
		select {
		case err := <-cc.ended:
			_ = cc.ch.Close(ctx) // needed after basic.cancel; otherwise it has ended
			cc.retryTimers.Wait()
			return asRefusal(err)
		case <-ctx.Done():
			cc.drain(context.WithoutCancel(ctx))
			return nil
		case <-rebindTicker.C:
			cc.rebind(ctx)
		}
	}
}

// rebind redeclares the bindings of a Subscribe queue. Deleting an exchange removes them without
// notifying the consumer, which would then never receive another message.
func (cc *consumeChannel) rebind(ctx context.Context) {
	for _, b := range cc.pool.conf.Subscribe {
		b.Queue = cc.queue
		arguments, err := b.Arguments.table()
		if err != nil {
			return // unreachable: subscribe has encoded the same arguments
		}
		ctx, cancel := context.WithTimeout(ctx, cc.client.conf.DialTimeout)
		request, answer := b.methods(arguments.Append(nil))
		err = callOnNewChannel(ctx, cc.conn, b.String(), request, answer)
		cancel()
		if errors.Is(err, ErrRefused) {
			cc.pool.log.Warn("client: cannot restore a subscription's binding, retrying", "error", err)
		}
	}
}

// drain cancels the consumer, waits for the running handlers and closes the channel. The broker
// then requeues the messages that no handler has started, without counting a failure.
func (cc *consumeChannel) drain(ctx context.Context) {
	cc.stopDeliveries()
	for _, nack := range cc.stopRetries() {
		cc.sendSettlement(nack)
	}
	drainTimer := time.AfterFunc(cc.pool.conf.Drain, func() { cc.cancel(errDrainTimeout) })
	defer drainTimer.Stop()
	cc.pool.stopAndWait()
	cc.retryTimers.Wait()
	closeCtx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	_ = cc.ch.Close(closeCtx) // fails only if the channel has ended or the broker is unresponsive
}

// stopDeliveries cancels the consumer. Concurrent calls wait until the first has returned.
func (cc *consumeChannel) stopDeliveries() {
	cc.stopOnce.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(cc.ctx), closeTimeout)
		defer cancel()
		cc.sendRenewal(cc.jobs.beginDrain(time.Now()))
		// An error means that the channel has ended or the connection is unresponsive, so it is
		// ignored.
		_ = cc.ch.Call(ctx, &wire.BasicCancel{ConsumerTag: consumerTag}, &wire.BasicCancelOk{})
	})
}

// stopRetries stops the retry timers, prevents new ones, and returns the nacks that have not been
// sent.
func (cc *consumeChannel) stopRetries() (nacks []wire.Method) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for _, h := range cc.retries {
		if h.timer.Stop() {
			nacks = append(nacks, h.nack)
			cc.retryTimers.Done()
		}
	}
	cc.retries = nil
	return nacks
}

// Delivered implements link.Events.
func (cc *consumeChannel) Delivered(x link.Delivery) {
	d := newDelivery(cc.client.conf.Codec, x.Content, cc.conn.Server.PlainHeaders)
	d.Queue, d.Redelivered, d.tag, d.channel = cc.queue, x.Redelivered, x.Tag, cc
	d.job = &job{tag: x.Tag, receivedAt: time.Now()}
	if cc.hasBatches {
		d.takeBatchHeaders()
	}
	if cc.pool.conf.BrokerIDs {
		d.BrokerID, _ = d.Headers[headerBrokerID].(string)
		delete(d.Headers, headerBrokerID)
	}
	if d.Redelivered && d.Failures == 0 { // some brokers count only for quorum queues
		d.Failures = cc.pool.failures.get(d)
	}
	if !cc.hasRetries || cc.conn.Server.PlainHeaders {
		d.Attempt, d.LastAttempt = d.Failures+1, false
	}
	cc.pool.submit(d)
}

// Cancelled implements link.Events.
func (cc *consumeChannel) Cancelled(string) { cc.ended <- errCancelled }

// Ended implements link.Events.
func (cc *consumeChannel) Ended(cause error) {
	cc.cancel(ErrTakenAway)
	cc.pool.dropChannel(cc)
	cc.stopRetries()
	cc.ended <- cause
}

// Returned implements link.Events. It handles a refused progress report, or records an unroutable
// message for publishFirst. RabbitMQ, and a TriageMQ cluster below feature level 2, commit the
// transaction anyway, and send the basic.return before the commit-ok.
func (cc *consumeChannel) Returned(r link.Return) {
	if (cc.reportsProgress || cc.hasCheckpoints) && r.Exchange == reportExchange {
		cc.jobs.refuse(r)
		return
	}
	m, err := readMessage(r.Exchange, r.Key, r.Properties, nil)
	if err != nil {
		return // unreachable: this client encoded the message
	}
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if _, ok := cc.returned[m.ID]; ok {
		cc.returned[m.ID] = unroutableError(r.Exchange, r.Key)
	}
}

// Confirmed implements link.Events. A transactional channel gets no confirms.
func (cc *consumeChannel) Confirmed(uint64, bool, bool) {}

// settle acks, rejects or retries a delivery, depending on the handler's result.
func (cc *consumeChannel) settle(d *Delivery, outcome error) {
	v, _ := errors.AsType[*dispositionError](outcome)
	revoked := cc.jobs.release(d.job)
	switch {
	case revoked != nil:
		cc.settleRevoked(d, revoked)
	// The broker has requeued the message, or will when the channel closes.
	case cc.ctx.Err() != nil && (outcome != nil || !errors.Is(context.Cause(cc.ctx), errDrainTimeout)):
		cc.pool.log.Debug("client: handler finished after its message was requeued", "queue", cc.queue, "id", d.ID, "cause", context.Cause(cc.ctx), "error", outcome)
	case outcome == nil && cc.pool.limit != nil:
		cc.pool.failures.remove(d)
		cc.sendResult(d)
		cc.pool.limit.ack(cc, d)
	case outcome == nil:
		cc.pool.failures.remove(d)
		cc.sendResult(d)
		refused := cc.sendSettlement(&wire.BasicAck{DeliveryTag: d.tag}, d.txMessages...)
		if isLateCommit(refused) {
			cc.settleRevoked(d, errJobTakenBack)
		} else if refused != nil {
			cc.settle(d, refused)
		}
	case v != nil && v.reject:
		cc.pool.failures.remove(d)
		cc.pool.log.Warn("client: handler rejected a message", "queue", cc.queue, "id", d.ID, "reason", outcome)
		cc.reportFailure(d, outcome)
		cc.sendSettlement(cc.newNack(d.tag, false, 0, outcome))
	case v != nil && v.snooze && cc.hasRetries:
		cc.snooze(d, v)
	default:
		cc.pool.failures.increment(d)
		cc.reportFailure(d, outcome)
		cc.retry(d, v, outcome)
	}
}

// retry requeues a failed message after a delay. If this client declared the queue with a back-off,
// it still requests that delay explicitly, because the queue may have been recreated without one.
func (cc *consumeChannel) retry(d *Delivery, v *dispositionError, reason error) {
	q, declared := cc.client.declaredQueue(cc.queue)
	queueHasBackoff, pause := declared && q.Retry != (Backoff{}), cc.pool.conf.Retry.delay(d.attemptInQueue())
	switch {
	case v != nil:
		pause = v.pause
	case queueHasBackoff && cc.hasNackBecause:
		pause = q.retryDelay(d.attemptInQueue())
	case queueHasBackoff:
		pause = 0
	}
	// With ordered keys, the broker keeps the order and lets the other keys proceed.
	brokerKeepsOrder := q.Keys != nil && q.Keys.Ordered
	if cc.hasNackBecause && (queueHasBackoff || brokerKeepsOrder || cc.pool.conf.Prefetch > 1) {
		cc.logFailure(d, min(pause, delayMax), reason)
		cc.sendSettlement(cc.newNack(d.tag, true, pause, reason))
		return
	}
	nack := cc.newNack(d.tag, true, 0, reason)
	pause = cc.nackAfter(d.tag, pause, nack)
	cc.logFailure(d, pause, reason)
	if pause == 0 {
		cc.sendSettlement(nack)
	}
}

// logFailure logs a failed delivery. The pause is only a minimum, because the client does not know
// the back-off that the broker has from a policy or from the retry defaults.
func (cc *consumeChannel) logFailure(d *Delivery, pause time.Duration, reason error) {
	q, declared := cc.client.declaredQueue(cc.queue)
	limit := q.deliveryLimit()
	message := "client: handler failed" // the queue's delivery limit may be unknown
	switch {
	case !declared:
	case limit < 0 || int64(d.attemptInQueue()) <= limit:
		message = "client: handler failed, message will be retried"
	default:
		message, pause = "client: handler failed, message exceeded the delivery limit", 0
	}
	attributes := []any{"queue", cc.queue, "id", d.ID, "failures", d.attemptInQueue()}
	if pause > 0 {
		attributes = append(attributes, "min_pause", pause.Truncate(time.Millisecond))
	}
	cc.pool.log.Warn(message, append(attributes, "error", reason)...)
}

// newNack returns the method that nacks a message. For TriageMQ, it includes the retry delay and
// the reason, which is stored if the message is dead-lettered.
func (cc *consumeChannel) newNack(tag uint64, requeue bool, pause time.Duration, reason error) wire.Method {
	if !cc.hasNackBecause {
		return &wire.BasicNack{DeliveryTag: tag, Requeue: requeue}
	}
	text, _ := describeFailure(reason)
	return &wire.BasicNackBecause{
		DeliveryTag: tag, Requeue: requeue, PauseMillis: uint32(min(pause, delayMax).Milliseconds()), Reason: []byte(text),
	}
}

// nackAfter holds a failed message in the client and sends its nack after a delay. It is used if
// the broker cannot delay the message, or if later messages must not overtake it (Prefetch 1).
//
// If such messages already take up half of the prefetch limit, the delay is cut to Retry.Min.
// Longer delays would starve other messages, and a zero delay would take a burst of failures to the
// delivery limit almost immediately. The delay never exceeds Retry.Max, so that the broker's
// consumer timeout does not expire.
//
// It returns the delay. If that is 0, the caller must send the nack.
func (cc *consumeChannel) nackAfter(tag uint64, pause time.Duration, nack wire.Method) time.Duration {
	pause = min(pause, cc.pool.conf.Retry.Max)
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if len(cc.retries) >= max(cc.pool.conf.Prefetch/2, 1) {
		pause = min(pause, cc.pool.conf.Retry.Min)
	}
	if pause <= 0 || cc.retries == nil {
		return 0
	}
	cc.retryTimers.Add(1)
	cc.retries[tag] = pendingRetry{nack: nack, timer: time.AfterFunc(pause, func() {
		defer cc.retryTimers.Done()
		cc.mu.Lock()
		delete(cc.retries, tag)
		cc.mu.Unlock()
		cc.sendSettlement(nack)
	})}
	return pause
}

// sendSettlement sends an ack or nack. For a transactional consumer, it commits the settlement
// together with the handler's messages. If those messages are refused, it returns the error, and
// the delivery is still unacked.
func (cc *consumeChannel) sendSettlement(settlement wire.Method, messages ...encodedMessage) (refused error) {
	if cc.pool.runCtx.Err() != nil {
		// Otherwise the broker would fill the free slot with a message that no handler takes.
		cc.stopDeliveries()
	}
	if !cc.pool.conf.Transactional {
		_ = cc.ch.Send(settlementFrames(settlement, messages)) // after an error, it is redelivered
		return nil
	}
	// A handler can succeed after Drain has canceled cc.ctx, so ignore that cancellation.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(cc.ctx), cc.client.conf.DialTimeout)
	defer cancel()
	if len(messages) > 0 && !cc.hasCommitRefused {
		if err := cc.publishFirst(ctx, messages); err != nil {
			return err
		}
		messages = nil
	}
	err := asRefusal(cc.ch.CallAfter(ctx, settlementFrames(settlement, messages), &wire.TxCommit{}, &wire.TxCommitOk{}))
	switch {
	case errors.Is(err, ErrRefused) && len(messages) > 0 && cc.ch.Err() == nil:
		return err
	case errors.Is(err, ErrRefused): // likely to recur, so an operator must act
		cc.pool.log.Error("client: transaction refused, message will be redelivered", "queue", cc.queue, "outputs", len(messages), "error", err)
	case err != nil:
		cc.pool.log.Info("client: transaction interrupted, message will be redelivered unless the commit succeeded", "queue", cc.queue, "error", err)
	}
	return nil
}

// settlementFrames returns the frames of a handler's messages, followed by its ack or nack. If a
// message has a unique key, the ack comes first, because the job itself may hold that key.
func settlementFrames(settlement wire.Method, messages []encodedMessage) link.Frames {
	return func(dst []byte, channel uint16, frameMax uint32) []byte {
		if slices.ContainsFunc(messages, hasUniqueKey) {
			return appendPublishes(wire.AppendMethod(dst, channel, settlement), channel, frameMax, messages)
		}
		return wire.AppendMethod(appendPublishes(dst, channel, frameMax, messages), channel, settlement)
	}
}

// publishFirst commits the handler's messages in a transaction of their own, before the ack. It is
// for brokers that commit a transaction even if one of its messages is unroutable. If a message is
// returned, publishFirst fails and so does the delivery. The routable messages are then published
// again by the next attempt.
func (cc *consumeChannel) publishFirst(ctx context.Context, messages []encodedMessage) error {
	cc.mu.Lock()
	for _, o := range messages {
		cc.returned[o.id] = nil
	}
	cc.mu.Unlock()
	err := asRefusal(cc.ch.CallAfter(ctx, func(dst []byte, channel uint16, frameMax uint32) []byte {
		return appendPublishes(dst, channel, frameMax, messages)
	}, &wire.TxCommit{}, &wire.TxCommitOk{}))
	cc.mu.Lock()
	defer cc.mu.Unlock()
	for _, o := range messages {
		err = cmp.Or(err, cc.returned[o.id])
		delete(cc.returned, o.id)
	}
	return err
}
