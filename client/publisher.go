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

// PublisherConfig bounds a Publisher and names it. The zero value is what Client.Publish uses.
type PublisherConfig struct {
	InFlight      int // messages without an outcome at a time: 1,024, at most 2,048. Publish waits for room
	InFlightBytes int // of bodies: 16 MiB. One message may exceed it alone

	// Producer names a producer whose messages are numbered by the application (Message.Sequence), so that what it publishes again after a restart is taken once: the id of a
	// row in an outbox table, say. Epoch shuts out a former process of the same name: an older one is refused, and a newer one begins its numbers anew. Without a name
	// the Publisher draws one and counts by itself, which covers everything but the end of the process. See docs/client.md.
	Producer string
	Epoch    uint64

	// NoRepeat: after a lost connection, report ErrUnknownOutcome instead of publishing again, where the broker does not recognise repetitions. TriageMQ does; RabbitMQ does not,
	// and may then have a message twice.
	NoRepeat bool
}

const (
	inFlightMax     = 2048 // half of the window in which the broker remembers a producer's numbers
	producerMax     = 200  // bytes: it is a part of messages' ids
	defaultInFlight = 1024
	defaultBytes    = 16 << 20
)

func (c PublisherConfig) resolve() (PublisherConfig, error) {
	c.InFlight = cmp.Or(c.InFlight, defaultInFlight)
	c.InFlightBytes = cmp.Or(c.InFlightBytes, defaultBytes)
	switch {
	case c.InFlight < 1 || c.InFlight > inFlightMax:
		return c, fmt.Errorf("client: PublisherConfig.InFlight is 1 to %d", inFlightMax)
	case c.InFlightBytes < 1:
		return c, errors.New("client: PublisherConfig.InFlightBytes is positive")
	case len(c.Producer) > producerMax:
		return c, fmt.Errorf("client: PublisherConfig.Producer has at most %d bytes", producerMax)
	case c.Producer == "" && c.Epoch > 0:
		return c, errors.New("client: PublisherConfig.Epoch belongs to a Producer")
	}
	return c, nil
}

// Publisher publishes with confirms. When its connection is lost it takes another one and publishes again what has no outcome, in the old order; TriageMQ recognises what
// it has already. Its methods may be called by any goroutine; messages that one goroutine publishes one after the other arrive in that order.
//
// It is driven from three sides, under one lock: callers add messages to the flight, the outlet (one channel of one connection) settles them, run replaces the outlet.
type Publisher struct {
	c    *Client
	conf PublisherConfig
	id   string // of the producer
	own  bool   // the numbers are counted here
	end  context.CancelFunc

	making sync.Mutex // held while aside is made

	mu       sync.Mutex // guards what follows; given back by release
	flight   flight
	outlet   *outlet // nil while there is no channel
	sequence uint64
	wary     int            // so many are sent one at a time: one of them cost the last channel
	over     []*publication // have their outcome, and were not told yet
	turns    list.List      // of *turn: who waits for room, in the order in which they came
	idle     chan struct{}  // closed when nothing is in flight any more; nil while nobody wants to know
	aside    *Publisher     // see sendAside; nil until it is needed
	closed   bool
}

// turn is a publication that waits for room.
type turn struct {
	x     *publication
	place *list.Element // in turns; nil once it has come
	came  chan struct{} // closed when it was taken, or err says why not
	err   error
}

// Publisher makes a Publisher. Close it when it is not needed any more, or the Client in the end. Most programs need none: Client.Publish has one.
func (c *Client) Publisher(conf PublisherConfig) (*Publisher, error) {
	conf, err := conf.resolve()
	if err != nil {
		return nil, err
	}
	p := &Publisher{c: c, conf: conf, id: conf.Producer, own: conf.Producer == "", flight: flight{first: 1}}
	if p.own {
		p.id = rand.Text()[:16] // 80 bits
	}
	ctx, cancel := context.WithCancel(c.ctx)
	p.end = cancel
	c.note(p, true)
	begun := c.spawn(func(context.Context) {
		defer c.note(p, false)
		p.run(ctx)
	})
	if !begun {
		c.note(p, false)
		cancel()
		return nil, ErrClosed
	}
	return p, nil
}

