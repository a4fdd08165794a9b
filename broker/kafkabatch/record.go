package kafkabatch

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
)

// Record is one record of a batch. Its slices point into the Records that returned it.
type Record struct {
	OffsetDelta     int32 // the distance from the batch's base offset
	TimestampMillis int64
	Key, Value      []byte // nil stands for null, which differs from empty

	headerCount int
	headers     []byte // encoded
}

// Header is a header of a record. Several may have the same name.
type Header struct {
	Name  []byte
	Value []byte // nil stands for null
}

// Headers iterates over the record's headers.
func (r *Record) Headers() iter.Seq[Header] {
	return func(yield func(Header) bool) {
		p := parser{rest: r.headers}
		for range r.headerCount {
			if !yield(p.header()) {
				return
			}
		}
	}
}

// Records reads the uncompressed records of a batch in order. The zero value has none.
type Records struct {
	batch       Batch
	data        []byte
	position    int
	headersRead int
	buffer      *buffer // holds data if the batch is compressed
}

// More reports whether any bytes are left.
func (rs *Records) More() bool { return rs.position < len(rs.data) }

// SizeBytes returns the uncompressed size of all records.
func (rs *Records) SizeBytes() int { return len(rs.data) }

// Position returns the place of the next record, for Seek.
func (rs *Records) Position() int { return rs.position }

// Seek continues at a Position of the same batch.
func (rs *Records) Seek(position int) { rs.position = min(position, len(rs.data)) }

// Release returns the memory of the records to the Decoder. None are left afterwards.
func (rs *Records) Release() {
	rs.buffer.release()
	*rs = Records{}
}

var errMalformedRecord = fmt.Errorf("%w: a record is malformed", ErrInvalid)

// Next decodes the next record into r. Its error wraps ErrInvalid.
func (rs *Records) Next(r *Record) error {
	outer := parser{rest: rs.data[rs.position:]}
	p := parser{rest: outer.bytes()}
	if len(p.rest) == 0 {
		return errMalformedRecord
	}
	p.rest = p.rest[1:] // Records have attributes, but none is defined.
	r.TimestampMillis = rs.batch.int64At(baseTimestampAt) + p.varint(binary.MaxVarintLen64)
	if rs.batch.attributes()&flagAppendTime != 0 {
		r.TimestampMillis = rs.batch.MaxTimestamp()
	}
	r.OffsetDelta = p.int32()
	r.Key = p.bytes()
	r.Value = p.bytes()
	r.headerCount = int(p.int32())
	r.headers = p.rest
	for i := 0; i < r.headerCount && !p.failed; i++ {
		p.header()
		rs.headersRead++
	}
	if p.failed || r.headerCount < 0 || len(p.rest) > 0 {
		return errMalformedRecord
	}
	rs.position = len(rs.data) - len(outer.rest)
	return nil
}

// SkipTo moves to the first record that has at least an offset delta, or to the end.
func (rs *Records) SkipTo(offsetDelta int32) error {
	var r Record
	for offsetDelta > 0 && rs.More() {
		position := rs.position
		if err := rs.Next(&r); err != nil {
			return err
		}
		if r.OffsetDelta >= offsetDelta {
			rs.position = position
			break
		}
	}
	return nil
}

// parser reads the fields of a record. After a failure, it returns zero values.
type parser struct {
	rest   []byte
	failed bool
}

func (p *parser) fail() { p.rest, p.failed = nil, true }

func (p *parser) varint(bytesMax int) int64 {
	n, size := binary.Varint(p.rest)
	if size <= 0 || size > bytesMax {
		p.fail()
		return 0
	}
	p.rest = p.rest[size:]
	return n
}

func (p *parser) int32() int32 {
	n := p.varint(binary.MaxVarintLen32)
	if n < math.MinInt32 || n > math.MaxInt32 {
		p.fail()
		return 0
	}
	return int32(n)
}

// bytes reads a field that is preceded by its length. The length -1 stands for null.
func (p *parser) bytes() []byte {
	length := int(p.int32())
	if length < -1 || length > len(p.rest) {
		p.fail()
	}
	if p.failed || length == -1 {
		return nil
	}
	field := p.rest[:length:length]
	p.rest = p.rest[length:]
	return field
}

func (p *parser) header() Header {
	name := p.bytes()
	if name == nil {
		p.fail()
	}
	return Header{Name: name, Value: p.bytes()}
}
