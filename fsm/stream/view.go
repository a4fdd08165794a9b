package stream

import (
	"fmt"
	"iter"
	"sort"
)

// SegmentID identifies a segment on all nodes of a cluster. It is never reused.
type SegmentID struct {
	Stream uint64 // the stream's serial
	First  uint64 // the offset of the segment's first message
	// Generation is 0 for a segment that was appended to. One that compaction has written has a
	// serial of its own.
	Generation uint64
}

// Name returns the name of the segment's file.
func (id SegmentID) Name() string {
	if id.Generation == 0 {
		return fmt.Sprintf("stream-%d-%020d", id.Stream, id.First)
	}
	return fmt.Sprintf("stream-%d-%020d-%d", id.Stream, id.First, id.Generation)
}

// Segment describes a segment file. It spans at least one offset. The file may be longer than
// Bytes, and whatever follows is not part of the segment.
type Segment struct {
	SegmentID
	Next                    uint64 // the offset after its last message
	FirstMillis, LastMillis int64  // the times of its first and last messages
	RecordsEnd              uint32 // the position after its last record
	Bytes                   uint32 // more than RecordsEnd once the segment is sealed
	CRC                     uint32 // CRC-32C of all Bytes

	// Vacant is the number of its offsets that hold no message, because they are markers or have
	// been compacted.
	Vacant uint32
	// AbortedCount is the number of its abort markers, and AbortedFrom is the lowest first offset
	// of their ranges. A batch before AbortedFrom therefore belongs to none of them.
	AbortedCount uint16
	AbortedFrom  uint64
}

// Messages returns the number of messages in the segment, including aborted and lost ones.
func (s Segment) Messages() uint64 { return s.Next - s.First - uint64(s.Vacant) }

// Sealed reports whether the segment is complete and has its index.
func (s Segment) Sealed() bool { return s.Bytes > s.RecordsEnd }

// Position selects the first message that has at least this offset and at least this time.
type Position struct {
	Offset     uint64
	TimeMillis int64
}

// Reached reports whether a record is at or after the position. That includes a batch that
// contains the offset.
func (p Position) Reached(r *Record) bool {
	return r.Next() > p.Offset && r.TimeMillis >= p.TimeMillis
}

// View describes a stream at one point of the replicated log. It never changes, so any goroutine
// may keep and read it. Copying it is cheap.
type View struct {
	Serial uint64
	Next   uint64    // the offset that the next message will get
	Bytes  int64     // the total size of the segments
	Sealed []Segment // oldest first
	Tail   Segment   // the segment that is being written; its Bytes is 0 if there is none
	Index  Index     // of Tail

	// DeletedBefore is the offset below which messages were deleted on request, or 0. The oldest
	// segment may still hold some of them.
	DeletedBefore uint64
	Timestamps    Timestamps

	Vacant  uint64         // the total of Segment.Vacant
	Aborted []AbortedRange // those whose markers are in Tail, in the order of the markers
	// FinalMarkers is the number of markers that have been appended since the last message.
	FinalMarkers uint64
	// FinalUncommitted is the number of offsets at the end that are known to hold no committed
	// message. It includes the final markers.
	FinalUncommitted uint64
	// OpenFrom is the first offset of the oldest open transaction, if HasOpen is set. Readers use
	// ReadableEnd instead.
	OpenFrom uint64
	HasOpen  bool

	Compaction *Compaction // nil until compaction begins; see Progress
}

// Len returns the number of segments.
func (v *View) Len() int {
	if v.Tail.Bytes == 0 {
		return len(v.Sealed)
	}
	return len(v.Sealed) + 1
}

// At returns one of the Len segments, counting from the oldest.
func (v *View) At(i int) Segment {
	if i < len(v.Sealed) {
		return v.Sealed[i]
	}
	return v.Tail
}

// Segments iterates over all segments, oldest first.
func (v *View) Segments() iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for i := 0; i < v.Len() && yield(v.At(i)); i++ {
		}
	}
}

// LastMillis returns the time of the newest record, or 0 if there is none.
func (v *View) LastMillis() int64 {
	if v.Len() == 0 {
		return 0
	}
	return v.At(v.Len() - 1).LastMillis
}

// First returns the lowest offset that can be read, or Next if the stream is empty.
func (v *View) First() uint64 { return max(v.FirstStored(), v.DeletedBefore) }

// FirstStored returns the offset at which the oldest segment starts, or Next if there is none.
func (v *View) FirstStored() uint64 {
	if v.Len() == 0 {
		return v.Next
	}
	return v.At(0).First
}

// Messages returns the number of messages that the stream holds. That includes the messages of open
// and aborted transactions. It may also include some deleted messages of the oldest segment, if
// that has vacant offsets, because only its file says where they are.
func (v *View) Messages() uint64 {
	if v.Vacant == 0 {
		return v.Next - v.First()
	}
	oldest := v.At(0)
	inLater := v.Next - oldest.Next - (v.Vacant - uint64(oldest.Vacant))
	return inLater + min(oldest.Messages(), oldest.Next-v.First())
}

// Nearest returns the position within the stream that is nearest to an offset.
func (v *View) Nearest(offset uint64) Position {
	return Position{Offset: min(max(offset, v.First()), v.Next)}
}

// Find returns the segment that holds the first message at or after p. ok is false if the stream
// has no such message yet.
func (v *View) Find(p Position) (s Segment, ok bool) {
	i := sort.Search(v.Len(), func(i int) bool { s := v.At(i); return s.Next > p.Offset && s.LastMillis >= p.TimeMillis })
	if i == v.Len() {
		return Segment{}, false
	}
	return v.At(i), true
}

// Since returns the position of the first message that was appended at or after a time, or the end
// of the stream if there is none. The position's Offset is only a lower bound unless its TimeMillis
// is 0, because the exact offset may be known only to the segment file.
func (v *View) Since(timeMillis int64) Position {
	p := Position{TimeMillis: timeMillis}
	s, ok := v.Find(p)
	switch {
	case !ok:
		return Position{Offset: v.Next}
	case s.FirstMillis >= timeMillis:
		return v.Nearest(s.First)
	case s.Sealed():
		p.Offset = s.First
	default:
		p.Offset = v.Index.Find(p).Offset
	}
	p.Offset = max(p.Offset, v.First())
	return p
}