// note keeps the publishers that Client.Close closes.
func (c *Client) note(p *Publisher, open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if open {
		c.publishers[p] = true
	} else {
		delete(c.publishers, p)
	}
}

// Publish returns nil once the message is confirmed: in all its queues, on the disks of a majority. ErrRefused and ErrUnroutable: it is in none. ErrUnknownOutcome: ctx ended after
// it was sent; it is not sent again. Any other error: it was not sent.
func (p *Publisher) Publish(ctx context.Context, m Message) error {
	r, err := p.Send(ctx, m)
	if err != nil {
		return err
	}
	return p.insist(ctx, m, r)
}

// PublishAll publishes messages together and waits for all of them: much faster than one after the other. The error joins those of the messages that failed, each a *MessageError
// with its place.
func (p *Publisher) PublishAll(ctx context.Context, messages ...Message) error {
	receipts := make([]*Receipt, len(messages))
	var errs []error
	for i, m := range messages {
		var err error
		if receipts[i], err = p.Send(ctx, m); err != nil {
			errs = append(errs, &MessageError{i, err})
		}
	}
	for i, r := range receipts {
		if r == nil {
			continue
		}
		if err := p.insist(ctx, messages[i], r); err != nil {
			errs = append(errs, &MessageError{i, err})
		}
	}
	return errors.Join(errs...)
}

// insist waits for an outcome, and gives the message up with its context. Where the exchange in which it was to be delayed is gone, it publishes it once more.
func (p *Publisher) insist(ctx context.Context, m Message, r *Receipt) error {
	err := r.insist(ctx)
	if !p.c.isDetour(r.x, err) {
		return err
	}
	if r, err = p.Send(ctx, m); err != nil {
		return err
	}
	return r.insist(ctx)
}

// MessageError is what became of one message of several.
type MessageError struct {
	Index int // in the arguments
	Err   error
}

func (e *MessageError) Error() string { return fmt.Sprintf("message %d: %v", e.Index, e.Err) }
func (e *MessageError) Unwrap() error { return e.Err }

// Send publishes without waiting for the outcome, which the Receipt tells. It waits while as much is in flight as the Publisher allows, and where it has to ask the broker: for an exchange at its first
// message, for the way of delayed ones once a second. An error says that the message was not taken.
func (p *Publisher) Send(ctx context.Context, m Message) (*Receipt, error) {
	x := &publication{sequence: m.Sequence, done: make(chan struct{})}
	switch {
	case !p.own && m.Sequence == 0:
		return nil, errors.New("client: the messages of a named producer are numbered by the application: set Message.Sequence, from 1 on")
	case p.own && m.Sequence != 0:
		return nil, errSequence
	}
	if p.c.forbidden.has(m.place()) && p.conf.InFlight > 1 {
		return p.sendAside(ctx, m)
	}
	err := p.c.prepare(ctx, m, x)
	if err == nil {
		err = p.enter(ctx, x)
	}
	if err != nil {
		x.finish(err)
		return nil, err
	}
	return &Receipt{p, x}, nil
}

// enter takes a publication into the flight when its turn has come.
func (p *Publisher) enter(ctx context.Context, x *publication) error {
	t, err := p.queueUp(x)
	if t == nil {
		return err
	}
	select {
	case <-t.came:
		return t.err
	case <-ctx.Done():
	}
	if p.leave(t) {
		return p.c.publishing.explain(fmt.Errorf("client: not sent, as too much is in flight: %w", context.Cause(ctx)))
	}
	return t.err // its turn came at the same moment
}

// queueUp takes the publication, or returns its turn where others wait already, or there is no room.
func (p *Publisher) queueUp(x *publication) (*turn, error) {
	p.mu.Lock()
	defer p.release()
	switch {
	case p.closed:
		return nil, ErrClosed
	case p.turns.Len() == 0 && p.hasRoom(x):
		p.take(x)
		p.pump()
		return nil, nil
	}
	t := &turn{x: x, came: make(chan struct{})}
	t.place = p.turns.PushBack(t)
	return t, nil
}

