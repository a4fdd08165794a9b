package client

import (
	"cmp"
	"container/list"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/triagemq/triagemq/client/internal/link"
)

// PublisherConfig configures a [Publisher]. [Client.Publish] uses the zero value.
type PublisherConfig struct {
	// InFlight is the maximum number of unconfirmed messages. Publishing blocks at this limit. The
	// default is 1,024 and the maximum is 2,048.
	InFlight int

	// InFlightBytes is the maximum total body size of the unconfirmed messages. A single larger
	// message is still sent, on its own. The default is 16 MiB.
	InFlightBytes int

	// Producer is a stable name, of at most 200 bytes, that extends deduplication across restarts
	// of your program. If it is set, you must number each message with Message.Sequence. The broker
	// enqueues each number only once. Do not use the row IDs of a database, which are not in the
	// order of commits and repeat after a restore. For an outbox, use package outbox.
	//
	// If Producer is empty, the Publisher generates a name and numbers the messages itself. That
	// prevents duplicates only for the lifetime of the Publisher.
	Producer string

	// Epoch fences off older processes that use the same Producer. After the broker has seen an
	// epoch, it refuses messages from lower epochs. Sequence numbers start over in each epoch.
	Epoch uint64

	// NoRepeat affects only brokers that cannot recognize a resent message, such as RabbitMQ. If it
	// is set, messages that are unconfirmed when a connection is lost fail with
	// [ErrUnknownOutcome]. Otherwise they are resent, and may be duplicated.
	NoRepeat bool
}

const (
	inFlightMax          = 2048 // half of the broker's deduplication window
	producerBytesMax     = 200  // the name is part of generated message IDs
	defaultInFlight      = 1024
	defaultInFlightBytes = 16 << 20
)

func (c PublisherConfig) resolve() (PublisherConfig, error) {
	c.InFlight = cmp.Or(c.InFlight, defaultInFlight)
	c.InFlightBytes = cmp.Or(c.InFlightBytes, defaultInFlightBytes)
	switch {
	case c.InFlight < 1 || c.InFlight > inFlightMax:
		return c, fmt.Errorf("client: PublisherConfig.InFlight must be between 1 and %d", inFlightMax)
	case c.InFlightBytes < 1:
		return c, errors.New("client: PublisherConfig.InFlightBytes must be positive")
	case len(c.Producer) > producerBytesMax:
		return c, fmt.Errorf("client: PublisherConfig.Producer must be at most %d bytes long", producerBytesMax)
	case c.Producer == "" && c.Epoch > 0:
		return c, errors.New("client: PublisherConfig.Epoch requires PublisherConfig.Producer")
	}
	return c, nil
}

// Publisher publishes messages with confirms. If its connection is lost, it reconnects and resends
// the unconfirmed messages in their original order. TriageMQ recognizes resent messages and
// enqueues each one only once.
//
// A Publisher is safe for concurrent use. Messages from one goroutine arrive in the order in which
// they were published.
type Publisher struct {
	// Three parties share the state under mu. Callers add messages to the unconfirmed set, the
	// publishChannel settles them, and run replaces the channel when it ends.

	client       *Client
	conf         PublisherConfig
	id           string // the producer name
	autoSequence bool   // the Publisher assigns sequence numbers itself
	cancel       context.CancelFunc

	isolatedMu sync.Mutex // held while isolated is being created

	mu          sync.Mutex // guards the fields below; release it with Publisher.unlock
	unconfirmed unconfirmedSet
	channel     *publishChannel // nil while there is no channel
	sequence    uint64
	sendSingly  int            // number of messages to send one at a time; see failOffender
	completed   []*publication // have a result, but their hooks have not run yet
	waiters     list.List      // *waiter values in FIFO order
	idle        chan struct{}  // closed when nothing is unconfirmed; nil unless Close is waiting
	isolated    *Publisher     // for forbidden destinations (sendIsolated); nil until needed
	closed      bool
}

// waiter is a publication (a message that is being published) that is waiting for room within the
// in-flight limits.
type waiter struct {
	pub     *publication
	element *list.Element // in Publisher.waiters; nil once it has been removed
	ready   chan struct{} // closed when the publication is admitted or err is set
	err     error
}

