package segment

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/internal/scrub"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A repair makes a few attempts, because the other nodes may not have applied the segment's last
// entries yet.
const (
	repairAttempts = 3
	repairPause    = 250 * time.Millisecond
)

// repairs lets one repair run at a time.
type repairs struct {
	slot  chan struct{} // semaphore that guards last; capacity 1
	count atomic.Uint64 // number of finished repairs
	last  stream.SegmentID
}

// health describes a segment that is, or may be, damaged. The zero value is a mere suspicion.
type health struct {
	retryAt time.Time // when to try again after a repair has failed
	gaps    []gap
}

// gap is a range of offsets that cannot be read.
type gap struct{ first, next uint64 }

// suspect makes the scrubber check a segment soon.
func (s *Store) suspect(id stream.SegmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.damage[id]; !known && s.keepsLocked(id) && !s.discarded[id.Stream] {
		s.damage[id] = health{}
	}
}

// Damaged returns the number of segments that are corrupt and could not be repaired.
func (s *Store) Damaged() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.damage {
		if !h.retryAt.IsZero() {
			n++
		}
	}
	return n
}

func (s *Store) failedRecently(id stream.SegmentID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.damage[id].retryAt)
}

// intactAfter returns the first offset that can be read after an offset that cannot.
func (s *Store) intactAfter(segment stream.Segment, offset uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.damage[segment.SegmentID].gaps {
		if g.first <= offset && offset < g.next {
			return g.next
		}
	}
	return segment.Next
}

// repair verifies a segment, fixes as much of it as it can, and logs the outcome. It returns an
// error only if ctx ends or the store has failed.
func (s *Store) repair(ctx context.Context, id stream.SegmentID) error {
	if s.failedRecently(id) && len(s.cfg.Peers.Nodes()) == 0 { // Another attempt would fail too.
		return nil
	}
	s.suspect(id) // If ctx ends, the scrubber finishes the repair.
	r := &s.repairs
	before := r.count.Load()
	select {
	case r.slot <- struct{}{}:
		defer func() { <-r.slot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.last == id && r.count.Load() != before { // Another reader has met the same damage.
		return nil
	}
	segment, err := s.writtenSegment(ctx, id)
	if err != nil {
		return ignoreGone(err)
	}
	found := s.verify(segment)
	var gaps []gap
	if found != nil {
		gaps, err = s.restoreWithRetries(ctx, segment)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.recordRepair(segment, found, gaps, err)
	r.last = id
	r.count.Add(1)
	return nil
}

func ignoreGone(err error) error {
	if errors.Is(err, ErrGone) {
		return nil
	}
	return err
}

// recordRepair records the outcome of a repair. found is the damage, and failure is what remains.
func (s *Store) recordRepair(segment stream.Segment, found error, gaps []gap, failure error) {
	s.mu.Lock()
	kept := s.keepsLocked(segment.SegmentID)
	delete(s.damage, segment.SegmentID)
	if kept && failure != nil {
		s.damage[segment.SegmentID] = health{retryAt: time.Now().Add(scrub.PauseMin), gaps: gaps}
	} else if kept && found != nil {
		s.links.faults++ // The snapshots may have another file, or a copy.
	}
	s.mu.Unlock()
	switch {
	case !kept || found == nil:
	case failure == nil:
		s.cfg.Logger.Error("repaired a corrupt stream segment without losing messages; check the disk", "damage", found)
	default:
		offsets := "none"
		if len(gaps) > 0 {
			offsets = fmt.Sprintf("%d-%d", gaps[0].first, gaps[len(gaps)-1].next-1)
		}
		vhost, name := s.cfg.NameOf(segment.Stream)
		s.cfg.Logger.Error("cannot repair a corrupt stream segment; consumers on this node get an error when they reach the damage, so start the other nodes, or stop this node and run triagemq recover if there are none",
			"damage", found, "error", failure, "vhost", vhost, "stream", name, "unreadable_offsets", offsets)
	}
}

var errNoCopy = errors.New("no reachable node has an intact copy")

func (s *Store) restoreWithRetries(ctx context.Context, segment stream.Segment) (gaps []gap, err error) {
	for attempt := 1; ; attempt++ {
		sources := s.sources(ctx, segment)
		if gaps, err = s.restore(ctx, segment, sources); err != errNoCopy || len(sources) == 1 || attempt == repairAttempts {
			return gaps, err
		}
		select {
		case <-time.After(repairPause):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// restore rewrites the damaged parts of a segment's file, and verifies the result against the
// segment's replicated checksum. It takes each record from the first source that has it intact, so
// it succeeds even if every copy is damaged somewhere.
func (s *Store) restore(ctx context.Context, segment stream.Segment, sources []*source) (gaps []gap, err error) {
	if gaps, err = s.patch(ctx, segment, sources, sources[0]); err != nil || s.verify(segment) == nil {
		return gaps, err
	}
	if len(gaps) > 0 {
		return gaps, errNoCopy
	}
	// All records look intact, but the file is not. Either only the page cache has the right bytes,
	// or some records come from another cluster. Rewrite it all from a copy that is known to match.
	for _, from := range sources {
		if from.matches() {
			if gaps, err = s.patch(ctx, segment, []*source{from}, nil); err != nil {
				return gaps, err
			}
			return gaps, s.verify(segment)
		}
	}
	return nil, errNoCopy
}