// hasRoom: one message may exceed the bound alone. The lock is held.
func (p *Publisher) hasRoom(x *publication) bool {
	return p.flight.count == 0 || p.flight.count < p.conf.InFlight && p.flight.bytes+x.size() <= p.conf.InFlightBytes
}

// take numbers a publication; pump sends it. The lock is held.
func (p *Publisher) take(x *publication) {
	if p.own {
		p.sequence++
		x.sequence = p.sequence
	}
	p.flight.take(x)
}

// leave gives a turn up; false where it has come.
func (p *Publisher) leave(t *turn) bool {
	p.mu.Lock()
	defer p.release()
	if t.place == nil {
		return false
	}
	p.turns.Remove(t.place)
	t.place = nil
	p.flight.freed = true // it may have been large, and have kept smaller ones waiting
	return true
}

// admit gives room that has become free to those that wait for it, and tells who waits for the end. The lock is held.
func (p *Publisher) admit() {
	for p.flight.freed {
		p.flight.freed = false
		for e := p.turns.Front(); e != nil; e = p.turns.Front() {
			t := e.Value.(*turn)
			if !p.closed && !p.hasRoom(t.x) {
				break
			}
			p.turns.Remove(e)
			if t.place = nil; p.closed {
				t.err = ErrClosed
			} else {
				p.take(t.x)
			}
			close(t.came)
		}
		p.pump()
	}
	if p.idle != nil && p.flight.count == 0 {
		close(p.idle)
		p.idle = nil
	}
}

// errSequence: without a name the number would mean nothing, and the application would rely on it.
var errSequence = errors.New("client: Message.Sequence is for publishers with a name: set PublisherConfig.Producer")

// Receipt tells the outcome of one message.
type Receipt struct {
	p *Publisher
	x *publication
}

// Done is closed when the outcome is known.
func (r *Receipt) Done() <-chan struct{} { return r.x.done }