// Publisher returns a new Publisher with the given settings. Most programs can use [Client.Publish]
// instead. Close the Publisher when you no longer need it; [Client.Close] also closes it.
func (c *Client) Publisher(conf PublisherConfig) (*Publisher, error) {
	conf, err := conf.resolve()
	if err != nil {
		return nil, err
	}
	p := &Publisher{client: c, conf: conf, id: conf.Producer, autoSequence: conf.Producer == "", unconfirmed: unconfirmedSet{firstTag: 1}}
	if p.autoSequence {
		p.id = rand.Text()[:16] // 80 bits
	}
	ctx, cancel := context.WithCancel(c.ctx)
	p.cancel = cancel
	c.trackPublisher(p, true)
	started := c.spawn(func(context.Context) {
		defer c.trackPublisher(p, false)
		p.run(ctx)
	})
	if !started {
		c.trackPublisher(p, false)
		cancel()
		return nil, ErrClosed
	}
	return p, nil
}

// trackPublisher adds or removes a Publisher in the set that Client.Close closes.
func (c *Client) trackPublisher(p *Publisher, open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if open {
		c.publishers[p] = true
	} else {
		delete(c.publishers, p)
	}
}

// Publish publishes a message and waits for the broker to confirm it. The result is one of the
// following:
//
//   - nil: the message is in all its queues, and on disk on a majority of the nodes.
//   - An error that wraps [ErrRefused]: the message is not in any queue.
//   - An error that wraps [ErrUnknownOutcome]: the message was sent, but no confirm arrived,
//     usually because ctx was done first. The client does not resend it.
//   - Any other error: the message was not sent.
func (p *Publisher) Publish(ctx context.Context, m Message) error {
	r, err := p.Send(ctx, m)
	if err != nil {
		return err
	}
	return p.waitOrResend(ctx, m, r)
}

// PublishAll publishes several messages and waits for all their confirms. It is much faster than
// calling Publish in a loop.
//
// Each message succeeds or fails independently; use [Client.Tx] to publish atomically. The returned
// error joins one [*MessageError] for each message that failed.
//
// The exception is a completion job (Message.AfterBatch). It is not sent if an earlier message that
// is a member of its batch has failed, because the batch could then succeed without that member.
func (p *Publisher) PublishAll(ctx context.Context, messages ...Message) error {
	receipts := make([]*Receipt, len(messages))
	publications := make([]*publication, len(messages))
	var errs []error
	lacksMember := map[string]bool{} // by the name of the batch
	fail := func(i int, err error) {
		errs = append(errs, &MessageError{i, err})
		lacksMember[publications[i].batch] = true
	}
	awaited := 0
	awaitBefore := func(end int) {
		for ; awaited < end; awaited++ {
			if receipts[awaited] == nil {
				continue
			}
			if err := p.waitOrResend(ctx, messages[awaited], receipts[awaited]); err != nil {
				fail(awaited, err)
			}
		}
	}
	sending := 0
	// This is a callback, because the OnPublish hooks can make a message a completion job.
	checkMembers := func(batch string) error {
		awaitBefore(sending)
		if lacksMember[batch] {
			return fmt.Errorf("client: message not sent: publishing a member of batch %q has failed", batch)
		}
		return nil
	}
	for i, m := range messages {
		sending = i
		publications[i] = newPublication(&m)
		publications[i].checkMembers = checkMembers
		var err error
		if receipts[i], err = p.send(ctx, m, publications[i]); err != nil {
			fail(i, err)
		}
	}
	awaitBefore(len(messages))
	return errors.Join(errs...)
}

// waitOrResend waits for the result of a publish, and withdraws the message if ctx ends first. If
// the message's delay exchange has been deleted, it publishes the message once more.
func (p *Publisher) waitOrResend(ctx context.Context, m Message, r *Receipt) error {
	err := r.waitOrWithdraw(ctx)
	if !p.client.lostDelayExchange(r.pub, err) {
		return err
	}
	if r, err = p.Send(ctx, m); err != nil {
		return err
	}
	return r.waitOrWithdraw(ctx)
}

// MessageError is the error for one of the messages passed to [Publisher.PublishAll].
type MessageError struct {
	Index int // position of the message in the argument list
	Err   error
}

func (e *MessageError) Error() string { return fmt.Sprintf("message %d: %v", e.Index, e.Err) }
func (e *MessageError) Unwrap() error { return e.Err }

