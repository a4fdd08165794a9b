package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// window is the maximum number of unconfirmed publishes per publisher at FullRate. Each of them
// needs its own history.Process, which records one operation at a time.
const window = 100

// windowBytes limits the padding of a publisher's unconfirmed messages. A saturated cluster gives
// each connection the same number of bytes. With a full window of large messages, a publish would
// wait for over a minute behind the publisher's earlier ones, and count as a hang.
const windowBytes = 2 << 20

// window returns the maximum number of unconfirmed publishes per publisher of this workload.
func (w *messageWorkload) window() int {
	return min(int(max(windowBytes/max(w.padBytes, 1), 1)), w.narrow(window))
}

// publisher publishes through one node, and reconnects when needed. It runs in one goroutine.
type publisher struct {
	dialer
	*messageWorkload
	number   int // Value.Producer
	rand     *rand.Rand
	pacer    pacer
	sequence uint64 // of the last message, if publishes are sequenced

	idle     []*history.Process
	inFlight []pendingPublish // in publish order, which is also confirm order
	retries  []message        // published before any new message
}

type pendingPublish struct {
	process *history.Process
	message message
}

func newPublisher(w *messageWorkload, n Node, number int) *publisher {
	p := &publisher{dialer: dialer{n, w.Name + " publisher", w.connLifetime}, messageWorkload: w, number: number, rand: w.random(number), pacer: w.newPacer()}
	for range w.window() {
		p.idle = append(p.idle, w.Recorder.Process(w.Name, n.Name))
	}
	return p
}

// retryTimeout is how long a publisher keeps retrying after it has stopped publishing new messages.
const retryTimeout = 30 * time.Second

func (p *publisher) run(ctx context.Context) {
	work := func(conn *connection) { p.work(ctx, conn) }
	for ctx.Err() == nil {
		p.withConnection(ctx, work)
	}
	if p.node.Standby { // It will not serve again, so these outcomes stay unknown.
		for _, m := range p.retries {
			p.undelivered.remove(m.value.ID)
		}
		return
	}
	retryCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), retryTimeout)
	defer cancel()
	for len(p.retries) > 0 && retryCtx.Err() == nil {
		p.withConnection(retryCtx, work)
	}
}

// work publishes until ctx has ended and every outcome is known, or the connection is lost.
func (p *publisher) work(ctx context.Context, conn *connection) {
	ch, err := conn.Channel()
	if err != nil {
		return
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, window))
	defer p.disconnect(conn, confirms, closed)
	if err := ch.Confirm(false); err != nil {
		return
	}
	ticker := time.NewTicker(p.pacer.tickInterval())
	defer ticker.Stop()
	for ctx.Err() == nil || len(p.inFlight)+len(p.retries) > 0 {
		select {
		case c, open := <-confirms:
			if !open {
				return
			}
			p.handleConfirm(c)
		case <-ticker.C:
			if err := p.publishDue(ctx, ch); err != nil {
				return
			}
		}
	}
}

func (p *publisher) publishDue(ctx context.Context, ch *amqp.Channel) error {
	for range p.pacer.due(time.Now()) {
		if len(p.idle) == 0 || len(p.retries) == 0 && ctx.Err() != nil {
			return nil
		}
		if err := p.publish(ch, p.next()); err != nil {
			return err
		}
	}
	return nil
}

func (p *publisher) next() message {
	if len(p.retries) > 0 {
		m := p.retries[0]
		p.retries = p.retries[1:]
		return m
	}
	select {
	case m := <-p.repeats:
		return m
	default:
	}
	m := p.compose(p.number, p.rand)
	if p.sequenced {
		p.sequence++
		m.Headers = client.Headers{"x-producer-id": p.role + " " + p.node.Name, "x-producer-epoch": p.epoch, "x-producer-seq": int64(p.sequence)}
	}
	return m
}

func (p *publisher) publish(ch *amqp.Channel, m message) error {
	f := pendingPublish{p.idle[len(p.idle)-1], m}
	p.idle = p.idle[:len(p.idle)-1]
	p.inFlight = append(p.inFlight, f)
	f.process.Invoke("publish", m.value)
	return ch.Publish(m.Exchange, m.Key, false, false, m.publishing())
}

var errNacked = errors.New("basic.nack")

// handleConfirm completes the oldest publish, because amqp091-go delivers confirms in order. The
// publisher does not use DeferredConfirmation, which reports the indeterminate publishes of a
// closed channel as nacked.
func (p *publisher) handleConfirm(c amqp.Confirmation) {
	f := p.inFlight[0]
	p.inFlight = p.inFlight[1:]
	if c.Ack {
		f.process.End(history.OK, nil)
		p.mayRepeat(f.message)
	} else {
		f.process.End(history.Fail, errNacked)
		p.undelivered.remove(f.message.value.ID)
	}
	p.idle = append(p.idle, f.process)
}

// mayRepeat passes one confirmed message in ten to the publishers, if the workload repeats any.
func (p *publisher) mayRepeat(m message) {
	if p.repeats == nil || rand.IntN(10) != 0 {
		return
	}
	select {
	case p.repeats <- m:
	default:
	}
}

// disconnect closes the connection, processes the confirms that arrived before, and records the
// remaining publishes as indeterminate.
func (p *publisher) disconnect(conn *connection, confirms <-chan amqp.Confirmation, closed <-chan *amqp.Error) {
	conn.close()
	for c := range confirms {
		p.handleConfirm(c)
	}
	cause := closeReason(closed)
	var unknown []message
	for _, f := range p.inFlight {
		f.process.End(history.Info, cause)
		p.idle = append(p.idle, f.process)
		if p.sequenced || p.repeats != nil {
			unknown = append(unknown, f.message)
		} else {
			p.undelivered.remove(f.message.value.ID)
		}
	}
	p.inFlight, p.retries = nil, append(unknown, p.retries...)
}
