package stream

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"iter"
	"math"
	"slices"
)

// Compaction removes the records of a key that a later record replaces. The leader decides which
// those are, and encodes the new files (see Rewriter). A Log only copies those bytes into a staging
// segment, and then swaps it for adjacent sealed segments. The stream keeps all of its offsets.

// Compaction is the replicated progress of a stream's compaction. Views share it, so a Log replaces
// it instead of changing it.
type Compaction struct {
	// Version counts the changes, except for writes to Staging. A command names the version for
	// which it was built, so that it applies at most once.
	Version uint64
	// Cleaned is the end of the last complete pass. No record before it is replaced by another one
	// before it.
	Cleaned    uint64
	Tombstones []TombstoneMark // ascending
	Pass       Pass
	// Staging is the file that is being written. Only its ID, Bytes and CRC are set, and they are
	// all 0 if there is none.
	Staging Segment
	Swapped uint64 // the generation of the segment that was swapped in last, or 0

	CleanedMillis int64  // when the last pass was completed, or 0
	FreedBytes    uint64 // by all swaps
	Failure       string // why the leader's last attempt failed, until the next one succeeds
}

// Pass is one rewrite of a stream from its oldest segment on. The zero value means that none is in
// progress.
type Pass struct {
	End uint64 // only the records before this offset replace others
	At  uint64 // the segments before this offset are done
	// TombstonesBefore is the offset below which tombstones had expired when the pass began.
	TombstonesBefore uint64
	BeganMillis      int64
}

// InProgress reports whether the pass exists.
func (p Pass) InProgress() bool { return p.End != 0 }

// HasStaging reports whether a staging segment exists.
func (c *Compaction) HasStaging() bool { return c.Staging.Bytes > 0 }

// Progress returns the state of the stream's compaction, which is zero if that has never begun.
func (v *View) Progress() Compaction {
	if v.Compaction == nil {
		return Compaction{}
	}
	return *v.Compaction
}

// SwappedGeneration returns a number that changes whenever compaction replaces segments. It is the
// highest generation that a segment of the stream has had.
func (v *View) SwappedGeneration() uint64 {
	if v.Compaction == nil {
		return 0
	}
	return v.Compaction.Swapped
}

// Files iterates over all files of the stream, which are its segments and its staging segment.
func (v *View) Files() iter.Seq[Segment] {
	return func(yield func(Segment) bool) {
		for i := range v.Len() {
			if !yield(v.At(i)) {
				return
			}
		}
		if v.Compaction != nil && v.Compaction.HasStaging() {
			yield(v.Compaction.Staging)
		}
	}
}

// HasFile reports whether Files includes a segment.
func (v *View) HasFile(id SegmentID) bool {
	if id.Generation != 0 && v.Compaction != nil && v.Compaction.Staging.SegmentID == id {
		return true
	}
	s, ok := v.Find(Position{Offset: id.First})
	return ok && s.SegmentID == id
}

// SealedBetween returns the sealed segments that have exactly the offsets from first up to next, or
// nil if either offset is not a boundary of a sealed segment. The result must not be modified.
func (v *View) SealedBetween(first, next uint64) []Segment {
	from, to := v.SealedBefore(first), v.SealedBefore(next)
	if from >= to || v.Sealed[from].First != first || v.Sealed[to-1].Next != next {
		return nil
	}
	return v.Sealed[from:to]
}

// SealedBefore returns the number of sealed segments that lie entirely before an offset.
func (v *View) SealedBefore(offset uint64) int {
	n, _ := slices.BinarySearchFunc(v.Sealed, offset, func(s Segment, offset uint64) int {
		if s.Next <= offset {
			return -1
		}
		return 1
	})
	return n
}

// nextVersion returns the next version of the compaction, without a staging segment, for the caller
// to change.
func (l *Log) nextVersion() *Compaction {
	c := l.view.Progress()
	c.Version++
	c.Staging = Segment{}
	l.view.Compaction = &c
	return &c
}

