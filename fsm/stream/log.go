package stream

import (
	"cmp"
	"errors"
	"hash/crc32"
)

// SegmentHead is the start of every segment file.
const SegmentHead = "TMQR\x01"

// Sink stores the segments of a replica's streams. The state machine calls it while it applies an
// entry. It has no way to report an error, because a replica that cannot store a committed message
// must stop.
type Sink interface {
	// Write writes bytes at a position of a segment, which is where the last write to that segment
	// ended. Position 0 starts a new segment. data is valid only during the call.
	Write(id SegmentID, position uint32, data []byte)
	// Publish is called at the end of an entry for each stream that the entry has created or
	// changed. The view covers all earlier writes. Files that v.Files does not list are no
	// longer needed, including any that were written and dropped since the last call.
	Publish(v View)
	// Remove is called at the end of an entry for each stream that the entry has deleted.
	Remove(serial uint64)
}

// Writer connects Logs to a Sink. The zero value discards the bytes.
type Writer struct {
	Sink   Sink
	buffer []byte
}

// Log is the replicated state of one stream's storage.
type Log struct{ view View }

// NewLog returns the log of a new stream.
func NewLog(serial uint64) Log { return Log{View{Serial: serial}} }

// RestoreLog returns the log that a view describes. It computes the view's totals itself.
func RestoreLog(v View) (Log, error) {
	v.Bytes, v.Vacant = 0, 0
	for s := range v.Segments() {
		v.Bytes += int64(s.Bytes)
		v.Vacant += uint64(s.Vacant)
	}
	l := Log{v}
	return l, l.Check()
}

// View returns the current description of the stream. The caller must not modify it, and must copy
// it to keep it across a change of the log.
func (l *Log) View() *View { return &l.view }

// copiedBodyBytesMax is the size up to which copying a body costs less than a second write.
const copiedBodyBytesMax = 512

// Append appends a message. timeMillis must not be lower than in any earlier call.
func (l *Log) Append(w *Writer, m *Message, timeMillis int64, r Retention) {
	if t := &l.view.Timestamps; t.HasBatches {
		t.MaxMillis = max(t.MaxMillis, timeMillis)
	}
	l.beginRecord(w, timeMillis, r)
	record := Record{Offset: l.view.Next, TimeMillis: timeMillis, Message: *m}
	w.buffer = record.appendHead(w.buffer)
	l.endRecord(w, &record, m.Body)
}

// beginRecord seals the newest segment if it is full, and indexes the next record. It leaves the
// bytes that must precede that record in w.buffer.
func (l *Log) beginRecord(w *Writer, timeMillis int64, r Retention) {
	v := &l.view
	if v.Tail.Bytes > 0 && r.isFull(v, timeMillis) {
		l.Seal(w)
	}
	w.buffer = w.buffer[:0]
	if v.Tail.Bytes == 0 {
		v.Tail = Segment{SegmentID: SegmentID{Stream: v.Serial, First: v.Next}, FirstMillis: timeMillis}
		w.buffer = append(w.buffer, SegmentHead...)
	}
	v.Index = v.Index.with(IndexEntry{v.Next, timeMillis, v.Tail.Bytes + uint32(len(w.buffer))})
}

// Seal completes the newest segment, if one is being written. The next record starts another.
func (l *Log) Seal(w *Writer) {
	v := &l.view
	if v.Tail.Bytes == 0 {
		return
	}
	w.buffer = appendAborted(v.Index.Append(w.buffer[:0]), v.Aborted)
	l.write(w, w.buffer)
	v.Sealed = append(v.Sealed, v.Tail)
	v.Tail, v.Index, v.Aborted = Segment{}, nil, nil
}

// endRecord writes w.buffer, which ends with the head of a record, and then the rest of the record.
func (l *Log) endRecord(w *Writer, r *Record, rest []byte) {
	if len(rest) <= copiedBodyBytesMax {
		w.buffer = append(w.buffer, rest...)
		l.write(w, w.buffer)
	} else {
		l.write(w, w.buffer)
		l.write(w, rest)
	}
	v := &l.view
	v.Next, v.FinalMarkers, v.FinalUncommitted = r.Next(), 0, 0
	v.Tail.Next, v.Tail.LastMillis, v.Tail.RecordsEnd = v.Next, r.TimeMillis, v.Tail.Bytes
}

