package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// Integers are big-endian, every value has exactly one encoding, and every length is checked
// against the input before anything is allocated. docs/formats.md specifies the formats.

// Decoders wrap these errors with the name of the command or item that is malformed.
var (
	errTruncated = errors.New("a field is truncated")
	errTrailing  = errors.New("unexpected bytes after the last field")
	errFlags     = errors.New("an unknown flag is set")
	errTooLong   = errors.New("exceeds the maximum command size")
	errKind      = errors.New("unknown kind")
	errRef       = errors.New("contains a command from another channel")
	errValue     = errors.New("a number is out of range")
)

// codec either encodes or decodes the fields of a command, in order. Each command lists its fields
// once, in its fields method, so its encoder and its decoder cannot disagree.
type codec struct {
	fieldReader
	encoding bool
	out      []byte
	start    int // offset of the command in out
}

// newEncoder appends a command header to dst, and returns a codec that appends the fields.
func newEncoder(dst []byte, kind Kind, ref Ref) codec {
	start := len(dst)
	// The first four bytes are a placeholder for the length.
	dst = append(dst, 0, 0, 0, 0, uint8(kind))
	dst = binary.BigEndian.AppendUint32(dst, ref.Conn)
	dst = binary.BigEndian.AppendUint16(dst, ref.Channel)
	dst = binary.BigEndian.AppendUint32(dst, ref.Incarnation)
	return codec{encoding: true, out: dst, start: start}
}

// newDecoder returns a codec that decodes a command's payload.
func newDecoder(payload []byte) codec { return codec{fieldReader: fieldReader{b: payload}} }

// finishEncode fills in the length prefix and returns the extended buffer.
func (f codec) finishEncode() []byte { return f.finishEncodePartial(0) }

// finishEncodePartial is like finishEncode, for a command to which the caller will append
// trailingBytes more.
func (f codec) finishEncodePartial(trailingBytes int) []byte {
	sizeBytes := len(f.out) - f.start + trailingBytes
	if trailingBytes < 0 || sizeBytes > BytesMax {
		panic(fmt.Sprintf("command: a command of %d bytes was encoded, at most %d are allowed", sizeBytes, BytesMax))
	}
	binary.BigEndian.PutUint32(f.out[f.start:], uint32(sizeBytes-lengthBytes))
	return f.out
}

// finishDecode returns an error if a field was malformed or bytes are left over.
func (f codec) finishDecode(kind Kind) error {
	if err := f.finish(); err != nil {
		return fmt.Errorf("command: %v: %w", kind, err)
	}
	return nil
}

// limit fails the decoding if sizeBytes exceeds sizeMax. It does nothing when encoding.
func (f *codec) limit(sizeBytes, sizeMax int) {
	if !f.encoding && f.err == nil && sizeBytes > sizeMax {
		f.err = errTooLong
	}
}

// flags handles up to eight booleans that are packed into one byte, starting at bit 0.
func (f *codec) flags(flags ...*bool) {
	if !f.encoding {
		b := f.readFlags(len(flags))
		for i, flag := range flags {
			*flag = b>>i&1 != 0
		}
		return
	}
	b := uint8(0)
	for i, flag := range flags {
		if *flag {
			b |= 1 << i
		}
	}
	f.out = append(f.out, b)
}

func (f *codec) uint8(n *uint8) {
	if f.encoding {
		f.out = append(f.out, *n)
		return
	}
	*n = f.readUint8()
}

func (f *codec) uint16(n *uint16) {
	if f.encoding {
		f.out = binary.BigEndian.AppendUint16(f.out, *n)
		return
	}
	*n = f.readUint16()
}

func (f *codec) uint32(n *uint32) {
	if f.encoding {
		f.out = binary.BigEndian.AppendUint32(f.out, *n)
		return
	}
	*n = f.readUint32()
}

func (f *codec) uint64(n *uint64) {
	if f.encoding {
		f.out = binary.BigEndian.AppendUint64(f.out, *n)
		return
	}
	*n = f.readUint64()
}

func (f *codec) int64(n *int64) {
	if f.encoding {
		f.out = binary.BigEndian.AppendUint64(f.out, uint64(*n))
		return
	}
	*n = int64(f.readUint64())
}

// short handles a string of at most ShortStringBytesMax bytes. Decoding allocates only if the value
// differs from *s, so reusing a struct for the same names is free.
func (f *codec) short(s *string) {
	if f.encoding {
		f.out = appendShort(f.out, *s)
		return
	}
	if b := f.readShort(); string(b) != *s { // The comparison does not allocate.
		*s = string(b)
	}
}

// shortBytes is like short, for a byte slice that aliases the payload.
func (f *codec) shortBytes(b *[]byte) {
	if f.encoding {
		f.out = appendShort(f.out, *b)
		return
	}
	*b = f.readShort()
}

