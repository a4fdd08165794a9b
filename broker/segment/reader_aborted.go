package segment

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"

	"github.com/triagemq/triagemq/fsm/stream"
)

// ErrReplaced reports that retention or compaction has removed the segment of a batch since it was
// read. The caller must read the batch's offset again with a new reader.
var ErrReplaced = errors.New("the segment has been replaced")

// AbortedRange returns the aborted range that covers the transactional batch that the reader has
// just returned, if there is one. The batch must be below the readable end.
//
// Compaction drops a range together with its batches. A batch from a replaced segment would then
// look committed, so the ranges always come from a view that has the batch's own segment.
func (r *Reader) AbortedRange(ctx context.Context, batch *stream.Record) (a stream.AbortedRange, ok bool, err error) {
	producerID, _ := batch.Transaction()
	v := r.view()
	if r.stream.gone() || !v.HasFile(r.segment.SegmentID) {
		return a, false, ErrReplaced
	}
	own := sort.Search(len(v.Sealed), func(i int) bool { return v.Sealed[i].Next > batch.Offset })
	for i := own; i < len(v.Sealed); i++ {
		segment := &v.Sealed[i]
		if segment.AbortedCount == 0 || segment.AbortedFrom > batch.Offset {
			continue
		}
		ranges, err := r.abortedIn(ctx, *segment)
		if err != nil {
			return a, false, err
		}
		if a, ok = nextAbort(ranges, producerID, batch.Offset); ok {
			return a, a.Covers(producerID, batch.Offset), nil
		}
	}
	a, ok = nextAbort(v.Aborted, producerID, batch.Offset)
	return a, ok && a.Covers(producerID, batch.Offset), nil
}

// nextAbort returns the first range of a producer whose marker follows an offset. A producer has
// one transaction at a time, so no later range can cover that offset.
func nextAbort(ranges []stream.AbortedRange, producerID int64, offset uint64) (stream.AbortedRange, bool) {
	after := sort.Search(len(ranges), func(i int) bool { return ranges[i].Marker > offset })
	for _, a := range ranges[after:] {
		if a.ProducerID == producerID {
			return a, true
		}
	}
	return stream.AbortedRange{}, false
}

// abortedIn returns the ranges of a sealed segment. It repairs a corrupt table if it can.
func (r *Reader) abortedIn(ctx context.Context, segment stream.Segment) ([]stream.AbortedRange, error) {
	s := r.store
	if ranges, ok := s.aborted.get(segment); ok {
		return ranges, nil
	}
	for repaired := false; ; repaired = true {
		v, err := s.writtenView(ctx, r.stream)
		if err != nil {
			return nil, err
		}
		if !v.HasFile(segment.SegmentID) {
			return nil, ErrReplaced
		}
		ranges, err := s.readAborted(ctx, segment)
		switch v = r.view(); {
		case err == nil:
			s.aborted.put(segment, ranges)
			return ranges, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !v.HasFile(segment.SegmentID):
			return nil, ErrReplaced
		case outOfDescriptors(err):
			return nil, err
		case s.isOffline():
			return nil, offlineError(segment, err)
		case repaired:
			return nil, fmt.Errorf("%w of the aborted transactions in %s; try another node", ErrDamaged, segment.Name())
		}
		if err := s.repair(ctx, segment.SegmentID); err != nil {
			return nil, err
		}
	}
}

func (s *Store) readAborted(ctx context.Context, segment stream.Segment) ([]stream.AbortedRange, error) {
	encoded := make([]byte, segment.Bytes-segment.IndexEnd())
	n, err := s.readAt(ctx, segment.SegmentID, encoded, segment.IndexEnd())
	if n == len(encoded) {
		return stream.ParseAborted(encoded)
	}
	if err == nil {
		err = fmt.Errorf("%w: the file is too short", stream.ErrCorrupt)
	}
	return nil, err
}

const (
	// abortedCachedMax limits the ranges in an abortedCache to 6 MiB.
	abortedCachedMax = 1 << 18
	// abortedTableOverhead is the memory of a table without ranges, counted in ranges.
	abortedTableOverhead = 8
)

// abortedCache has the tables of aborted ranges that the readers of a node have needed. When it is
// full, it drops arbitrary tables. The zero value is empty.
type abortedCache struct {
	mu     sync.RWMutex // guards the following fields
	tables map[stream.Segment][]stream.AbortedRange
	size   int
}

func (c *abortedCache) get(segment stream.Segment) (ranges []stream.AbortedRange, ok bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	ranges, ok = c.tables[segment]
	return ranges, ok
}

func (c *abortedCache) put(segment stream.Segment, ranges []stream.AbortedRange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.tables[segment]; ok {
		return
	}
	c.size += abortedTableOverhead + len(ranges)
	for other, dropped := range c.tables {
		if c.size <= abortedCachedMax {
			break
		}
		delete(c.tables, other)
		c.size -= abortedTableOverhead + len(dropped)
	}
	if c.tables == nil {
		c.tables = map[stream.Segment][]stream.AbortedRange{}
	}
	c.tables[segment] = ranges
}
