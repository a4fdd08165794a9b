package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// streamWorkload publishes each message to a queue and to two streams, and reads the streams on
// every node. The embedded messageWorkload provides the publishers and the queue's consumers.
type streamWorkload struct {
	*messageWorkload
	streams []history.Stream
	full    string // name of a queue that refuses every message

	seenNext   atomic.Uint64 // the offset after the highest one that a reader has received
	steadyNext atomic.Uint64 // the same for the consumers of steadyName
	readsOver  atomic.Bool   // set when the final reads begin
}

const (
	// refusedKey is the routing key that also selects the full queue, so that the broker must
	// refuse the message for all of its destinations.
	refusedKey = "refused"

	// The segments are small, so that even a short run seals, removes and transfers many of them.
	// At FullRate, the limited stream keeps less than two seconds of messages.
	unlimitedSegmentBytes = 256 << 10
	limitedSegmentBytes   = 12 << 10
	limitedBytes          = 128 << 10
	// segmentExcessBytes is how much a segment can exceed its size, by one message and its index.
	// With limitedSegmentBytes, it must add up to at most limitedBytes/4. Otherwise, the stream may
	// exceed its limit.
	segmentExcessBytes = 20 << 10
)

func newStream(env Env) Workload {
	w := &streamWorkload{messageWorkload: newOnce(env).(*messageWorkload), full: env.Name + ".full"}
	w.kind, w.exchange = history.KindStream, exchange{name: env.Name, kind: amqp.ExchangeDirect}
	w.streams = []history.Stream{
		{Name: env.Name + ".all"},
		{Name: env.Name + ".recent", MaxBytes: limitedBytes, KeepBytes: limitedBytes - limitedSegmentBytes - segmentExcessBytes},
	}
	w.customize = func(r *rand.Rand, m *message) {
		if m.value.Count = int64(len(m.Body)); r.IntN(50) == 0 {
			m.Key = refusedKey
		}
	}
	return w
}

// Describe implements Workload.
func (w *streamWorkload) Describe() history.Workload {
	d := w.messageWorkload.Describe()
	d.Streams = w.streams
	return d
}

// Queues implements Workload.
func (w *streamWorkload) Queues() []string {
	names := append(w.messageWorkload.Queues(), w.full)
	for _, s := range w.streams {
		names = append(names, s.Name)
	}
	return names
}

// Prepare implements Workload.
func (w *streamWorkload) Prepare(ctx context.Context) error {
	if err := w.messageWorkload.Prepare(ctx); err != nil {
		return err
	}
	return w.retryOnAnyNode(ctx, func(ch *amqp.Channel) error {
		errs := []error{
			w.redeclare(ch, queue{w.full, amqp.Table{"x-max-length": int64(0), "x-overflow": "reject-publish"}}),
			ch.QueueUnbind(w.full, "", w.exchange.name, nil),
		}
		for _, s := range w.streams {
			errs = append(errs, w.redeclare(ch, queue{s.Name, streamArguments(s)}))
		}
		for _, name := range w.Queues() {
			errs = append(errs, ch.QueueBind(name, refusedKey, w.exchange.name, false, nil))
		}
		return errors.Join(errs...)
	})
}

func streamArguments(s history.Stream) amqp.Table {
	const segmentBytes = "x-stream-max-segment-size-bytes"
	// Only a wrong clock can reach the maximum age.
	args := amqp.Table{"x-queue-type": "stream", "x-max-age": "2D", segmentBytes: int64(unlimitedSegmentBytes)}
	if s.MaxBytes > 0 {
		args["x-max-length-bytes"], args[segmentBytes] = s.MaxBytes, int64(limitedSegmentBytes)
	}
	return args
}

// Publish implements Workload.
func (w *streamWorkload) Publish(ctx context.Context) {
	var all sync.WaitGroup
	all.Go(func() { newTxPublisher(w.messageWorkload, len(w.Nodes)+2).run(ctx) })
	all.Go(func() { w.messageWorkload.Publish(ctx) })
	all.Wait()
}

// Consume implements Workload. Each node has two readers of each stream. One starts at various
// positions, and the other competes with those of the other nodes for a consumer name. Each node
// also has a consumer of steadyName. At the end, Consume deletes the streams, because their
// messages would block the next run.
func (w *streamWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for _, n := range w.Nodes {
		all.Go(func() { newStreamReader(w, n, w.streams[0].Name, steadyName).runSteady(ctx) })
		for _, s := range w.streams {
			all.Go(func() { newStreamReader(w, n, s.Name, "").run(ctx) })
			all.Go(func() { newStreamReader(w, n, s.Name, "indexer").run(ctx) })
		}
	}
	w.messageWorkload.Consume(ctx)
	all.Wait()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_ = w.retryOnAnyNode(ctx, func(ch *amqp.Channel) (err error) { // The next run names any leftover.
		for _, s := range w.streams {
			_, failed := ch.QueueDelete(s.Name, false, false, false)
			err = errors.Join(err, failed)
		}
		return err
	})
}

// Drain implements Workload. Once the queue is empty, it reads each stream in full on every node,
// and waits for the consumers of steadyName.
func (w *streamWorkload) Drain(ctx context.Context) error {
	if err := w.messageWorkload.Drain(ctx); err != nil {
		return err
	}
	w.readsOver.Store(true)
	errs := make([]error, len(w.Nodes))
	var all sync.WaitGroup
	for i, n := range Active(w.Nodes) {
		all.Go(func() {
			for _, s := range w.streams {
				errs[i] = errors.Join(errs[i], newStreamReader(w, n, s.Name, "").readAll(ctx))
			}
		})
	}
	all.Wait()
	return errors.Join(append(errs, w.awaitSteady(ctx))...)
}