func (l *Log) write(w *Writer, data []byte) {
	tail := &l.view.Tail
	if w.Sink != nil && len(data) > 0 {
		w.Sink.Write(tail.SegmentID, tail.Bytes, data)
	}
	tail.Bytes, tail.CRC = tail.Bytes+uint32(len(data)), crc32.Update(tail.CRC, castagnoli, data)
	l.view.Bytes += int64(len(data))
}

// Trim drops the oldest segments that the retention no longer keeps, and returns their number.
func (l *Log) Trim(nowMillis int64, r Retention) (dropped int) {
	for v := &l.view; v.Len() > 0 && r.dropsOldest(v, nowMillis); dropped++ {
		l.dropOldest()
	}
	return dropped
}

// TrimTo drops the oldest segments until the rest has at most sizeBytes, which must not be
// negative. It returns their number.
func (l *Log) TrimTo(sizeBytes int64) (dropped int) {
	for ; l.view.Bytes > sizeBytes; dropped++ {
		l.dropOldest()
	}
	return dropped
}

// DeleteBefore makes offset, which must be from First to Next, the first offset of the stream. It
// drops the segments that end before it, and returns their number.
func (l *Log) DeleteBefore(offset uint64) (dropped int) {
	v := &l.view
	v.DeletedBefore = offset
	for ; v.Len() > 0 && v.At(0).Next <= offset; dropped++ {
		l.dropOldest()
	}
	return dropped
}

func (l *Log) dropOldest() {
	v := &l.view
	v.Bytes -= int64(v.At(0).Bytes)
	v.Vacant -= uint64(v.At(0).Vacant)
	switch len(v.Sealed) {
	case 0:
		v.Tail, v.Index, v.Aborted = Segment{}, nil, nil
	case 1:
		v.Sealed = nil
	default:
		v.Sealed = v.Sealed[1:]
	}
	l.dropOvertakenStaging()
}

// Check verifies that the segments are consecutive, and that the view fits the newest one.
func (l *Log) Check() error {
	v := &l.view
	next, lastMillis, sizeBytes := v.FirstStored(), int64(0), int64(0)
	for i := range v.Len() {
		s := v.At(i)
		switch {
		case s.Stream != v.Serial || s.First != next || s.Next <= s.First:
			return errors.New("the segments of a stream are not consecutive")
		case s.FirstMillis < lastMillis || s.LastMillis < s.FirstMillis:
			return errors.New("the times of a stream's segments decrease")
		case s.RecordsEnd <= uint32(len(SegmentHead)) || s.Bytes < s.RecordsEnd || s.Sealed() != (i < len(v.Sealed)):
			return errors.New("a segment has an invalid length")
		case uint64(s.Vacant) > s.Next-s.First || s.AbortedCount > AbortedRangesMax:
			return errors.New("a segment has too many vacant offsets or aborted ranges")
		case s.Sealed() && s.Bytes-s.RecordsEnd <= s.abortedBytes():
			return errors.New("a segment is too short for its aborted ranges")
		}
		next, lastMillis, sizeBytes = s.Next, s.LastMillis, sizeBytes+int64(s.Bytes)
	}
	if next != v.Next || sizeBytes != v.Bytes || v.DeletedBefore > v.Next {
		return errors.New("the segments do not add up to their stream")
	}
	return cmp.Or(v.checkIndex(), v.checkTransactions(), v.checkCompaction())
}

func (v *View) checkIndex() error {
	x := v.Index
	if len(x) == 0 && v.Tail == (Segment{}) {
		return nil
	}
	valid := len(x) > 0 && len(x) <= indexEntriesMax && x[0] == IndexEntry{v.Tail.First, v.Tail.FirstMillis, uint32(len(SegmentHead))} &&
		x[len(x)-1].Offset < v.Next && x[len(x)-1].Position < v.Tail.RecordsEnd
	for i := 1; valid && i < len(x); i++ {
		valid = x[i].Offset > x[i-1].Offset && x[i].TimeMillis >= x[i-1].TimeMillis && x[i].Position > x[i-1].Position
	}
	if !valid {
		return errors.New("the index of a stream does not fit its newest segment")
	}
	return nil
}
