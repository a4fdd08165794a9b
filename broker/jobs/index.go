package jobs

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A block ends at blockEventsMax or blockBytesMax, which bounds what a search reads for each match.
// The newest events wait for a block until there are blockEventsMin of them.
const (
	blockEventsMin = 256
	blockEventsMax = 4096
	blockBytesMax  = 1 << 20
)

const (
	// indexBytesMax limits the index of all virtual hosts together. Beyond it, the oldest blocks of
	// the largest index are dropped.
	indexBytesMax      = 40 << 20
	blockOverheadBytes = 64

	indexInterval = 2 * time.Second
	indexPause    = time.Millisecond // between blocks, so that a rebuild leaves the CPU to clients
)

// span is a range of offsets, from first up to but not including next.
type span struct{ first, next uint64 }

// block describes a span of events.
type block struct {
	span
	filter  bloom // of the IDs, traces and places; nil if the span could not be read
	hasBulk bool  // it has a job.KindBulk event
}

func (b *block) sizeBytes() int { return blockOverheadBytes + 8*len(b.filter) }

// streamIndex is the index of one stream. Its blocks are consecutive, and are never modified.
type streamIndex struct {
	blocks    []block
	next      uint64 // the offset at which the next block starts
	sizeBytes int
}

func (x *streamIndex) dropOldest() {
	x.sizeBytes -= x.blocks[0].sizeBytes()
	x.blocks[0], x.blocks = block{}, x.blocks[1:]
}

// index holds the indexes of all streams of job records, by serial.
type index struct {
	hasher
	bytesMax int

	mu      sync.Mutex // guards streams and their fields
	streams map[uint64]*streamIndex
}

func newIndex() *index {
	return &index{hasher: hasher{maphash.MakeSeed()}, bytesMax: indexBytesMax, streams: map[uint64]*streamIndex{}}
}

// Run indexes new events until ctx ends.
func (f *Finder) Run(ctx context.Context) {
	ticker := time.NewTicker(indexInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f.updateIndex(ctx)
		}
	}
}

// IndexBytes returns the memory that the index uses.
func (f *Finder) IndexBytes() int {
	f.index.mu.Lock()
	defer f.index.mu.Unlock()
	return f.index.sizeBytes()
}

func (f *Finder) updateIndex(ctx context.Context) {
	var views []stream.View
	f.node.View(func(s *fsm.State) { views = s.JobStreams() })
	f.index.retain(views)
	for i := range views {
		v := &views[i]
		for next := f.index.resumeAt(v); v.Next >= next+blockEventsMin; {
			b, ok := f.readBlock(ctx, v, next)
			if !ok {
				break
			}
			f.index.add(v.Serial, b)
			next = b.next
			time.Sleep(indexPause)
		}
	}
}

// readBlock builds the block that starts at an offset. ok is false if it should be tried later.
func (f *Finder) readBlock(ctx context.Context, v *stream.View, first uint64) (b block, ok bool) {
	b.span = span{first, min(first+blockEventsMax, v.Next)}
	var keys []key
	sizeBytes := 0
	err := f.scan(ctx, v.Serial, b.span, func(r *stream.Record, e *job.Event) bool {
		keys = f.index.appendKeys(keys, e)
		b.hasBulk = b.hasBulk || e.Kind == job.KindBulk
		sizeBytes += len(r.Body)
		if sizeBytes >= blockBytesMax {
			b.next = r.Next()
		}
		return sizeBytes < blockBytesMax
	})
	if err == nil {
		b.filter = newBloom(keys)
	}
	return b, err == nil || errors.Is(err, segment.ErrDamaged)
}

// appendKeys appends the keys by which an event can be found.
func (h hasher) appendKeys(keys []key, e *job.Event) []key {
	var previous []byte
	for _, id := range e.IDs() {
		if len(id) > 0 && !bytes.Equal(id, previous) {
			keys, previous = append(keys, h.ofID(id)), id
		}
	}
	if trace := e.Trace(); trace != (job.TraceID{}) {
		keys = append(keys, h.ofID(trace[:]))
	}
	if e.PlaceIndex != 0 {
		keys = append(keys, h.ofPlace(e.Place()))
	}
	return keys
}

// retain drops the indexes of the streams that no longer exist.
func (x *index) retain(views []stream.View) {
	exists := make(map[uint64]bool, len(views))
	for i := range views {
		exists[views[i].Serial] = true
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.streams, func(serial uint64, _ *streamIndex) bool { return !exists[serial] })
}

// resumeAt drops the blocks whose events are gone, and returns the offset for the next block.
func (x *index) resumeAt(v *stream.View) uint64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	own := x.streams[v.Serial]
	if own == nil {
		own = &streamIndex{}
		x.streams[v.Serial] = own
	}
	for len(own.blocks) > 0 && own.blocks[0].next <= v.First() {
		own.dropOldest()
	}
	own.next = max(own.next, v.First())
	return own.next
}

func (x *index) add(serial uint64, b block) {
	x.mu.Lock()
	defer x.mu.Unlock()
	own := x.streams[serial]
	own.blocks, own.next = append(own.blocks, b), b.next
	own.sizeBytes += b.sizeBytes()
	for x.sizeBytes() > x.bytesMax {
		largest := own
		for _, other := range x.streams {
			if other.sizeBytes > largest.sizeBytes {
				largest = other
			}
		}
		largest.dropOldest()
	}
}

func (x *index) sizeBytes() (total int) {
	for _, own := range x.streams {
		total += own.sizeBytes
	}
	return total
}

// spans returns what a search must read of a stream from an offset on, newest first. Those are the
// blocks that wanted selects, and everything that no block covers.
func (x *index) spans(v *stream.View, from uint64, wanted func(*block) bool) (spans []span) {
	x.mu.Lock()
	defer x.mu.Unlock()
	covered := max(v.First(), from)
	if own := x.streams[v.Serial]; own != nil {
		for i := range own.blocks {
			b := &own.blocks[i]
			spans = appendPieces(spans, span{covered, min(b.first, v.Next)})
			if b.next > covered && wanted(b) {
				spans = appendPieces(spans, span{max(b.first, covered), min(b.next, v.Next)})
			}
			covered = max(covered, b.next)
		}
	}
	spans = appendPieces(spans, span{covered, v.Next})
	slices.Reverse(spans)
	return spans
}

// appendPieces appends a span, which may be empty, in pieces of at most blockEventsMax.
func appendPieces(spans []span, whole span) []span {
	for first := whole.first; first < whole.next; first += blockEventsMax {
		spans = append(spans, span{first, min(first+blockEventsMax, whole.next)})
	}
	return spans
}
