package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/fsm/crc32c"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// A snapshot stream is split into sections with checksums:
//
//	section = payload length (uint32) | CRC-32C of length and payload (uint32) | payload
//
// A payload has 1 to maxSectionBytes bytes, and all sections but the last are full. The stream is
// self-delimiting, and must end at the end of a section.
const (
	maxSectionBytes    = 64 << 10
	sectionHeaderBytes = 8
)

// ErrDamaged is wrapped by every error that Restore returns for a corrupt stream. Errors from the
// reader are returned unchanged.
var ErrDamaged = errors.New("store: snapshot is corrupt")

func corruptf(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrDamaged}, args...)...)
}

// sectionCRC returns the checksum of a section's length and payload, skipping the checksum field
// between them.
func sectionCRC(section []byte) uint32 {
	crc := crc32c.Sum(section[:4])
	return crc32c.Update(crc, section[sectionHeaderBytes:])
}

// sectionWriter splits a stream into sections. After the first error, it writes nothing more.
type sectionWriter struct {
	w       io.Writer
	section []byte // header and payload so far
	written int64
	err     error
}

func newSectionWriter(w io.Writer) *sectionWriter {
	return &sectionWriter{w: w, section: make([]byte, sectionHeaderBytes, sectionHeaderBytes+maxSectionBytes)}
}

func (s *sectionWriter) write(b []byte) {
	for len(b) > 0 && s.err == nil {
		if len(s.section) == cap(s.section) {
			s.flush()
		}
		n := min(len(b), cap(s.section)-len(s.section))
		s.section = append(s.section, b[:n]...)
		b = b[n:]
	}
}

// flush writes the current section unless it is empty.
func (s *sectionWriter) flush() {
	if len(s.section) == sectionHeaderBytes || s.err != nil {
		return
	}
	binary.BigEndian.PutUint32(s.section, uint32(len(s.section)-sectionHeaderBytes))
	binary.BigEndian.PutUint32(s.section[4:], sectionCRC(s.section))
	n, err := s.w.Write(s.section)
	s.written += int64(n)
	if err == nil && n < len(s.section) {
		err = io.ErrShortWrite
	}
	s.err = err
	s.section = s.section[:sectionHeaderBytes]
}

// sectionReader decodes values from a stream of sections. It reads a section only when its bytes
// are needed. After the first error, every read returns zero.
type sectionReader struct {
	r       io.Reader
	section []byte // buffer for a whole section, including the header
	payload []byte // unread part of the current section
	full    bool   // the current section is full, so another may follow
	err     error
}

func newSectionReader(r io.Reader) *sectionReader {
	return &sectionReader{r: r, section: make([]byte, sectionHeaderBytes+maxSectionBytes), full: true}
}

func (s *sectionReader) fail(err error) {
	if s.err == nil {
		s.err = err
	}
	s.payload = nil
}

// next reads the next section, and reports whether it succeeded.
func (s *sectionReader) next() bool {
	if s.err != nil {
		return false
	}
	if !s.full {
		s.fail(corruptf("a record is truncated"))
		return false
	}
	header := s.section[:sectionHeaderBytes]
	if !s.readFull(header) {
		return false
	}
	size := binary.BigEndian.Uint32(header)
	if size == 0 || size > maxSectionBytes {
		s.fail(corruptf("invalid section size of %d bytes", size))
		return false
	}
	section := s.section[:sectionHeaderBytes+size]
	if !s.readFull(section[sectionHeaderBytes:]) {
		return false
	}
	if sectionCRC(section) != binary.BigEndian.Uint32(section[4:]) {
		s.fail(corruptf("a section's checksum does not match"))
		return false
	}
	s.payload = section[sectionHeaderBytes:]
	s.full = size == maxSectionBytes
	return true
}

func (s *sectionReader) readFull(b []byte) bool {
	_, err := io.ReadFull(s.r, b)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = corruptf("the message stream is truncated")
	}
	if err != nil {
		s.fail(err)
	}
	return err == nil
}

func (s *sectionReader) byte() byte {
	if len(s.payload) == 0 && !s.next() {
		return 0
	}
	b := s.payload[0]
	s.payload = s.payload[1:]
	return b
}

// uvarint reads an unsigned varint. It accepts only the shortest encoding, so that equal states
// have equal bytes.
func (s *sectionReader) uvarint() uint64 {
	if len(s.payload) > 0 && s.payload[0] < 0x80 {
		v := s.payload[0]
		s.payload = s.payload[1:]
		return uint64(v)
	}
	var v uint64
	for shift := 0; shift < 64; shift += 7 {
		b := s.byte()
		if b == 0 && shift > 0 || shift == 63 && b > 1 {
			s.fail(corruptf("a number has an invalid encoding"))
			return 0
		}
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return v
		}
	}
	return 0
}

// uvarint32 reads a number of at most 32 bits.
func (s *sectionReader) uvarint32() uint32 {
	v := s.uvarint()
	if v > 1<<32-1 {
		s.fail(corruptf("the number %d does not fit in 32 bits", v))
		return 0
	}
	return uint32(v)
}

// varint reads a signed, zigzag-encoded varint.
func (s *sectionReader) varint() int64 {
	n := s.uvarint()
	return int64(n>>1) ^ -int64(n&1)
}

func (s *sectionReader) uint32() uint32 {
	return uint32(s.byte())<<24 | uint32(s.byte())<<16 | uint32(s.byte())<<8 | uint32(s.byte())
}

func (s *sectionReader) uint64() uint64 { return uint64(s.uint32())<<32 | uint64(s.uint32()) }

// appendTo appends the next n bytes to dst. dst grows only as data arrives, so a corrupt n cannot
// exhaust memory.
func (s *sectionReader) appendTo(dst []byte, n int) []byte {
	for n > 0 {
		if len(s.payload) == 0 && !s.next() {
			return dst
		}
		k := min(n, len(s.payload))
		dst = piecewise.Append(dst, s.payload[:k])
		s.payload = s.payload[k:]
		n -= k
	}
	return dst
}

// end checks that no bytes remain in the current section, and returns the first error. The last
// section may be a full one.
func (s *sectionReader) end() error {
	if s.err == nil && len(s.payload) > 0 {
		s.fail(corruptf("%d unexpected bytes after the end", len(s.payload)))
	}
	return s.err
}
