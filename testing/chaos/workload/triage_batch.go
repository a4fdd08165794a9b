package workload

import (
	"bytes"
	"context"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// The management API selects the messages of a triage workload by these headers.
const (
	tagHeader   = "chaos-run"
	groupHeader = "chaos-group"
)

// groupOf returns the group of a message: "a", "b" or "c". Groups let an operation apply to a part
// of a queue.
func groupOf(id uint64) string { return string(rune('a' + id%3)) }

const (
	// A batch is published in chunks, and the operator waits for the confirms after each chunk. A
	// chunk ends at chunkMessages messages or chunkBytes bytes.
	chunkMessages = 100
	chunkBytes    = 16 << 20

	// triagePrefetch bounds the memory that large deliveries take in this program.
	triagePrefetch = 16
)

// padBytes returns the extra length of a message: 1 to 3 MiB if it is large, and otherwise 0.
func (w *triageWorkload) padBytes(id uint64) uint64 {
	if id%w.largeOneIn != 0 {
		return 0
	}
	return 1<<20 + id*400_009%(2<<20)
}

// publishBatch publishes a batch to the work queue. Unless complete is set, it stops when the run
// ends.
func (w *triageWorkload) publishBatch(ctx context.Context, complete bool) error {
	var b batchSize
	for !w.isFull(b.messages, b.bytes) && (complete || !w.stopped()) {
		if err := w.retry(ctx, func(_ context.Context, c *operatorConn) error { return w.publishChunk(c, &b) }); err != nil {
			return err
		}
	}
	return nil
}

// batchSize counts the confirmed messages of a batch.
type batchSize struct {
	messages int
	bytes    int64
}

// publishChunk publishes new messages and records their outcomes. It never repeats a message.
func (w *triageWorkload) publishChunk(c *operatorConn, b *batchSize) error {
	type pending struct {
		process *history.Process
		bytes   int64
	}
	var inFlight []pending
	var inFlightBytes int64
	confirms := c.channel.NotifyPublish(make(chan amqp.Confirmation, chunkMessages))
	err := c.channel.Confirm(false)
	for err == nil && len(inFlight) < chunkMessages && inFlightBytes < chunkBytes && !w.isFull(b.messages+len(inFlight), b.bytes+inFlightBytes) {
		value, m := w.compose()
		f := pending{w.Recorder.Process(w.Name, c.node), value.Count}
		inFlight, inFlightBytes = append(inFlight, f), inFlightBytes+f.bytes
		f.process.Invoke("fill", value)
		err = c.channel.Publish("", w.work, false, false, m)
	}
	if err != nil {
		c.close() // This closes confirms.
	}
	for _, f := range inFlight {
		switch confirm, open := <-confirms; {
		case !open:
			err = amqp.ErrClosed
			f.process.End(history.Info, err)
		case !confirm.Ack:
			err = errNacked
			f.process.End(history.Fail, err)
		default:
			b.messages, b.bytes = b.messages+1, b.bytes+f.bytes
			f.process.End(history.OK, nil)
		}
	}
	return err
}

// compose returns the next message and its description for the history.
func (w *triageWorkload) compose() (history.Value, amqp.Publishing) {
	w.lastID++
	id, group := w.lastID, groupOf(w.lastID)
	m := amqp.Publishing{
		MessageId: strconv.FormatUint(id, 10), DeliveryMode: amqp.Persistent, Body: body(id, w.padBytes(id)),
		Headers: amqp.Table{tagHeader: w.tag, groupHeader: group},
	}
	value := history.Value{ID: id, Key: group, Count: int64(len(m.Body))}
	if w.ordered {
		value.OrderedKey, value.Priority = orderedKeyOf(id), w.anyPriority()
		m.Headers[keyHeader], m.Priority = value.OrderedKey, value.Priority
	}
	return value, m
}

// consumeAll consumes a queue until it is empty, and rejects or acknowledges every message.
func (w *triageWorkload) consumeAll(ctx context.Context, c *operatorConn, op *history.Operation) error {
	if err := c.channel.Qos(triagePrefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := c.channel.Consume(op.From, w.tag, false, false, false, false, nil)
	for err == nil {
		select {
		case d, open := <-deliveries:
			if !open {
				return amqp.ErrClosed
			}
			err = w.settle(&d, op)
		case <-time.After(movePollEvery):
			// The listing includes messages that the consumer of a lost node still holds.
			var page listing
			if page, err = c.list(ctx, op.From, w.tag, "", "", 1); err == nil && len(page.Messages) == 0 && page.Next == "" {
				return c.channel.Cancel(w.tag, false)
			}
		}
	}
	return err
}

func (w *triageWorkload) settle(d *amqp.Delivery, op *history.Operation) error {
	w.recordDelivery(d, op.From)
	if op.Action == history.Reject {
		return d.Reject(false)
	}
	return d.Ack(false)
}

func (w *triageWorkload) recordDelivery(d *amqp.Delivery, queue string) {
	// An invalid ID becomes 0, which the checker reports as never published.
	id, _ := strconv.ParseUint(d.MessageId, 10, 64)
	w.observer.Saw("deliver", history.Value{
		ID: id, Queue: queue, Redelivered: d.Redelivered, Revision: revisionOf(d.Headers),
		Corrupt: !bytes.Equal(d.Body, body(id, w.padBytes(id))),
	})
}
