package stream

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// Gap is a range of lost offsets, from First to Last inclusive.
type Gap struct{ First, Last uint64 }

// Salvaged describes a segment that Salvage has rewritten.
type Salvaged struct {
	Segment Segment // has the same offsets and times as before
	Index   Index
	Lost    []Gap
	// UnknownAborts is the number of aborted transactions of which both the marker and the range
	// are lost. Their remaining batches now count as committed.
	UnknownAborts int
}

// Salvage rewrites a corrupt segment from whatever is intact in any of its copies, which may be
// truncated. Every intact message keeps its offset, and a record of FormatLost replaces each run of
// the others. Its memory does not depend on the size of the segment or of its messages.
//
// An abort is stored as a marker and as a range, and Salvage rebuilds either from the other. If the
// segment is not sealed, tailAborted must be View.Aborted.
func Salvage(s Segment, tailAborted []AbortedRange, copies []io.ReaderAt, to io.Writer) (Salvaged, error) {
	w := &salvage{old: s, to: to, next: s.First, millis: s.FirstMillis}
	w.Segment = Segment{SegmentID: s.SegmentID, Next: s.Next, FirstMillis: s.FirstMillis, LastMillis: s.LastMillis}
	w.Segment.Vacant, w.known = s.Vacant, tailAborted
	if s.Sealed() {
		w.known = readAborted(s, copies)
	}
	for _, c := range copies {
		w.copies = append(w.copies, &window{from: c, end: s.RecordsEnd, err: &w.err})
	}
	w.write([]byte(SegmentHead))
	for at := uint32(len(SegmentHead)); w.next < s.Next && w.err == nil; {
		r, ok := w.findFrom(at)
		if !ok {
			break
		}
		w.loseUpTo(r.Offset)
		w.begin(&r.Record)
		r.in.each(r.at, r.end, w.write)
		at = r.end
	}
	w.loseUpTo(s.Next)
	if w.Segment.RecordsEnd = w.Segment.Bytes; s.Sealed() {
		w.write(appendAborted(w.Index.Append(nil), w.aborted))
	}
	w.UnknownAborts = int(s.AbortedCount) - len(w.aborted)
	return w.Salvaged, w.err
}

// readAborted returns the aborted ranges of a sealed segment, or nil if no copy has them.
func readAborted(s Segment, copies []io.ReaderAt) []AbortedRange {
	encoded := make([]byte, s.abortedBytes())
	for _, c := range copies {
		n, _ := c.ReadAt(encoded, int64(s.IndexEnd())) // The checksum decides.
		ranges, err := ParseAborted(encoded[:n])
		if err == nil {
			return ranges
		}
	}
	return nil
}

// salvage is the state of one call of Salvage.
type salvage struct {
	Salvaged
	old    Segment
	copies []*window
	to     io.Writer
	next   uint64 // the offset of the next record to write
	millis int64  // the time of the last record written
	err    error  // the first error of a read or write

	known   []AbortedRange // from the table or the state; some may already have been written
	aborted []AbortedRange // of the markers that have been written
}

// located is the head of a record, and its place in a copy.
type located struct {
	Record
	in      *window
	at, end uint32
	crc     uint32
}

// findFrom returns the first intact record at or after a position where a record should start.
func (w *salvage) findFrom(at uint32) (located, bool) {
	if r, ok := w.intactAt(at); ok {
		return r, true
	}
	// Prefer the length of the corrupt record to a search, which could mistake a part of its body
	// for a record.
	for _, c := range w.copies {
		if bad, ok := w.headAt(c, at); ok && bad.Offset == w.next {
			r, ok := w.intactAt(bad.end)
			if ok && r.Offset == bad.Next() || bad.end == w.old.RecordsEnd && bad.Next() == w.old.Next {
				return r, ok
			}
		}
	}
	for ; w.err == nil && slices.ContainsFunc(w.copies, func(c *window) bool { return at < c.end }); at++ {
		if r, ok := w.intactAt(at); ok {
			return r, true
		}
	}
	return located{}, false
}

// intactAt returns the record at a position, if any copy has an intact one there.
func (w *salvage) intactAt(at uint32) (located, bool) {
	for _, c := range w.copies {
		if r, ok := w.headAt(c, at); ok {
			var sum uint32
			if c.each(at+summedFrom, r.end, func(b []byte) { sum = crc32.Update(sum, castagnoli, b) }) && sum == r.crc {
				return r, true
			}
		}
	}
	return located{}, false
}

