package amqp

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// streamBatchBytes is the work after which a batch ends (see cursor.Cursor.WorkBytes).
const streamBatchBytes = 128 << 10

// streamBatch holds encoded deliveries that have no tags yet. They are either all new or all
// redeliveries.
type streamBatch struct {
	frames     *buffer
	deliveries []streamDelivery
	properties []byte // scratch space
	credit     int

	from      stream.Position // the feed's position after the batch
	again     []uint64        // the feed's requeued offsets after the batch
	lost      []uint64        // requeued offsets that retention or compaction has removed
	redeliver bool
	atEnd     bool // the stream has no further message
}

type streamDelivery struct {
	offset uint64
	tagAt  int // the position of the delivery tag in frames
}

var streamBatchPool = sync.Pool{New: func() any { return new(streamBatch) }}

func (f *streamFeed) newBatch() *streamBatch {
	b := streamBatchPool.Get().(*streamBatch)
	b.credit = f.takeRequeued()
	b.frames, b.from, b.again, b.redeliver = getBuffer(), f.from, f.again, len(f.again) > 0
	return b
}

func (b *streamBatch) free() {
	if b.frames != nil {
		b.frames.free()
	}
	*b = streamBatch{deliveries: b.deliveries[:0], properties: b.properties[:0]}
	streamBatchPool.Put(b)
}

func (f *streamFeed) hasRoom(b *streamBatch) bool {
	return len(b.deliveries) < b.credit && f.reader.WorkBytes() < streamBatchBytes && b.frames.body == nil
}

// fill reads and encodes the next messages.
func (f *streamFeed) fill(ctx context.Context, b *streamBatch) error {
	if b.redeliver {
		return f.fillAgain(ctx, b)
	}
	for filter := f.cursor.consumer.filter; f.hasRoom(b); {
		e, err := f.reader.Read(ctx, b.from)
		if e == nil {
			b.atEnd = err == nil
			return err
		}
		if e.Gap != cursor.NoGap || !filter.Matches(e.Properties) || f.encode(b, &e.Record) {
			b.from = f.reader.Position()
		}
	}
	return nil
}

// fillAgain reads and encodes requeued messages.
func (f *streamFeed) fillAgain(ctx context.Context, b *streamBatch) error {
	for len(b.again) > 0 && f.hasRoom(b) {
		e, err := f.reader.Read(ctx, stream.Position{Offset: b.again[0]})
		switch {
		case err != nil:
			return err
		case e == nil || e.Gap != cursor.NoGap:
			b.lost, b.again = append(b.lost, b.again[0]), b.again[1:]
		case f.encode(b, &e.Record):
			b.again = b.again[1:]
		}
	}
	return nil
}

// encode adds a delivery to the batch. It returns false if the file of a large message cannot be
// opened, usually because retention has just removed it. Reading the offset again then skips the
// message or reports the error.
func (f *streamFeed) encode(b *streamBatch, r *stream.Record) bool {
	consumer, frames := f.cursor.consumer, b.frames
	id, frameMax := consumer.channel.id(), f.conn.tuned.FrameMax
	if len(r.Body) > streamLargeBytes {
		body, err := f.reader.OpenBody(r)
		if err != nil {
			return false
		}
		frames.body = &fileBody{body, id, len(r.Body), wire.ContentSize(frameMax, nil, r.Body) - wire.ContentSize(frameMax, nil, nil)}
	}
	b.deliveries = append(b.deliveries, streamDelivery{r.Offset, len(frames.b) + wire.DeliveryTagAt(consumer.tag)})
	m := wire.BasicDeliver{ConsumerTag: consumer.tag, Redelivered: b.redeliver, Exchange: r.Exchange, RoutingKey: r.RoutingKey}
	b.properties = content.AppendWithInteger(b.properties[:0], r.Properties, stream.ArgOffset, int64(r.Offset))
	if frames.b = m.AppendFrame(frames.b, id); frames.body != nil {
		frames.b = wire.AppendContentHeader(frames.b, id, b.properties, uint64(len(r.Body)))
	} else {
		frames.b = wire.AppendContent(frames.b, id, frameMax, b.properties, r.Body)
	}
	return true
}

// send gives the deliveries their tags, adds them to the output and advances the feed. It returns
// their number. It drops the batch if the consumer has ended or its prefetch limit has been lowered
// in the meantime.
func (f *streamFeed) send(b *streamBatch) (delivered int) {
	c, cur := f.conn, f.cursor
	c.mu.Lock()
	defer c.mu.Unlock()
	if !cur.isActive() || len(b.deliveries) > cur.consumer.credit() {
		b.atEnd = false
		return 0
	}
	ch := cur.consumer.channel
	tags := ch.tags.Load()
	for _, d := range b.deliveries {
		ch.lastDeliveryTag++
		binary.BigEndian.PutUint64(b.frames.b[d.tagAt:], ch.lastDeliveryTag)
		tags.unacked.Add(ch.lastDeliveryTag, d.offset, cur)
		if !b.redeliver {
			cur.progress.Delivered(d.offset)
		}
	}
	for _, offset := range b.lost {
		cur.progress.Processed(offset)
	}
	f.from, f.again = b.from, b.again
	if b.from.TimeMillis == 0 { // A commit would drop the time at which the name starts.
		cur.progress.Advance(b.from.Offset)
	}
	cur.consumer.countUnacked(len(b.deliveries))
	cur.commitLater()
	if len(b.deliveries) > 0 {
		c.addOutput(b.frames)
		b.frames = nil
		c.signalWriter()
	}
	return len(b.deliveries)
}
