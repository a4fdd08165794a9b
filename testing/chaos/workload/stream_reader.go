package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	// sessionTime is the average time for which a reader keeps one consumer.
	sessionTime = 1500 * time.Millisecond
	// sessionReadsMax ends the session of a reader without a name, which bounds the history.
	sessionReadsMax = 200
	// sessionReadsMin lets a reader that has stalled get beyond its prefetched messages.
	sessionReadsMin = streamPrefetch + 10
	// streamPrefetch is low, so that retention can overtake a reader that stalls.
	streamPrefetch = 50
	// lateAckEvery is how often a named reader sends the acks that it has held back.
	lateAckEvery = 150 * time.Millisecond
)

// streamReader reads one stream on one node, in short sessions of one consumer each. It runs in one
// goroutine.
type streamReader struct {
	dialer
	*streamWorkload
	stream  string
	name    string // x-stream-consumer-name; empty if no offset is stored
	process *history.Process
	next    uint64 // the offset after the last one received
}

func newStreamReader(w *streamWorkload, n Node, stream, name string) *streamReader {
	return &streamReader{dialer: dialer{node: n, role: w.Name + " reader"}, streamWorkload: w, stream: stream, name: name, process: w.Recorder.Process(w.Name, n.Name)}
}

func (r *streamReader) run(ctx context.Context) {
	r.lifetime = 3 * sessionTime
	goesOn := func() bool { return ctx.Err() == nil && !r.readsOver.Load() }
	for goesOn() {
		r.withConnection(ctx, func(conn *connection) {
			for goesOn() && !conn.IsClosed() {
				session, cancel := context.WithTimeout(ctx, sessionTime/2+rand.N(sessionTime))
				if r.name == "" {
					r.browse(session, conn)
				} else {
					r.follow(session, conn)
				}
				<-session.Done()
				cancel()
			}
		})
	}
}

// open starts a consumer on a new channel. It returns a nil channel if that fails.
func (r *streamReader) open(conn *connection, start string, offset uint64) (*amqp.Channel, <-chan amqp.Delivery) {
	ch, err := conn.Channel()
	if err != nil || ch.Qos(streamPrefetch, 0, false) != nil {
		return nil, nil
	}
	args := amqp.Table{streamOffset: start}
	switch start {
	case history.StartOffset:
		args[streamOffset] = int64(offset)
	case history.StartAge:
		args[streamOffset] = "3s"
	}
	if r.name != "" {
		args["x-stream-consumer-name"] = r.name
	}
	r.process.Invoke("open", history.Value{Queue: r.stream, Consumer: r.name, Start: start, Offset: offset})
	deliveries, err := ch.Consume(r.stream, "", false, false, false, false, args)
	if r.process.End(conn.outcome(err), err); err != nil {
		return nil, nil
	}
	return ch, deliveries
}

// streamOffset is the consumer argument that selects the start, and the header of each delivery.
const streamOffset = "x-stream-offset"

// record records a delivery, and returns the value that describes it.
func (r *streamReader) record(d *amqp.Delivery) history.Value {
	offset, _ := d.Headers[streamOffset].(int64)
	v := history.Value{ID: identify(d, r.padBytes), Queue: r.stream, Consumer: r.name, Offset: uint64(offset), Redelivered: d.Redelivered}
	r.process.Saw("read", v)
	r.next = v.Offset + 1
	raise(&r.seenNext, r.next)
	return v
}

// raise sets v to n, unless it is already higher.
func raise(v *atomic.Uint64, n uint64) {
	for old := v.Load(); old < n && !v.CompareAndSwap(old, n); {
		old = v.Load()
	}
}

// receive records and acks deliveries until more returns false, and reports whether it got that
// far.
func (r *streamReader) receive(ctx context.Context, conn *connection, start string, offset uint64, more func() bool) bool {
	ch, deliveries := r.open(conn, start, offset)
	if ch == nil {
		return false
	}
	defer ch.Close()
	for {
		select {
		case d, open := <-deliveries:
			if !open {
				return false
			}
			if r.record(&d); !more() {
				return true
			}
			if d.Ack(false) != nil {
				return false
			}
		case <-ctx.Done():
			return false
		}
	}
}

// browse reads from a random position. In one session out of three, it stalls after the first
// message.
func (r *streamReader) browse(ctx context.Context, conn *connection) {
	start, offset := history.StartOffset, uint64(0)
	switch starts := []string{history.StartFirst, history.StartLast, history.StartNext, history.StartAge}; rand.N(4) {
	case 0:
		offset = r.next
	case 1:
		offset = rand.N(max(r.seenNext.Load(), 1))
	default:
		start = starts[rand.N(len(starts))]
	}
	reads, stalls := 0, rand.N(3) == 0
	r.receive(ctx, conn, start, offset, func() bool {
		if reads++; reads == 1 && stalls {
			select {
			case <-ctx.Done():
			case <-time.After(sessionTime / 2):
			}
		}
		return reads < max(sessionReadsMax/r.slowdown(), sessionReadsMin)
	})
}

// follow consumes under the reader's name until ctx ends. It requeues some messages and acks others
// late, so a session often ends with unacked messages between acked ones.
func (r *streamReader) follow(ctx context.Context, conn *connection) {
	ch, deliveries := r.open(conn, history.StartFirst, 0)
	if ch == nil {
		return
	}
	defer r.store(ch, ch.NotifyClose(make(chan *amqp.Error, 1)))
	ticker := time.NewTicker(lateAckEvery)
	defer ticker.Stop()
	late := map[uint64]history.Value{} // by delivery tag
	// The errors of acks are ignored, because a lost connection also closes deliveries.
	ack := func(tag uint64, v history.Value) {
		r.process.Saw("done", v)
		_ = ch.Ack(tag, false)
	}
	for {
		select {
		case d, open := <-deliveries:
			if !open {
				return
			}
			switch v, choice := r.record(&d), rand.N(100); {
			case choice < 2:
				r.process.Saw("again", v)
				_ = d.Nack(false, true)
			case choice < 10:
				late[d.DeliveryTag] = v
			default:
				ack(d.DeliveryTag, v)
			}
		case <-ticker.C:
			for tag, v := range late {
				ack(tag, v)
			}
			clear(late)
		case <-ctx.Done():
			return
		}
	}
}

// store closes a channel. The broker's response proves that it has stored the offset.
func (r *streamReader) store(ch *amqp.Channel, closed <-chan *amqp.Error) {
	r.process.Invoke("store", history.Value{Queue: r.stream, Consumer: r.name})
	// Close reports success for a channel that is already closed, so ask for the reason too.
	wasOpen := !ch.IsClosed()
	err := ch.Close()
	if reason := <-closed; reason != nil {
		err = reason
	} else if !wasOpen {
		err = amqp.ErrClosed
	}
	if err != nil {
		r.process.End(history.Info, err)
		return
	}
	r.process.End(history.OK, nil)
}

// readAll reads the whole stream, to which nobody publishes anymore. It retries until ctx ends.
func (r *streamReader) readAll(ctx context.Context) error {
	for complete := false; !complete; {
		if ctx.Err() != nil {
			return fmt.Errorf("%s did not deliver the whole stream %s: %w", r.node.Name, r.stream, context.Cause(ctx))
		}
		r.withConnection(ctx, func(conn *connection) {
			if r.receive(ctx, conn, history.StartLast, 0, func() bool { return false }) {
				end := r.next
				complete = r.receive(ctx, conn, history.StartFirst, 0, func() bool { return r.next < end })
			}
		})
	}
	r.process.Saw("end", history.Value{Queue: r.stream})
	return nil
}
