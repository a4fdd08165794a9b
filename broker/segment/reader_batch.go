package segment

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// batchHoldTime is how long a reader keeps a batch before it queues for the memory again. A
	// batch can have so many messages that a slow consumer would otherwise keep it for hours.
	batchHoldTime = 250 * time.Millisecond
	// keptPropertiesBytes limits the scratch space that a released reader keeps.
	keptPropertiesBytes = 1 << 10
)

// expansion is the Kafka batch whose messages a Reader is returning.
type expansion struct {
	records    kafkabatch.Records // has more only while the batch is open
	openedAt   time.Time
	base       uint64 // the batch's first offset
	timeMillis int64
	next       uint64           // the first offset that has not been returned
	resumeAt   int              // the position of the next record while the batch is closed, or 0
	resumeIn   stream.SegmentID // the segment to whose version of the batch resumeAt applies
	current    bool             // the last message came from a batch
	properties []byte           // of that message
}

// TryNext returns the next record, which it has verified. It converts each record of a Kafka batch
// to an AMQP message, and reports the offsets that a batch lacks as compacted. It returns a batch
// of a transaction whole, so that the caller can decide whether to call Expand.
//
// ok is false at the end of the stream, which includes everything that the node had applied before
// the call. The record's slices are valid until the next call of any method. A reader that
// retention has overtaken continues at the first message.
//
// TryNext may block for the disk, for memory if the record is large, and for a repair. Its error is
// that of ctx, ErrGone, or one that wraps ErrDamaged. It may be called again after an error.
func (r *Reader) TryNext(ctx context.Context) (record stream.Record, ok bool, err error) {
	x := &r.expansion
	if x.current {
		if x.next < r.offset && time.Since(x.openedAt) < batchHoldTime {
			return r.nextInBatch()
		}
		r.closeBatch()
	}
	record, ok, err = r.TryNextRaw(ctx)
	if !record.IsBatch() {
		return record, ok, err
	}
	if _, inTransaction := record.Transaction(); inTransaction {
		return record, true, nil
	}
	return r.Expand(ctx, &record)
}

// Expand opens the batch that TryNext has just returned, and returns its first record like TryNext.
func (r *Reader) Expand(ctx context.Context, batch *stream.Record) (record stream.Record, ok bool, err error) {
	if err := r.openBatch(ctx, batch); err != nil {
		r.Unread()
		if ctx.Err() != nil {
			return stream.Record{}, false, ctx.Err()
		}
		return stream.Record{}, false, batchError(batch.Offset, err)
	}
	return r.nextInBatch()
}

// ExpandedBytes returns the uncompressed size of the Kafka batches that TryNext has opened. That
// can be far more than the size of the messages that it has returned.
func (r *Reader) ExpandedBytes() int64 { return r.expandedBytes }

// openBatch decompresses a batch, and moves to the first message that the reader wants.
func (r *Reader) openBatch(ctx context.Context, batch *stream.Record) error {
	records, err := r.store.batches.Open(ctx, batch.Body)
	if err != nil {
		return err
	}
	r.expandedBytes += int64(records.SizeBytes())
	x, wanted := &r.expansion, max(r.last.wanted, batch.Offset)
	if x.resumeAt > 0 && x.resumeIn == r.segment.SegmentID && x.base == batch.Offset && x.next <= wanted {
		records.Seek(x.resumeAt)
	}
	if err := records.SkipTo(int32(wanted - batch.Offset)); err != nil {
		records.Release()
		return err
	}
	*x = expansion{
		records: records, openedAt: time.Now(), base: batch.Offset, timeMillis: batch.TimeMillis, next: wanted,
		resumeIn: r.segment.SegmentID, current: true, properties: x.properties,
	}
	return nil
}

func (r *Reader) nextInBatch() (stream.Record, bool, error) {
	x := &r.expansion
	r.last.wanted = x.next
	if !x.records.More() {
		return x.skipTo(r.offset), true, nil
	}
	var record kafkabatch.Record
	position := x.records.Position()
	err := x.records.Next(&record)
	offset := x.base + uint64(record.OffsetDelta)
	if err == nil && (offset < x.next || offset >= r.offset) {
		x.records.Seek(position)
		err = errors.New("a record has an invalid offset")
	}
	if err != nil {
		r.Release()
		return stream.Record{}, false, batchError(x.base, err)
	}
	if offset > x.next {
		x.records.Seek(position)
		return x.skipTo(offset), true, nil
	}
	x.properties = record.AppendProperties(x.properties[:0])
	message := stream.Message{Properties: x.properties, Body: record.Value}
	x.next++
	return stream.Record{Offset: offset, TimeMillis: x.timeMillis, Message: message}, true, nil
}

// skipTo moves past offsets whose records compaction has removed from the batch.
func (x *expansion) skipTo(offset uint64) stream.Record {
	gap := stream.Record{Offset: x.next, TimeMillis: x.timeMillis, Compacted: uint32(offset - x.next)}
	x.next = offset
	return gap
}

func batchError(offset uint64, cause error) error {
	return fmt.Errorf("%w of the batch at offset %d: %v", ErrDamaged, offset, cause)
}

// closeBatch gives up the open batch. If it has more messages, the reader will read it again.
func (r *Reader) closeBatch() {
	x := &r.expansion
	x.current, x.resumeAt = false, x.records.Position()
	x.records.Release()
	if cap(x.properties) > keptPropertiesBytes {
		x.properties = nil
	}
	if x.next < r.offset {
		r.buffer.release()
		r.buffer, r.unread = nil, nil
		r.rewind(x.next)
	}
}