// Send publishes a message without waiting for the confirm. The result is reported only through the
// [Receipt], so a failure goes unnoticed unless you check it. If Send returns an error, the message
// was not sent.
//
// Send blocks while the in-flight limits are reached. It also waits for a round trip to the broker
// in a few cases, such as the first message to an exchange, and once per second for each
// destination of delayed messages. For a completion job, it waits for the results of the members
// that are in flight, but sends the job even if they have failed.
func (p *Publisher) Send(ctx context.Context, m Message) (*Receipt, error) {
	return p.send(ctx, m, newPublication(&m))
}

// send is Send with a new publication that the caller provides.
func (p *Publisher) send(ctx context.Context, m Message, pub *publication) (*Receipt, error) {
	switch {
	case !p.autoSequence && m.Sequence == 0:
		return nil, errors.New("client: Message.Sequence must be 1 or greater when PublisherConfig.Producer is set")
	case p.autoSequence && m.Sequence != 0:
		return nil, errSequence
	}
	if p.client.forbidden.has(m.permissionKey()) && p.conf.InFlight > 1 {
		return p.sendIsolated(ctx, m, pub)
	}
	err := p.client.prepare(ctx, m, pub)
	if err == nil {
		err = p.enqueue(ctx, pub)
	}
	if err != nil {
		pub.finish(err)
		return nil, err
	}
	pub.receipt = Receipt{p, pub}
	return &pub.receipt, nil
}

// enqueue adds a publication to the unconfirmed set, and waits for room if necessary.
func (p *Publisher) enqueue(ctx context.Context, pub *publication) error {
	w, err := p.addOrWait(pub)
	if w == nil {
		return err
	}
	select {
	case <-w.ready:
		return w.err
	case <-ctx.Done():
	}
	if p.cancelWait(w) {
		return p.client.publishConn.withConnectError(fmt.Errorf("client: message not sent: too many unconfirmed messages: %w", context.Cause(ctx)))
	}
	return w.err // the wait ended just as ctx did
}

// addOrWait adds the publication to the unconfirmed set and returns nil. If there is no room, or
// other publications are already waiting, it returns a waiter instead.
func (p *Publisher) addOrWait(pub *publication) (*waiter, error) {
	p.mu.Lock()
	defer p.unlock()
	switch {
	case p.closed:
		return nil, ErrClosed
	case p.waiters.Len() == 0 && p.hasRoom(pub):
		p.add(pub)
		p.sendWaiting()
		return nil, nil
	}
	w := &waiter{pub: pub, ready: make(chan struct{})}
	w.element = p.waiters.PushBack(w)
	return w, nil
}

// hasRoom reports whether the publication fits within the in-flight limits. A message always fits
// if nothing else is in flight. The caller must hold p.mu.
func (p *Publisher) hasRoom(pub *publication) bool {
	return p.unconfirmed.count == 0 || p.unconfirmed.count < p.conf.InFlight && p.unconfirmed.bytes+pub.size() <= p.conf.InFlightBytes
}

// add assigns the sequence number and adds the publication to the unconfirmed set, from which
// sendWaiting sends it. The caller must hold p.mu.
func (p *Publisher) add(pub *publication) {
	if p.autoSequence {
		p.sequence++
		pub.sequence = p.sequence
	}
	p.unconfirmed.add(pub)
}

// cancelWait removes a waiter from the queue. It returns false if the waiter has already been
// removed.
func (p *Publisher) cancelWait(w *waiter) bool {
	p.mu.Lock()
	defer p.unlock()
	if w.element == nil {
		return false
	}
	p.waiters.Remove(w.element)
	w.element = nil
	p.unconfirmed.freed = true // a large message may have held up smaller ones
	return true
}

// admitWaiters admits waiting publications in order while they fit, and signals Close when nothing
// is unconfirmed. The caller must hold p.mu.
func (p *Publisher) admitWaiters() {
	for p.unconfirmed.freed {
		p.unconfirmed.freed = false
		for e := p.waiters.Front(); e != nil; e = p.waiters.Front() {
			w := e.Value.(*waiter)
			if !p.closed && !p.hasRoom(w.pub) {
				break
			}
			p.waiters.Remove(e)
			if w.element = nil; p.closed {
				w.err = ErrClosed
			} else {
				p.add(w.pub)
			}
			close(w.ready)
		}
		p.sendWaiting()
	}
	if p.idle != nil && p.unconfirmed.count == 0 {
		close(p.idle)
		p.idle = nil
	}
}

