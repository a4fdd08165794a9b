package stream

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// The batches of a Kafka transaction are appended as they arrive, and a marker follows them when
// the transaction ends. Readers of committed records stop at View.ReadableEnd, so the outcome of
// every batch that they meet is known. They skip the batches within an AbortedRange.

// Marker ends a transaction in one stream. It takes one offset.
type Marker struct {
	ProducerID int64
	Epoch      uint16
	First      uint64 // the offset of the transaction's first batch in this stream
	Aborted    bool
}

// AbortedRange selects the batches of an aborted transaction. They are the transactional batches of
// its producer from the offset First up to the offset of its marker.
type AbortedRange struct {
	ProducerID    int64
	First, Marker uint64
}

// Covers reports whether a transactional batch belongs to the aborted transaction.
func (a AbortedRange) Covers(producerID int64, offset uint64) bool {
	return a.ProducerID == producerID && a.First <= offset && offset < a.Marker
}

const (
	// AbortedRangesMax is the number of aborted ranges at which a segment is full. It bounds the
	// state, which holds the ranges of the newest segment.
	AbortedRangesMax  = 4096
	abortedRangeBytes = 8 + 8 + 8
	markerRecordBytes = recordHeadBytes + 8 + 2 + 8 + 1
)

// ReadableEnd returns the offset at which readers of committed records stop, which Kafka calls the
// last stable offset. It is the first offset of the oldest open transaction, or else Next. It is
// never below First.
func (v *View) ReadableEnd() uint64 {
	if !v.HasOpen {
		return v.Next
	}
	return max(v.OpenFrom, v.First())
}

// MessagesEnd returns an offset from which no message is committed or may still be. It is the
// offset after the last such message, unless transactions were interleaved.
func (v *View) MessagesEnd() uint64 {
	if v.HasOpen {
		return v.Next - v.FinalMarkers
	}
	return v.Next - v.FinalUncommitted
}

// Lag returns the number of offsets from a reader's position up to the last message. It leaves out
// the markers and aborted records after that message, because many Kafka consumers commit the
// offset after their last record, and so never pass them.
func (v *View) Lag(offset uint64) uint64 { return max(v.MessagesEnd(), offset) - offset }

// SetOpenFrom records the first offset of the oldest open transaction, or that none is open.
func (l *Log) SetOpenFrom(offset uint64, isOpen bool) {
	if !isOpen {
		offset = 0
	}
	l.view.OpenFrom, l.view.HasOpen = offset, isOpen
}

// AppendMarker ends a transaction that has appended a batch. The caller must also update the oldest
// open transaction with SetOpenFrom. timeMillis must not be lower than in any earlier append.
func (l *Log) AppendMarker(w *Writer, m Marker, timeMillis int64, r Retention) {
	v := &l.view
	record := Record{Offset: v.Next, TimeMillis: timeMillis, Marker: &m}
	l.beginRecord(w, timeMillis, r)
	w.buffer = record.appendHead(w.buffer)
	markers, uncommitted := v.FinalMarkers+1, v.FinalUncommitted+1
	l.endRecord(w, &record, nil)
	v.FinalMarkers, v.FinalUncommitted = markers, markers
	v.Tail.Vacant++
	v.Vacant++
	if m.Aborted {
		v.FinalUncommitted = uncommitted
		v.Aborted = append(v.Aborted, record.AbortedRange())
		v.Tail.noteAborted(m.First)
	}
}

func (s *Segment) noteAborted(first uint64) {
	if s.AbortedCount == 0 || first < s.AbortedFrom {
		s.AbortedFrom = first
	}
	s.AbortedCount++
}

// IsMarker reports whether the record has FormatMarker.
func (r *Record) IsMarker() bool { return r.Marker != nil }

// AbortedRange returns the range that ends with the record, which must be an abort marker.
func (r *Record) AbortedRange() AbortedRange {
	return AbortedRange{ProducerID: r.Marker.ProducerID, First: r.Marker.First, Marker: r.Offset}
}

// Transaction returns the producer of a batch that was written in a transaction. ok is false for
// any other record.
func (r *Record) Transaction() (producerID int64, ok bool) {
	if !r.IsBatch() || !isTransactional(r.Body) {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(r.Body[batchProducerIDAt:])), true
}

func (m *Marker) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(m.ProducerID))
	dst = binary.BigEndian.AppendUint16(dst, m.Epoch)
	dst = binary.BigEndian.AppendUint64(dst, m.First)
	if m.Aborted {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func parseMarker(payload []byte) *Marker {
	return &Marker{
		ProducerID: int64(binary.BigEndian.Uint64(payload)),
		Epoch:      binary.BigEndian.Uint16(payload[8:]),
		First:      binary.BigEndian.Uint64(payload[10:]),
		Aborted:    payload[18] != 0,
	}
}

// IndexEnd returns the position after the index of a sealed segment. The table of its aborted
// ranges follows, if it has any.
func (s Segment) IndexEnd() uint32 { return s.Bytes - s.abortedBytes() }

func (s Segment) abortedBytes() uint32 {
	if s.AbortedCount == 0 {
		return 0
	}
	return uint32(s.AbortedCount)*abortedRangeBytes + crcBytes
}

// appendAborted appends the table that follows a segment's index, or nothing if it has no ranges.
func appendAborted(dst []byte, ranges []AbortedRange) []byte {
	if len(ranges) == 0 {
		return dst
	}
	start := len(dst)
	for _, a := range ranges {
		dst = binary.BigEndian.AppendUint64(dst, uint64(a.ProducerID))
		dst = binary.BigEndian.AppendUint64(dst, a.First)
		dst = binary.BigEndian.AppendUint64(dst, a.Marker)
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// ParseAborted verifies and decodes the bytes of a sealed segment from Segment.IndexEnd on. The
// segment must have aborted ranges. They are in the order of their markers.
func ParseAborted(b []byte) ([]AbortedRange, error) {
	entries, ok := verifyTable(b, abortedRangeBytes)
	if !ok {
		return nil, fmt.Errorf("%w: the aborted ranges do not match their checksum", ErrCorrupt)
	}
	ranges := make([]AbortedRange, 0, len(entries)/abortedRangeBytes)
	for ; len(entries) > 0; entries = entries[abortedRangeBytes:] {
		ranges = append(ranges, AbortedRange{
			ProducerID: int64(binary.BigEndian.Uint64(entries)),
			First:      binary.BigEndian.Uint64(entries[8:]),
			Marker:     binary.BigEndian.Uint64(entries[16:]),
		})
	}
	return ranges, nil
}

// checkTransactions verifies the oldest open transaction, and the ranges of the newest segment.
func (v *View) checkTransactions() error {
	if v.HasOpen && v.OpenFrom >= v.Next {
		return errors.New("a transaction starts after the end of its stream")
	}
	if v.FinalMarkers > v.FinalUncommitted || v.FinalUncommitted > v.Next {
		return errors.New("a stream ends with more markers than it has uncommitted offsets")
	}
	var summary Segment
	next := v.Tail.First
	for _, a := range v.Aborted {
		if a.First >= a.Marker || a.Marker < next || a.Marker >= v.Tail.Next {
			return errors.New("an aborted range does not end in the newest segment")
		}
		summary.noteAborted(a.First)
		next = a.Marker + 1
	}
	if len(v.Aborted) != int(v.Tail.AbortedCount) || summary.AbortedFrom != v.Tail.AbortedFrom {
		return errors.New("the newest segment does not match its aborted ranges")
	}
	return nil
}
