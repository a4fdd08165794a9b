package segment

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/broker/internal/scrub"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A stream can stay on disk for years without being read. The scrubber verifies it in the
// background, so that damage is repaired while other nodes still have a copy.
const (
	// ScrubInterval is how often Scrubber.Step should be called.
	ScrubInterval = scrub.Interval

	scrubStepBytes = scrub.BytesPerSecond
	// urgentStepBytes replaces scrubStepBytes in a pass that looks for damage which has been seen.
	urgentStepBytes = 128 << 20
	scrubFileBytes  = 64 << 10 // the least that a file counts as
	// verifyBytes is the size of a read. The Go heap aligns a buffer of this size to pages, which
	// direct I/O requires.
	verifyBytes = 1 << 20
)

// Scrubber verifies and repairs the segments of a Store. Only Suspect is safe for concurrent use.
type Scrubber struct {
	store     *Store
	suspected atomic.Bool

	remaining []stream.SegmentID // still to be checked in this pass
	current   checksum           // of remaining[0], if that has been started
	urgent    bool
	began     time.Time
	schedule  scrub.Schedule
}

// NewScrubber returns a Scrubber whose first pass is due at once.
func (s *Store) NewScrubber() *Scrubber { return &Scrubber{store: s} }

// Suspect reports that some segment of the last snapshot is corrupt. The next step starts a fast
// pass over all segments, unless one is in progress.
func (c *Scrubber) Suspect() { c.suspected.Store(true) }

// Step repairs the segments in which damage has been seen, and continues the current pass.
func (c *Scrubber) Step(ctx context.Context) {
	s := c.store
	for _, id := range s.repairsDue() {
		if s.repair(ctx, id) != nil {
			return
		}
	}
	if !c.urgent && c.suspected.Swap(false) {
		c.startPass(true)
	} else if len(c.remaining) == 0 && c.schedule.Due() {
		c.startPass(false)
	}
	if len(c.remaining) == 0 {
		return
	}
	budget := int64(scrubStepBytes)
	if c.urgent {
		budget = urgentStepBytes
	}
	buffer := make([]byte, verifyBytes)
	for budget > 0 && len(c.remaining) > 0 && ctx.Err() == nil {
		budget -= max(c.checkNext(ctx, buffer, budget), scrubFileBytes)
	}
	if len(c.remaining) == 0 {
		c.endPass()
	}
}

func (s *Store) repairsDue() (ids []stream.SegmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, h := range s.damage {
		if !time.Now().Before(h.retryAt) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (c *Scrubber) startPass(urgent bool) {
	c.remaining, c.current, c.began = c.store.segments(), checksum{}, time.Now()
	c.urgent = urgent && len(c.remaining) > 0
}

func (c *Scrubber) endPass() {
	if c.urgent { // The snapshot's file may not be the one in the working directory.
		c.store.faultSnapshot()
	}
	c.remaining, c.urgent = nil, false
	c.schedule.EndPass(time.Since(c.began))
}

// checkNext verifies about budget bytes of the next segment, and returns how many it has read.
func (c *Scrubber) checkNext(ctx context.Context, buffer []byte, budget int64) (readBytes int64) {
	s, id := c.store, c.remaining[0]
	var err error
	if c.current.segment.SegmentID != id {
		c.current.segment, err = s.writtenSegment(ctx, id)
	}
	if err == nil {
		before := c.current.position
		err = s.continueChecksum(&c.current, buffer, budget)
		if readBytes = int64(c.current.position - before); err != nil {
			_ = s.repair(ctx, id) // It is tried again if it does not finish.
		} else if c.current.position < c.current.segment.Bytes {
			return readBytes
		}
		s.checkLink(id)
	}
	c.remaining, c.current = c.remaining[1:], checksum{}
	return readBytes
}

// checkLink asks for another snapshot if the last one has lost its link to a segment. The node
// could not start from that snapshot.
func (s *Store) checkLink(id stream.SegmentID) {
	s.mu.Lock()
	st, folder := s.streams[id.Stream], s.links.folder
	saved := st != nil && st.synced.has(id) && s.keepsLocked(id)
	s.mu.Unlock()
	if !saved {
		return
	}
	if _, err := os.Lstat(folder.SegmentPath(id.Name())); errors.Is(err, fs.ErrNotExist) {
		s.faultSnapshot()
	}
}

func (s *Store) faultSnapshot() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links.faults++
}

// checksum is a verification in progress.
type checksum struct {
	segment       stream.Segment
	position, sum uint32
}

// verify checks a whole file against its replicated checksum.
func (s *Store) verify(segment stream.Segment) error {
	return s.continueChecksum(&checksum{segment: segment}, make([]byte, verifyBytes), math.MaxInt64)
}

// continueChecksum reads about budget more bytes. It bypasses the page cache if possible, because
// the cache would hide corruption on the disk and has more useful data to keep.
func (s *Store) continueChecksum(c *checksum, buffer []byte, budget int64) error {
	err := s.readChecksum(c, buffer, budget, uncached)
	if errors.Is(err, syscall.EINVAL) {
		err = s.readChecksum(c, buffer, budget, 0)
	}
	if err == nil && c.position == c.segment.Bytes && c.sum != c.segment.CRC {
		err = fmt.Errorf("%s does not match its checksum", s.dir.pathOf(c.segment.SegmentID))
	}
	return err
}

func (s *Store) readChecksum(c *checksum, buffer []byte, budget int64, flags int) error {
	f, err := s.dir.open(c.segment.SegmentID, os.O_RDONLY|flags)
	if err != nil {
		return err
	}
	defer f.Close()
	for ; budget > 0 && c.position < c.segment.Bytes; budget -= int64(len(buffer)) {
		wanted := min(len(buffer), int(c.segment.Bytes-c.position))
		if n, err := f.ReadAt(buffer, int64(c.position)); n < wanted && err == io.EOF {
			return fmt.Errorf("%s is shorter than %d bytes", f.Name(), c.segment.Bytes)
		} else if n < wanted {
			return err
		}
		c.position, c.sum = c.position+uint32(wanted), crc32.Update(c.sum, castagnoli, buffer[:wanted])
	}
	return nil
}