// BeginPass starts a pass up to an offset, which must not be below Cleaned. It replaces any other.
// The pass removes the tombstones that were cleaned at or before expiredMillis.
func (l *Log) BeginPass(end uint64, nowMillis, expiredMillis int64) {
	c := l.nextVersion()
	c.Pass = Pass{End: end, TombstonesBefore: c.ExpiredBefore(expiredMillis), BeganMillis: nowMillis}
}

// AdvancePass records that the segments before an offset are done.
func (l *Log) AdvancePass(at uint64) {
	c := l.nextVersion()
	c.Pass.At, c.Failure = at, ""
}

// CompletePass ends the pass. hasTombstones says whether it has cleaned a tombstone for the first
// time.
func (l *Log) CompletePass(nowMillis int64, hasTombstones bool) {
	c := l.nextVersion()
	c.Tombstones = marksAfter(c.Tombstones, c.Pass.TombstonesBefore)
	if hasTombstones && c.Pass.End > c.Cleaned {
		c.Tombstones = withMark(c.Tombstones, TombstoneMark{Before: c.Pass.End, CleanedMillis: nowMillis})
	}
	c.Cleaned, c.CleanedMillis = c.Pass.End, nowMillis
	c.Pass, c.Failure = Pass{}, ""
}

// CancelPass ends any pass without completing it. The swaps that it has made remain.
func (l *Log) CancelPass() {
	c := l.nextVersion()
	c.Pass, c.Failure = Pass{}, ""
}

// ForgetCleaned makes the next pass treat all records as uncleaned. No pass must be in progress.
func (l *Log) ForgetCleaned() {
	c := l.nextVersion()
	c.Cleaned, c.Tombstones = 0, nil
}

// DiscardStaging drops the staging segment, if there is one, and records the reason of a failure.
func (l *Log) DiscardStaging(failure string) { l.nextVersion().Failure = failure }

// BeginStaging starts a staging segment at the first offset of a sealed segment. It replaces any
// other. The generation must be higher than every earlier one.
func (l *Log) BeginStaging(w *Writer, first, generation uint64) {
	l.nextVersion().Staging.SegmentID = SegmentID{Stream: l.view.Serial, First: first, Generation: generation}
	l.Stage(w, []byte(SegmentHead))
}

// Stage appends bytes to the staging segment, which must exist.
func (l *Log) Stage(w *Writer, data []byte) {
	c := *l.view.Compaction
	s := &c.Staging
	if w.Sink != nil {
		w.Sink.Write(s.SegmentID, s.Bytes, data)
	}
	s.Bytes += uint32(len(data))
	s.CRC = crc32.Update(s.CRC, castagnoli, data)
	l.view.Compaction = &c
}

// Rewritten describes the content of a complete staging segment.
type Rewritten struct {
	Next       uint64 // the offset after the last segment that it replaces
	RecordsEnd uint32
	Bytes      uint32
	CRC        uint32
	Messages   uint32
	SourcesCRC uint32 // see SourcesCRC
}

// SourcesCRC sums up the content of the segments that a staging segment replaces.
func SourcesCRC(sources []Segment) (sum uint32) {
	var encoded [crcBytes]byte
	for _, s := range sources {
		binary.BigEndian.PutUint32(encoded[:], s.CRC)
		sum = crc32.Update(sum, castagnoli, encoded[:])
	}
	return sum
}

