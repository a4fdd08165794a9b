package stream

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// These are the positions in the header of a Kafka record batch that this package uses.
const (
	batchBaseOffsetAt   = 0
	batchLeaderEpochAt  = 12
	batchCRCAt          = 17
	batchAttributesAt   = 21 // the batch's own checksum covers everything from here on
	batchMaxTimestampAt = 35
	batchProducerIDAt   = 43

	// These bits are in the low byte of the attributes.
	batchAppendTimeBit    = 1 << 3
	batchTransactionalBit = 1 << 4
)

const (
	// BatchHeadBytes is the size of the header of a Kafka record batch.
	BatchHeadBytes = 61
	// BatchOffsetsMax is the number of offsets that one batch can span.
	BatchOffsetsMax = math.MaxInt32
)

// Batch is a Kafka record batch that is about to be appended. A Log never decodes its records.
type Batch struct {
	Data               []byte // at least BatchHeadBytes; not modified
	Count              uint32 // the number of offsets, from 1 to BatchOffsetsMax
	MaxTimestampMillis int64  // the greatest timestamp of its records
	// UseAppendTime gives all records the time of the append as their timestamp.
	UseAppendTime bool
}

// Timestamps summarizes the Kafka timestamps of a stream. Producers choose those, so they can be in
// any order. The timestamp of a message of FormatAMQP is the time of its append. The zero value
// belongs to a stream that has never had a batch.
type Timestamps struct {
	HasBatches  bool
	MaxMillis   int64 // the greatest timestamp so far
	AheadMillis int64 // by how much a timestamp has ever been later than its append
}

// Bound returns a time that no timestamp up to and including those of a record exceeds. A search
// for a later timestamp can therefore start after that record.
func (t Timestamps) Bound(r *Record) int64 {
	if r.IsBatch() {
		return r.MaxTimestampMillis
	}
	return r.TimeMillis + min(t.AheadMillis, math.MaxInt64-r.TimeMillis)
}

// AppendBatch appends a batch as one record. It overwrites the batch's base offset and leader
// epoch. timeMillis must not be negative, nor lower than in any earlier append.
func (l *Log) AppendBatch(w *Writer, b *Batch, timeMillis int64, r Retention) {
	var head [BatchHeadBytes]byte
	rest := b.Data[copy(head[:], b.Data):]
	binary.BigEndian.PutUint64(head[batchBaseOffsetAt:], l.view.Next)
	binary.BigEndian.PutUint32(head[batchLeaderEpochAt:], 0)
	timestampMillis := b.MaxTimestampMillis
	if b.UseAppendTime {
		timestampMillis = timeMillis
		stampBatch(head[:], rest, timeMillis)
	}
	l.noteBatchTimestamp(timestampMillis, timeMillis)

	record := Record{
		Offset: l.view.Next, TimeMillis: timeMillis, Count: b.Count, MaxTimestampMillis: l.view.Timestamps.MaxMillis,
	}
	l.beginRecord(w, timeMillis, r)
	start := len(w.buffer)
	w.buffer = append(record.appendFields(w.buffer), head[:]...)
	finishHead(w.buffer[start:], rest)
	uncommitted := l.view.FinalUncommitted
	l.endRecord(w, &record, rest)
	if isTransactional(head[:]) {
		l.view.FinalUncommitted = uncommitted + uint64(b.Count)
	}
}

func isTransactional(batch []byte) bool { return batch[batchAttributesAt+1]&batchTransactionalBit != 0 }

// stampBatch marks a batch as having the time of its append, and updates its checksum.
func stampBatch(head, rest []byte, timeMillis int64) {
	head[batchAttributesAt+1] |= batchAppendTimeBit
	binary.BigEndian.PutUint64(head[batchMaxTimestampAt:], uint64(timeMillis))
	sum := crc32.Update(crc32.Checksum(head[batchAttributesAt:], castagnoli), castagnoli, rest)
	binary.BigEndian.PutUint32(head[batchCRCAt:], sum)
}

func (l *Log) noteBatchTimestamp(timestampMillis, timeMillis int64) {
	v, t := &l.view, &l.view.Timestamps
	if !t.HasBatches {
		t.HasBatches, t.MaxMillis = true, timestampMillis
		if v.Len() > 0 {
			t.MaxMillis = v.LastMillis()
		}
	}
	t.MaxMillis = max(t.MaxMillis, timestampMillis)
	if timestampMillis > timeMillis {
		t.AheadMillis = max(t.AheadMillis, timestampMillis-timeMillis)
	}
}
