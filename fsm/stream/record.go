package stream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Format says how a record's payload is encoded. The numbers are part of the file format.
type Format uint8

const (
	// FormatAMQP is a message with AMQP 0-9-1 properties.
	FormatAMQP Format = 1
	// FormatLost stands for consecutive messages that a recovery could not read (see Salvage).
	FormatLost Format = 2
	// FormatBatch is a Kafka record batch, which spans one offset for each of its records. After
	// compaction, some of its offsets may have no record.
	FormatBatch Format = 3
	// FormatCompacted stands for consecutive offsets whose records compaction has removed.
	FormatCompacted Format = 4
	// FormatMarker is the outcome of a transaction.
	FormatMarker Format = 5
)

const (
	// RecordPrefixBytes is the number of bytes that RecordBytes needs.
	RecordPrefixBytes = 4
	summedFrom        = RecordPrefixBytes + crcBytes
	recordHeadBytes   = summedFrom + 8 + 8 + 1
	lostRecordBytes   = recordHeadBytes + 4
	batchDataAt       = recordHeadBytes + 4 + 8
	crcBytes          = 4
)

// ErrCorrupt is wrapped by errors about bytes that are not a valid record or index.
var ErrCorrupt = errors.New("a stream segment is corrupt")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Message is the content of a stream's message. Exchange and RoutingKey have at most 255 bytes.
type Message struct {
	Exchange, RoutingKey, Properties, Body []byte
}

// Record is a message with its place in the stream.
type Record struct {
	Offset     uint64
	TimeMillis int64 // when the message was appended
	Message
	// Lost is 0 for a message. Otherwise, the record has no message and stands for this many lost
	// offsets, starting at Offset. Readers skip it.
	Lost uint32
	// Compacted is like Lost, for offsets that compaction has removed.
	Compacted uint32
	// Marker is nil unless the record ends a transaction. It then has no message.
	Marker *Marker
	// Count is 0 unless the record is a batch. It then spans this many offsets, starting at Offset,
	// and Body is the whole Kafka record batch.
	Count uint32
	// MaxTimestampMillis is set for a batch. It is the greatest Kafka timestamp in the stream up to
	// the end of the batch.
	MaxTimestampMillis int64
}

// IsBatch reports whether the record has FormatBatch.
func (r *Record) IsBatch() bool { return r.Count > 0 }

// Next returns the offset of the record that follows.
func (r *Record) Next() uint64 { return r.Offset + uint64(max(r.Lost, r.Compacted, r.Count, 1)) }

// appendHead appends the encoding of a record, except for the body that must follow it.
func (r *Record) appendHead(dst []byte) []byte {
	start := len(dst)
	dst = r.appendFields(dst)
	finishHead(dst[start:], r.Body)
	return dst
}

// appendFields is like appendHead, but leaves the length and the checksum to finishHead.
func (r *Record) appendFields(dst []byte) []byte {
	dst = append(dst, make([]byte, summedFrom)...)
	dst = binary.BigEndian.AppendUint64(dst, r.Offset)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.TimeMillis))
	switch {
	case r.Lost > 0:
		return binary.BigEndian.AppendUint32(append(dst, byte(FormatLost)), r.Lost)
	case r.Compacted > 0:
		return binary.BigEndian.AppendUint32(append(dst, byte(FormatCompacted)), r.Compacted)
	case r.IsMarker():
		return r.Marker.append(append(dst, byte(FormatMarker)))
	case r.IsBatch():
		dst = binary.BigEndian.AppendUint32(append(dst, byte(FormatBatch)), r.Count)
		return binary.BigEndian.AppendUint64(dst, uint64(r.MaxTimestampMillis))
	}
	dst = append(dst, byte(FormatAMQP))
	dst = append(append(dst, byte(len(r.Exchange))), r.Exchange...)
	dst = append(append(dst, byte(len(r.RoutingKey))), r.RoutingKey...)
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(r.Properties))), r.Properties...)
}

// finishHead sets the length and the checksum of the record that consists of head and rest.
func finishHead(head, rest []byte) {
	binary.BigEndian.PutUint32(head, uint32(len(head)+len(rest)))
	sum := crc32.Update(crc32.Checksum(head[summedFrom:], castagnoli), castagnoli, rest)
	binary.BigEndian.PutUint32(head[RecordPrefixBytes:], sum)
}

// RecordBytes returns the length of the record that starts with prefix, which must have at least
// RecordPrefixBytes. The length is not verified until ParseRecord.
func RecordBytes(prefix []byte) uint32 { return binary.BigEndian.Uint32(prefix) }

// ParseRecord verifies and decodes one whole record. The slices of the result point into b.
func ParseRecord(b []byte) (r Record, err error) {
	switch {
	case len(b) < recordHeadBytes || int(RecordBytes(b)) != len(b):
		return r, fmt.Errorf("%w: a record has an invalid length", ErrCorrupt)
	case crc32.Checksum(b[summedFrom:], castagnoli) != binary.BigEndian.Uint32(b[RecordPrefixBytes:]):
		return r, fmt.Errorf("%w: a record does not match its checksum", ErrCorrupt)
	}
	r, ok := parseHead(b)
	switch {
	case !ok:
		return Record{}, fmt.Errorf("%w: a record has the unknown format %d", ErrCorrupt, b[recordHeadBytes-1])
	case r.Lost > 0 || r.Compacted > 0 || r.IsMarker():
		return r, nil
	case r.IsBatch():
		r.MaxTimestampMillis = int64(binary.BigEndian.Uint64(b[lostRecordBytes:]))
		r.Body = b[batchDataAt:]
		return r, nil
	}
	rest := b[recordHeadBytes:]
	r.Exchange, rest, ok = cutField(rest, 1, ok)
	r.RoutingKey, rest, ok = cutField(rest, 1, ok)
	if r.Properties, r.Body, ok = cutField(rest, 4, ok); !ok {
		return Record{}, fmt.Errorf("%w: a record is truncated", ErrCorrupt)
	}
	return r, nil
}

// parseHead decodes everything but the message, without verifying it. b must have at least
// recordHeadBytes. ok is false if the record has no valid format.
func parseHead(b []byte) (r Record, ok bool) {
	r.Offset = binary.BigEndian.Uint64(b[summedFrom:])
	r.TimeMillis = int64(binary.BigEndian.Uint64(b[summedFrom+8:]))
	format, length := Format(b[recordHeadBytes-1]), RecordBytes(b)
	if format == FormatAMQP || len(b) < lostRecordBytes {
		return r, format == FormatAMQP
	}
	offsets := binary.BigEndian.Uint32(b[recordHeadBytes:])
	switch {
	case format == FormatBatch && length >= batchDataAt+BatchHeadBytes:
		r.Count = offsets
	case format == FormatLost && length == lostRecordBytes:
		r.Lost = offsets
	case format == FormatCompacted && length == lostRecordBytes:
		r.Compacted = offsets
	case format == FormatMarker && length == markerRecordBytes && len(b) >= markerRecordBytes:
		r.Marker = parseMarker(b[recordHeadBytes:])
		return r, true
	default:
		return r, false
	}
	return r, offsets > 0
}

// cutField splits off a field that is preceded by its length, unless an earlier field has failed.
func cutField(b []byte, lengthBytes int, earlierOK bool) (field, rest []byte, ok bool) {
	if !earlierOK || len(b) < lengthBytes {
		return nil, nil, false
	}
	var length uint64
	for _, digit := range b[:lengthBytes] {
		length = length<<8 | uint64(digit)
	}
	if b = b[lengthBytes:]; length > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:length:length], b[length:], true
}