// CheckSwap returns an error unless the staging segment has the given content, and can replace the
// segments that have its offsets.
func (v *View) CheckSwap(r Rewritten) error {
	staging := v.Progress().Staging
	sources := v.SealedBetween(staging.First, r.Next)
	var messages uint64
	for _, s := range sources {
		messages += s.Messages()
	}
	indexBytes := int64(r.Bytes) - int64(r.RecordsEnd) - crcBytes
	switch {
	case staging.Bytes == 0 || staging.Bytes != r.Bytes || staging.CRC != r.CRC:
		return errors.New("the staging segment has other content")
	case sources == nil || r.Next-staging.First > math.MaxUint32:
		return errors.New("the staging segment cannot replace these offsets")
	case SourcesCRC(sources) != r.SourcesCRC: // Only in a recovery that has diverged from its cluster.
		return errors.New("the sources have other content")
	case uint64(r.Messages) > messages:
		return errors.New("the staging segment has more messages than its sources")
	case r.RecordsEnd <= uint32(len(SegmentHead)) || indexBytes <= 0 || indexBytes%indexEntryBytes != 0:
		return errors.New("the staging segment has an invalid length")
	}
	return nil
}

// Swap replaces sealed segments with the staging segment. CheckSwap must have accepted r.
func (l *Log) Swap(r Rewritten) {
	v := &l.view
	s := v.Compaction.Staging
	from, to := v.SealedBefore(s.First), v.SealedBefore(r.Next)
	s.Next, s.RecordsEnd = r.Next, r.RecordsEnd
	s.FirstMillis, s.LastMillis = v.Sealed[from].FirstMillis, v.Sealed[to-1].LastMillis
	s.Vacant = uint32(s.Next-s.First) - r.Messages

	freedBytes := -int64(s.Bytes)
	v.Vacant += uint64(s.Vacant)
	for _, source := range v.Sealed[from:to] {
		freedBytes += int64(source.Bytes)
		v.Vacant -= uint64(source.Vacant)
	}
	v.Bytes -= freedBytes
	v.Sealed = slices.Concat(v.Sealed[:from], []Segment{s}, v.Sealed[to:]) // A View may share the old one.

	c := l.nextVersion()
	c.Swapped, c.Pass.At, c.Failure = s.Generation, s.Next, ""
	c.FreedBytes += uint64(max(freedBytes, 0))
}

// dropOvertakenStaging discards a staging segment whose first source has been dropped.
func (l *Log) dropOvertakenStaging() {
	c := l.view.Compaction
	if c != nil && c.HasStaging() && c.Staging.First < l.view.FirstStored() {
		l.DiscardStaging(c.Failure)
	}
}

// checkCompaction verifies that the progress of compaction fits the segments.
func (v *View) checkCompaction() error {
	c := v.Progress()
	for s := range v.Segments() {
		if s.Generation > c.Swapped || s.Generation != 0 && !s.Sealed() {
			return errors.New("a segment has an invalid generation")
		}
	}
	source, _ := v.Find(Position{Offset: c.Staging.First})
	startsAtSource := source.Sealed() && source.First == c.Staging.First
	switch p := c.Pass; {
	case c.Cleaned > v.Next || p.End > v.Next || p.At > v.Next:
		return errors.New("compaction is beyond the end of its stream")
	case p.InProgress() && (p.End < c.Cleaned || p.TombstonesBefore > c.Cleaned):
		return errors.New("a pass of compaction does not follow the previous one")
	case c.HasStaging() && (!p.InProgress() || !startsAtSource || c.Staging.Generation <= c.Swapped):
		return errors.New("a staging segment does not fit its stream")
	}
	return c.checkMarks()
}

// SetClockBack replaces the times of the compaction passes with earlier ones. The times of the
// records are in the segment files, and stay.
func (l *Log) SetClockBack(earlier func(millis int64) int64) {
	if l.view.Compaction == nil {
		return
	}
	c := l.nextVersion()
	c.CleanedMillis, c.Pass.BeganMillis = earlier(c.CleanedMillis), earlier(c.Pass.BeganMillis)
	c.Tombstones = slices.Clone(c.Tombstones) // Published views share the marks.
	for i := range c.Tombstones {
		c.Tombstones[i].CleanedMillis = earlier(c.Tombstones[i].CleanedMillis)
	}
}