// headAt decodes the head at a position, and reports whether such a record could come next.
func (w *salvage) headAt(c *window, at uint32) (r located, ok bool) {
	b := c.peek(at, markerRecordBytes) // No head is longer.
	if len(b) < lostRecordBytes || RecordBytes(b) < lostRecordBytes || RecordBytes(b) > w.old.RecordsEnd-at {
		return r, false
	}
	r = located{in: c, at: at, end: at + RecordBytes(b), crc: binary.BigEndian.Uint32(b[RecordPrefixBytes:])}
	r.Record, ok = parseHead(b)
	return r, ok && r.Offset >= w.next && r.Offset < w.old.Next && r.Next() <= w.old.Next && r.TimeMillis >= w.millis && r.TimeMillis <= w.old.LastMillis
}

// loseUpTo writes records for the offsets that are missing before offset. It rebuilds the abort
// markers among them. Without its marker, a Kafka client would drop the later records of the same
// producer.
func (w *salvage) loseUpTo(offset uint64) {
	for ; len(w.known) > 0 && w.known[0].Marker < offset; w.known = w.known[1:] {
		a := w.known[0]
		if a.Marker < w.next {
			continue
		}
		w.writeLost(a.Marker)
		r := Record{Offset: a.Marker, TimeMillis: w.millis, Marker: &Marker{ProducerID: a.ProducerID, First: a.First, Aborted: true}}
		w.begin(&r)
		w.write(r.appendHead(nil))
	}
	w.writeLost(offset)
}

// writeLost writes one record for the offsets that are missing before offset, if there are any.
func (w *salvage) writeLost(offset uint64) {
	if offset > w.next {
		w.Lost = append(w.Lost, Gap{w.next, offset - 1})
		r := Record{Offset: w.next, TimeMillis: w.millis, Lost: uint32(offset - w.next)}
		w.begin(&r)
		w.write(r.appendHead(nil))
	}
}

// begin accounts for the record that is written next.
func (w *salvage) begin(r *Record) {
	w.Index = w.Index.with(IndexEntry{r.Offset, r.TimeMillis, w.Segment.Bytes})
	w.next, w.millis = r.Next(), r.TimeMillis
	if r.IsMarker() && r.Marker.Aborted {
		w.aborted = append(w.aborted, r.AbortedRange())
		w.Segment.noteAborted(r.Marker.First)
	}
}

func (w *salvage) write(b []byte) {
	if w.err == nil {
		w.Segment.Bytes, w.Segment.CRC = w.Segment.Bytes+uint32(len(b)), crc32.Update(w.Segment.CRC, castagnoli, b)
		_, w.err = w.to.Write(b)
	}
}

const windowBytes = 256 << 10

// window reads one copy of a segment through a buffer.
type window struct {
	from   io.ReaderAt
	end    uint32 // the end of the records, or of the copy once that has turned out to be shorter
	at     uint32 // the position of buffer
	buffer []byte
	err    *error
}

// peek returns the bytes from a position on. It returns fewer than least only at the end.
func (c *window) peek(at, least uint32) []byte {
	if at >= c.end {
		return nil
	}
	if at < c.at || min(at+least, c.end) > c.at+uint32(len(c.buffer)) {
		c.buffer = slices.Grow(c.buffer[:0], windowBytes)[:min(windowBytes, c.end-at)]
		n, err := c.from.ReadAt(c.buffer, int64(at))
		if n < len(c.buffer) {
			c.end = at + uint32(n)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			*c.err = err
		}
		c.at, c.buffer = at, c.buffer[:n]
	}
	return c.buffer[at-c.at:]
}

// each passes a range of bytes to use, in pieces. It returns false if the copy ends too early.
func (c *window) each(at, end uint32, use func([]byte)) bool {
	for at < end {
		b := c.peek(at, 1)
		if len(b) == 0 {
			return false
		}
		b = b[:min(uint32(len(b)), end-at)]
		use(b)
		at += uint32(len(b))
	}
	return true
}

// Replace makes the log describe a segment as Salvage has rewritten it.
func (l *Log) Replace(with *Salvaged) {
	v := &l.view
	old := &v.Tail
	if i := slices.IndexFunc(v.Sealed, func(s Segment) bool { return s.SegmentID == with.Segment.SegmentID }); i >= 0 {
		v.Sealed = slices.Clone(v.Sealed) // A View may share the old one.
		old = &v.Sealed[i]
	} else {
		v.Index = with.Index
	}
	v.Bytes += int64(with.Segment.Bytes) - int64(old.Bytes)
	*old = with.Segment
}