// errSequence rejects a sequence number without a producer name. The number would have no effect,
// and the application would wrongly rely on deduplication.
var errSequence = errors.New("client: Message.Sequence requires a Publisher with PublisherConfig.Producer")

// Receipt reports the result of a message that was published with [Publisher.Send].
type Receipt struct {
	publisher *Publisher
	pub       *publication
}

// Done returns a channel that is closed when the result is known.
func (r *Receipt) Done() <-chan struct{} { return r.pub.done.channel() }

// Wait blocks until the result is known, and returns it as [Publisher.Publish] does. If ctx is done
// first, Wait returns the context's error. The message is then still in flight, and you can call
// Wait again.
func (r *Receipt) Wait(ctx context.Context) error {
	if r.pub.done.hasBeenSet() {
		return r.pub.err
	}
	select {
	case <-r.Done():
		return r.pub.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// waitOrWithdraw is like Wait, but withdraws the message if ctx ends first.
func (r *Receipt) waitOrWithdraw(ctx context.Context) error {
	if r.pub.done.hasBeenSet() {
		return r.pub.err
	}
	select {
	case <-r.Done():
	case <-ctx.Done():
		r.publisher.withdraw(r.pub, context.Cause(ctx))
		<-r.Done()
	}
	return r.pub.err
}

// withdraw gives up on a publication, unless its result has just arrived.
func (p *Publisher) withdraw(pub *publication, cause error) {
	p.mu.Lock()
	defer p.unlock()
	if !pub.maybeReceived {
		cause = p.client.publishConn.withConnectError(fmt.Errorf("client: message not sent: %w", cause))
	}
	p.giveUp(pub, cause)
}

// giveUp fails a publication that the broker has not confirmed. The error wraps ErrUnknownOutcome
// if the message was sent. The caller must hold p.mu.
func (p *Publisher) giveUp(pub *publication, cause error) {
	if !p.unconfirmed.withdraw(pub) {
		return
	}
	if pub.maybeReceived {
		cause = unknownOutcome(cause)
	}
	p.complete(pub, cause)
}

// complete sets a publication's result, and leaves its hooks for unlock to run. Setting the result
// under the lock ensures that every Receipt is done before Close returns. The caller must hold
// p.mu.
func (p *Publisher) complete(pub *publication, outcome error) {
	pub.setResult(outcome)
	if len(pub.hooks) > 0 {
		p.completed = append(p.completed, pub)
	}
}

// unlock admits waiters, releases p.mu, and then runs the hooks of the publications that have
// completed. Hooks run without the lock, so that they may call the client.
func (p *Publisher) unlock() {
	p.admitWaiters()
	completed := p.completed
	p.completed = nil
	p.mu.Unlock()
	for _, pub := range completed {
		pub.runHooks()
	}
}

// Close waits for the outstanding confirms and then stops the Publisher. If ctx is done first,
// Close returns an error. The remaining messages then fail with [ErrUnknownOutcome] if they were
// sent, and with [ErrClosed] if they were not.
func (p *Publisher) Close(ctx context.Context) error {
	defer p.cancel()
	p.mu.Lock()
	p.closed, p.unconfirmed.freed = true, true // makes unlock fail the waiters
	if p.idle == nil {
		p.idle = make(chan struct{})
	}
	idle, isolated := p.idle, p.isolated
	p.unlock()
	if isolated != nil {
		// Callers of Send get any errors through their receipts.
		defer func() { _ = isolated.Close(ctx) }()
	}
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.unlock()
	if p.unconfirmed.count == 0 {
		return nil
	}
	return fmt.Errorf("client: closed with unconfirmed messages (%d): %w", p.unconfirmed.count, context.Cause(ctx))
}

// run keeps a channel open until the Publisher is closed.
func (p *Publisher) run(ctx context.Context) {
	defer p.abort()
	for {
		conn, err := p.client.publishConn.await(ctx)
		if err != nil {
			return
		}
		pc, err := p.openChannel(ctx, conn)
		if err != nil {
			if ctx.Err() == nil {
				p.client.conf.Logger.Warn("client: cannot open a channel for publishing, retrying", "addr", conn.addr, "error", err)
			}
			sleep(ctx, p.client.conf.Reconnect.delay(1))
			continue
		}
		p.attach(pc)
		p.detach(pc, pc.run(ctx))
	}
}

func (p *Publisher) attach(pc *publishChannel) {
	p.mu.Lock()
	defer p.unlock()
	p.channel = pc
	p.sendWaiting()
}

// detach handles the end of a channel. The unconfirmed messages are resent on the next channel,
// except for those that failOffender or PublisherConfig.NoRepeat fails.
func (p *Publisher) detach(pc *publishChannel, cause error) {
	p.mu.Lock()
	defer p.unlock()
	p.channel = nil
	var refused *Refusal
	var x *link.Error
	if reason := asRefusal(cause); errors.As(reason, &refused) && errors.As(cause, &x) {
		p.failOffender(refused, x.Connection, pc.conn.Server.Product == productTriageMQ)
	} else if p.conf.NoRepeat && !pc.deduplicates {
		for _, x := range p.unconfirmed.unsettled() {
			p.giveUp(x, reason)
		}
	}
	p.unconfirmed.channelLost()
}

// failOffender finds and fails the offender, the message that made the broker close the channel.
// The other messages are resent. The caller must hold p.mu.
//
// If the broker responds in order, as TriageMQ does, the offender is the oldest unconfirmed
// message. Otherwise the offender is known only if it was alone in flight, so the messages are
// resent one at a time to find it. If the whole connection was closed, another channel may have
// caused that, so a message is failed only if it has been sent before.
func (p *Publisher) failOffender(reason *Refusal, connectionClosed, ordered bool) {
	unsettled := p.unconfirmed.unsettled()
	offender := -1
	if ordered = ordered && !connectionClosed; ordered {
		// Direct replies overtake other messages, so skip them.
		offender = slices.IndexFunc(unsettled, func(pub *publication) bool { return !pub.isDirectReply() })
	}
	if offender < 0 {
		if p.sendSingly = len(unsettled); p.sendSingly != 1 || connectionClosed && unsettled[0].sendCount == 1 {
			return
		}
		offender = 0
	}
	p.sendSingly = 0
	pub := unsettled[offender]
	p.refuse(pub, reason)
	switch reason.Code {
	case notFound:
		// The exchange has been deleted since it was checked.
		p.client.existence.invalidate(describeExchange(pub.message.Exchange))
	case accessRefused:
		p.client.forbidden.add(pub.message.permissionKey())
	default:
		return
	}
	if !ordered {
		return
	}
	// Later messages to the same destination would each close another channel, so fail them now.
	for _, other := range slices.Concat(unsettled[offender+1:], p.unconfirmed.waiting) {
		// The broker ignored everything after the offender. It can have received a later message
		// only if that message was also sent on an earlier channel.
		if other.sendCount <= 1 && other.message.permissionKey() == pub.message.permissionKey() {
			p.refuse(other, reason)
		}
	}
}

// refuse fails a publication with the broker's refusal. The caller must hold p.mu.
func (p *Publisher) refuse(pub *publication, reason *Refusal) {
	if p.unconfirmed.withdraw(pub) {
		p.complete(pub, reason)
	}
}

// abort fails all remaining publications when the Publisher stops.
func (p *Publisher) abort() {
	p.mu.Lock()
	defer p.unlock()
	p.closed, p.unconfirmed.freed = true, true
	p.unconfirmed.channelLost()
	for _, pub := range slices.Clone(p.unconfirmed.waiting) {
		p.giveUp(pub, ErrClosed)
	}
}

// sendWaiting sends the waiting publications if there is a channel and it is not blocked. The
// caller must hold p.mu.
func (p *Publisher) sendWaiting() {
	for p.channel != nil && !p.channel.blocked && len(p.unconfirmed.waiting) > 0 {
		if p.sendSingly > 0 {
			if len(p.unconfirmed.unsettled()) > 0 {
				return
			}
			p.sendSingly--
		}
		pub := p.unconfirmed.waiting[0]
		if err := p.channel.conn.checkSupport(&pub.message); err != nil {
			p.giveUp(pub, err)
			continue
		}
		switch err := p.channel.send(pub); {
		case errors.Is(err, link.ErrFrameSize):
			p.giveUp(pub, fmt.Errorf("client: message not sent: %w", err))
		case err != nil:
			return // the channel has ended, and detach will requeue what was sent
		default:
			p.unconfirmed.next()
		}
	}
}
