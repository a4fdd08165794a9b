package datafile

import (
	"encoding/binary"
	"fmt"
	"io"
)

// Receiver stores the segments of a packed stream, one after another. Their names are valid and
// distinct.
type Receiver interface {
	// BeginSegment returns a writer for the rest of a segment. held describes the start that the
	// stream omits, and its Bytes may be 0. It is not called if the stream omits all of the
	// segment.
	BeginSegment(held Segment) (io.WriteCloser, error)
	// EndSegment is called for every segment, after any writer has been closed. The omitted and the
	// written bytes together match the checksum. omitted means that the stream omits all of it.
	EndSegment(s Segment, omitted bool) error
}

// arrivingSegment is the segment that an Unpacker is receiving.
type arrivingSegment struct {
	want Segment
	got  extent
	to   io.WriteCloser // nil unless the segment is being written
}

func (a *arrivingSegment) write(b []byte) error {
	a.got = a.got.with(b)
	_, err := a.to.Write(b)
	return err
}

// beginSegment handles the name and the numbers of a segment.
func (u *Unpacker) beginSegment(head []byte) (err error) {
	name, numbers := string(head[:len(head)-segmentNumbersBytes]), head[len(head)-segmentNumbersBytes:]
	number := func(i int) uint32 { return binary.BigEndian.Uint32(numbers[4*i:]) }
	want, held := Segment{name, number(0), number(1)}, Segment{name, number(2), number(3)}
	if err := want.Check(); err != nil {
		return err
	}
	if u.names[name] || held.Bytes > want.Bytes || held.Bytes == 0 && held.CRC != 0 {
		return fmt.Errorf("%w: %s is repeated or has an invalid header", ErrDamaged, name)
	}
	u.names[name], u.segment = true, arrivingSegment{want: want, got: held.extent()}
	if held.Bytes == want.Bytes {
		return u.endSegment()
	}
	to, err := u.Segments.BeginSegment(held)
	if err == nil {
		u.stage, u.left, u.segment.to = inSegment, uint64(want.Bytes-held.Bytes), to
	}
	return err
}

func (u *Unpacker) endSegment() error {
	omitted := u.segment.to == nil
	if err := u.Close(); err != nil {
		return err
	}
	if u.segment.got != u.segment.want.extent() {
		return mismatch(u.segment.want.Name)
	}
	if err := u.Segments.EndSegment(u.segment.want, omitted); err != nil {
		return err
	}
	u.segmentsLeft--
	u.expectNext()
	return nil
}

// Close closes the segment that is being written, if there is one.
func (u *Unpacker) Close() (err error) {
	if u.segment.to != nil {
		err, u.segment.to = u.segment.to.Close(), nil
	}
	return err
}