// Wait returns the outcome, as Publish does. After ctx's error the message is still on its way, and Wait may be called again.
func (r *Receipt) Wait(ctx context.Context) error {
	select {
	case <-r.x.done:
		return r.x.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// insist is Wait for a publisher that gives the message up with its context.
func (r *Receipt) insist(ctx context.Context) error {
	select {
	case <-r.x.done:
	case <-ctx.Done():
		r.p.withdraw(r.x, context.Cause(ctx))
		<-r.x.done
	}
	return r.x.err
}

// withdraw gives a publication up, unless its outcome has just come.
func (p *Publisher) withdraw(x *publication, cause error) {
	p.mu.Lock()
	defer p.release()
	if !x.exposed {
		cause = p.c.publishing.explain(fmt.Errorf("client: not sent: %w", cause))
	}
	p.giveUp(x, cause)
}

// giveUp settles a publication that the broker has not answered. The lock is held.
func (p *Publisher) giveUp(x *publication, cause error) {
	if !p.flight.withdraw(x) {
		return
	}
	if x.exposed {
		cause = fmt.Errorf("client: %w: %w", ErrUnknownOutcome, cause)
	}
	p.settle(x, cause)
}

// settle notes an outcome, so that Close does not end before a Receipt has its own; release announces it. The lock is held.
func (p *Publisher) settle(x *publication, outcome error) {
	x.conclude(outcome)
	p.over = append(p.over, x)
}

// release gives the lock back, and announces what was settled under it: OnPublish may call whatever it likes.
func (p *Publisher) release() {
	p.admit()
	over := p.over
	p.over = nil
	p.mu.Unlock()
	for _, x := range over {
		x.announce()
	}
}

// Close waits until everything that was taken has its outcome, within ctx, and ends the Publisher. What is left then has ErrUnknownOutcome, or was not sent.
func (p *Publisher) Close(ctx context.Context) error {
	defer p.end()
	p.mu.Lock()
	p.closed, p.flight.freed = true, true // those that wait for room wait no more
	if p.idle == nil {
		p.idle = make(chan struct{})
	}
	idle, aside := p.idle, p.aside
	p.release()
	if aside != nil {
		defer func() { _ = aside.Close(ctx) }() // an error: whoever publishes there is told by Send
	}
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.release()
	if p.flight.count == 0 {
		return nil
	}
	return fmt.Errorf("client: %d messages have no outcome: %w", p.flight.count, context.Cause(ctx))
}

// run keeps an outlet open until the Publisher ends.
func (p *Publisher) run(ctx context.Context) {
	defer p.abort()
	for {
		conn, err := p.c.publishing.await(ctx)
		if err != nil {
			return
		}
		o, err := p.open(ctx, conn)
		if err != nil {
			if ctx.Err() == nil {
				p.c.conf.Logger.Warn("client: no channel to publish on, trying again", "addr", conn.addr, "error", err)
			}
			pause(ctx, p.c.conf.Reconnect.pause(1))
			continue
		}
		p.attach(o)
		p.detach(o, o.attend(ctx))
	}
}

func (p *Publisher) attach(o *outlet) {
	p.mu.Lock()
	defer p.release()
	p.outlet = o
	p.pump()
}

// detach deals with the end of a channel.
func (p *Publisher) detach(o *outlet, cause error) {
	p.mu.Lock()
	defer p.release()
	p.outlet = nil
	var refused *Refusal
	var x *link.Error
	if why := refusal(cause); errors.As(why, &refused) && errors.As(cause, &x) {
		p.blame(refused, x.Connection, o.conn.Server.Product == productTriageMQ)
	} else if p.conf.NoRepeat && !o.recognises {
		for _, x := range p.flight.unsettled() {
			p.giveUp(x, why)
		}
	}
	p.flight.lost()
}

// blame finds the message over which the broker has ended the channel, and refuses it; the others are sent again, as fast as ever. Where the broker answers in order it is the oldest without an answer. Elsewhere
// it is the one that was alone in flight, or is found when they are sent again one by one; where the whole connection has ended, which others use too, at the second time. The lock is held.
func (p *Publisher) blame(why *Refusal, connection, ordered bool) {
	unsettled := p.flight.unsettled()
	guilty := -1
	if ordered = ordered && !connection; ordered {
		guilty = slices.IndexFunc(unsettled, func(x *publication) bool { return !x.isReply() }) // replies overtake the others
	}
	if guilty < 0 {
		if p.wary = len(unsettled); p.wary != 1 || connection && unsettled[0].sendings == 1 {
			return
		}
		guilty = 0
	}
	p.wary = 0
	x := unsettled[guilty]
	p.refuse(x, why)
	switch why.Code {
	case notFound:
		p.c.found.forget(whatExchange(x.message.Exchange)) // deleted a moment ago
	case accessRefused:
		p.c.forbidden.add(x.message.place())
	default:
		return
	}
	if !ordered {
		return
	}
	for _, other := range slices.Concat(unsettled[guilty+1:], p.flight.waiting) { // they would end the next channel, one after the other
		if other.sendings <= 1 && other.message.place() == x.message.place() { // and this one has not heard of them: it heard nothing behind its end
			p.refuse(other, why)
		}
	}
}

// refuse settles a publication that the broker will not have. The lock is held.
func (p *Publisher) refuse(x *publication, why *Refusal) {
	if p.flight.withdraw(x) {
		p.settle(x, why)
	}
}

// abort ends what has no outcome when the Publisher ends.
func (p *Publisher) abort() {
	p.mu.Lock()
	defer p.release()
	p.closed, p.flight.freed = true, true
	p.flight.lost()
	for _, x := range slices.Clone(p.flight.waiting) {
		p.giveUp(x, ErrClosed)
	}
}

// pump sends what waits, as far as the channel takes it. The lock is held.
func (p *Publisher) pump() {
	for p.outlet != nil && !p.outlet.held && len(p.flight.waiting) > 0 {
		if p.wary > 0 {
			if len(p.flight.unsettled()) > 0 {
				return
			}
			p.wary--
		}
		x := p.flight.waiting[0]
		switch err := p.outlet.send(x); {
		case errors.Is(err, link.ErrFrameSize):
			p.giveUp(x, fmt.Errorf("client: not sent: %w", err))
		case err != nil:
			return // the channel has ended: detach puts everything back
		default:
			p.flight.next()
		}
	}
}