// shorts handles a list of at most math.MaxUint16 short strings. An empty list decodes as nil.
func (f *codec) shorts(list *[]string) {
	if f.encoding {
		f.out = appendShorts(f.out, *list)
		return
	}
	*list = nil
	for n := f.readUint16(); n > 0 && f.err == nil; n-- {
		*list = append(*list, string(f.readShort()))
	}
}

// long handles a string with a 4-byte length prefix.
func (f *codec) long(s *string) {
	if f.encoding {
		f.out = append(binary.BigEndian.AppendUint32(f.out, uint32(len(*s))), *s...)
		return
	}
	*s = string(f.readLong())
}

// longBytes is like long, for a byte slice that aliases the payload.
func (f *codec) longBytes(b *[]byte) {
	if f.encoding {
		f.out = piecewise.Append(binary.BigEndian.AppendUint32(f.out, uint32(len(*b))), *b)
		return
	}
	*b = f.readLong()
}

// table handles an encoded field table, which includes its own length. Decoding validates and
// copies the table. An empty table decodes as nil, so that it has only one form in memory, as it
// does in the log.
func (f *codec) table(table *[]byte) {
	switch {
	case !f.encoding:
		*table = f.readTable()
	case len(*table) == 0:
		f.out = append(f.out, 0, 0, 0, 0)
	default:
		f.out = append(f.out, *table...)
	}
}

// rest handles all remaining bytes. The decoded slice aliases the payload.
func (f *codec) rest(b *[]byte) {
	if f.encoding {
		f.out = piecewise.Append(f.out, *b)
		return
	}
	*b = f.readRest()
}

func appendShort[S string | []byte](dst []byte, s S) []byte {
	if len(s) > ShortStringBytesMax {
		panic(fmt.Sprintf("command: a string of %d bytes was encoded where AMQP allows %d", len(s), ShortStringBytesMax))
	}
	dst = append(dst, uint8(len(s)))
	return append(dst, s...)
}

func appendShorts(dst []byte, list []string) []byte {
	if len(list) > math.MaxUint16 {
		panic(fmt.Sprintf("command: a list of %d strings was encoded, at most %d are allowed", len(list), math.MaxUint16))
	}
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(list)))
	for _, s := range list {
		dst = appendShort(dst, s)
	}
	return dst
}

// fieldReader reads fields from a byte slice, and returns slices that alias it. After the first
// error, every field reads as zero and finish returns that error.
type fieldReader struct {
	b   []byte
	err error
}

// take returns the next n bytes. The slice's capacity is limited, so appending to it cannot
// overwrite the entry. n may be negative if it was converted from a uint32 on a 32-bit platform.
func (r *fieldReader) take(n int) []byte {
	if r.err != nil {
		return nil
	}
	if n < 0 || n > len(r.b) {
		r.err = errTruncated
		return nil
	}
	field := r.b[:n:n]
	r.b = r.b[n:]
	return field
}

func (r *fieldReader) readUint8() uint8 {
	if f := r.take(1); f != nil {
		return f[0]
	}
	return 0
}

func (r *fieldReader) readUint16() uint16 {
	if f := r.take(2); f != nil {
		return binary.BigEndian.Uint16(f)
	}
	return 0
}

func (r *fieldReader) readUint32() uint32 {
	if f := r.take(4); f != nil {
		return binary.BigEndian.Uint32(f)
	}
	return 0
}

func (r *fieldReader) readUint64() uint64 {
	if f := r.take(8); f != nil {
		return binary.BigEndian.Uint64(f)
	}
	return 0
}

// readFlags reads a byte in which only the lowest n bits may be set.
func (r *fieldReader) readFlags(n int) uint8 {
	f := r.readUint8()
	if f>>n != 0 && r.err == nil {
		r.err = errFlags
	}
	return f
}

func (r *fieldReader) readShort() []byte { return r.take(int(r.readUint8())) }

func (r *fieldReader) readLong() []byte { return r.take(int(r.readUint32())) }

func (r *fieldReader) readRest() []byte { return r.take(len(r.b)) }

func (r *fieldReader) readTable() []byte {
	if r.err != nil {
		return nil
	}
	encoded, rest, err := content.ScanTable(r.b)
	if err != nil {
		r.err = err
		return nil
	}
	r.b = rest
	if len(encoded) == lengthBytes {
		return nil
	}
	return append([]byte(nil), encoded...)
}

// finish returns the first error, or errTrailing if bytes are left over.
func (r *fieldReader) finish() error {
	if r.err != nil {
		return r.err
	}
	if len(r.b) != 0 {
		return errTrailing
	}
	return nil
}
