package stream

import (
	"errors"
	"hash/crc32"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// RewrittenBytesMax limits a staging segment.
const RewrittenBytesMax = 3 << 30

// Rewriter encodes the file that replaces adjacent sealed segments. It fills the offsets that get
// no record with records of FormatCompacted. Only the leader uses it, outside the state machine.
type Rewriter struct {
	pending   []byte // encoded, but not taken yet
	next      uint64
	millis    int64
	index     Index
	sizeBytes int64 // the size of the file, including pending
	crc       uint32
	messages  uint32
}

// NewRewriter starts the file that replaces a segment and perhaps some of its successors. The
// result does not include SegmentHead, which Log.BeginStaging writes.
func NewRewriter(first Segment) *Rewriter {
	return &Rewriter{
		next: first.First, millis: first.FirstMillis,
		sizeBytes: int64(len(SegmentHead)), crc: crc32.Checksum([]byte(SegmentHead), castagnoli),
	}
}

// Add appends a message, or a batch that holds a number of messages. Neither the offsets nor the
// times may go back.
func (w *Rewriter) Add(r *Record, messages uint32) error {
	if r.Offset < w.next || r.TimeMillis < w.millis {
		return errors.New("the records of a rewritten segment are out of order")
	}
	w.skipTo(r.Offset)
	w.add(r)
	w.messages += messages
	if w.sizeBytes > RewrittenBytesMax {
		return errors.New("a rewritten segment is too large")
	}
	return nil
}

// Finish appends the index. sources are all segments that the file replaces.
func (w *Rewriter) Finish(sources []Segment) Rewritten {
	next := sources[len(sources)-1].Next
	w.skipTo(next)
	recordsEnd, start := uint32(w.sizeBytes), len(w.pending)
	w.pending = w.index.Append(w.pending)
	w.account(start)
	return Rewritten{
		Next: next, RecordsEnd: recordsEnd, Bytes: uint32(w.sizeBytes), CRC: w.crc, Messages: w.messages,
		SourcesCRC: SourcesCRC(sources),
	}
}

// Bytes returns the size of the file so far.
func (w *Rewriter) Bytes() int64 { return w.sizeBytes }

// PendingBytes returns the size of what Take would return.
func (w *Rewriter) PendingBytes() int { return len(w.pending) }

// Take returns the bytes that were encoded since the last call. The caller owns them.
func (w *Rewriter) Take() []byte {
	taken := w.pending
	w.pending = nil
	return taken
}

func (w *Rewriter) skipTo(offset uint64) {
	if offset > w.next {
		w.add(&Record{Offset: w.next, TimeMillis: w.millis, Compacted: uint32(offset - w.next)})
	}
}

func (w *Rewriter) add(r *Record) {
	w.index = w.index.with(IndexEntry{r.Offset, r.TimeMillis, uint32(w.sizeBytes)})
	start := len(w.pending)
	w.pending = piecewise.Append(r.appendHead(w.pending), r.Body)
	w.account(start)
	w.next, w.millis = r.Next(), r.TimeMillis
}

// account adds the pending bytes from a position on to the size and the checksum.
func (w *Rewriter) account(start int) {
	w.sizeBytes += int64(len(w.pending) - start)
	w.crc = crc32.Update(w.crc, castagnoli, w.pending[start:])
}
