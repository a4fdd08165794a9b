package kafkabatch

import (
	"encoding/binary"
	"math"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// Merger builds a batch from some of the records of other batches, as compaction needs it. Each
// record keeps its offset, timestamp, timestamp type, key, value and headers. The batch has no
// producer and belongs to no transaction. The zero value is ready for use, and so is a Merger after
// Finish.
type Merger struct {
	head       Builder
	lastOffset int64
	appendTime bool
	codec      Codec
	records    []byte // encoded, and not compressed
	writers    codecWriters
}

// Count returns the number of records so far.
func (m *Merger) Count() int { return int(m.head.count) }

// SizeWith returns an upper bound for the size of the batch if it gets another record.
func (m *Merger) SizeWith(r *Record) int {
	const fixedBytes = 5*binary.MaxVarintLen32 + 1 + binary.MaxVarintLen64
	return HeaderBytes + len(m.records) + fixedBytes + len(r.Key) + len(r.Value) + len(r.headers)
}

// Accepts reports whether the format allows a record of a batch to follow the records so far.
func (m *Merger) Accepts(source Batch, offset int64, r *Record) bool {
	switch {
	case m.head.count == 0:
		return true
	case source.HasAppendTime() != m.appendTime || offset-m.head.baseOffset >= math.MaxInt32:
		return false
	}
	// With the time of the append, all records of a batch have the same timestamp.
	return !m.appendTime || r.TimestampMillis == m.head.baseTimestamp
}

// KeepsCodec reports whether records from a batch with a codec would be compressed at least as they
// were, if they were added now.
func (m *Merger) KeepsCodec(codec Codec) bool {
	return codec == Uncompressed || m.codec == Uncompressed || codec == m.codec
}

// Add adds a record that Accepts allows. Offsets must ascend.
func (m *Merger) Add(source Batch, offset int64, r *Record) {
	h := &m.head
	if h.count == 0 {
		*h = Builder{baseOffset: offset, baseTimestamp: r.TimestampMillis, maxTimestamp: NoTimestamp}
		m.appendTime, m.codec = source.HasAppendTime(), Uncompressed
	}
	if m.codec == Uncompressed {
		m.codec = source.Codec()
	}
	timestampDelta, offsetDelta := r.TimestampMillis-h.baseTimestamp, offset-h.baseOffset
	sizeBytes := 1 + varintBytes(timestampDelta) + varintBytes(offsetDelta) +
		fieldBytes(r.Key) + fieldBytes(r.Value) + varintBytes(int64(r.headerCount)) + len(r.headers)
	dst := binary.AppendVarint(m.records, int64(sizeBytes))
	dst = append(dst, 0) // the attributes
	dst = binary.AppendVarint(dst, timestampDelta)
	dst = binary.AppendVarint(dst, offsetDelta)
	dst = appendField(dst, r.Key)
	dst = appendField(dst, r.Value)
	dst = binary.AppendVarint(dst, int64(r.headerCount))
	m.records = piecewise.Append(dst, r.headers)

	m.lastOffset = offset
	h.count++
	h.maxTimestamp = max(h.maxTimestamp, r.TimestampMillis)
}

// Finish returns the batch, which must have a record, and the number of offsets that it spans. It
// has the codec of its first compressed source, unless that would not make it smaller.
func (m *Merger) Finish() (b Batch, offsets int32, err error) {
	const keptBytesMax = 1 << 20
	b, err = m.writers.compress(m.codec, make([]byte, HeaderBytes), m.records)
	if err != nil {
		return nil, 0, err
	}
	attributes := uint16(m.codec)
	if m.codec != Uncompressed && len(b)-HeaderBytes >= len(m.records) {
		b, attributes = piecewise.Append(b[:HeaderBytes], m.records), uint16(Uncompressed)
	}
	if m.appendTime {
		attributes |= flagAppendTime
	}
	binary.BigEndian.PutUint16(b[attributesAt:], attributes)
	offsets = int32(m.lastOffset-m.head.baseOffset) + 1
	m.head.writeHeader(b, offsets)

	m.head, m.records = Builder{}, m.records[:0]
	if cap(m.records) > keptBytesMax {
		m.records = nil
	}
	return b, offsets, nil
}

// WithoutProducer returns a copy of the batch that has no producer, and belongs to no transaction.
func (b Batch) WithoutProducer() Batch {
	c := Batch(piecewise.Append(nil, b))
	binary.BigEndian.PutUint16(c[attributesAt:], b.attributes()&^flagTransactional)
	for i := producerIDAt; i < countAt; i++ {
		c[i] = 0xff
	}
	c.updateChecksum()
	return c
}

// HasAppendTime reports whether the broker has set the timestamps of the records.
func (b Batch) HasAppendTime() bool { return b.attributes()&flagAppendTime != 0 }
