package stream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Format says how a record's payload is encoded. The numbers are part of the file format.
type Format uint8

// FormatAMQP is a message with AMQP 0-9-1 properties.
const FormatAMQP Format = 1

const (
	// RecordPrefixBytes is the number of bytes that RecordBytes needs.
	RecordPrefixBytes = 4
	summedFrom        = RecordPrefixBytes + crcBytes
	recordHeadBytes   = summedFrom + 8 + 8 + 1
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
}

// appendHead appends the encoding of a record, except for the body that must follow it.
func (r *Record) appendHead(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, summedFrom)...)
	dst = binary.BigEndian.AppendUint64(dst, r.Offset)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.TimeMillis))
	dst = append(dst, byte(FormatAMQP))
	dst = append(append(dst, byte(len(r.Exchange))), r.Exchange...)
	dst = append(append(dst, byte(len(r.RoutingKey))), r.RoutingKey...)
	dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(r.Properties))), r.Properties...)
	head := dst[start:]
	binary.BigEndian.PutUint32(head, uint32(len(head)+len(r.Body)))
	sum := crc32.Update(crc32.Checksum(head[summedFrom:], castagnoli), castagnoli, r.Body)
	binary.BigEndian.PutUint32(head[RecordPrefixBytes:], sum)
	return dst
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
	case Format(b[recordHeadBytes-1]) != FormatAMQP:
		return r, fmt.Errorf("%w: a record has the unknown format %d", ErrCorrupt, b[recordHeadBytes-1])
	}
	r.Offset = binary.BigEndian.Uint64(b[summedFrom:])
	r.TimeMillis = int64(binary.BigEndian.Uint64(b[summedFrom+8:]))
	rest, ok := b[recordHeadBytes:], true
	r.Exchange, rest, ok = cutField(rest, 1, ok)
	r.RoutingKey, rest, ok = cutField(rest, 1, ok)
	if r.Properties, r.Body, ok = cutField(rest, 4, ok); !ok {
		return Record{}, fmt.Errorf("%w: a record is truncated", ErrCorrupt)
	}
	return r, nil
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
