package backlog

import (
	"cmp"
	"time"

	"github.com/triagemq/triagemq/fsm/store"
)

// Policy decides when messages move to data files. They move during a snapshot, so the policy also
// decides when to request one, because the log schedules snapshots only by its own length. The zero
// Policy never uses data files.
type Policy struct {
	// After is how long a backlog stays in memory. Zero means forever, but a backlog that is
	// already in files stays there.
	After time.Duration
	// LeastBytes is the amount of content that counts as a backlog. A snapshot stores less than
	// that inline, without data files.
	LeastBytes int64
	// MemoryBytes is the amount of content in memory that is moved without waiting for After.
	MemoryBytes int64
}

// PolicyFor returns the policy for a node with the given memory watermark.
func PolicyFor(after time.Duration, watermarkBytes int64) Policy {
	memory := min(max(watermarkBytes/16, 4<<20), 32<<20)
	return Policy{After: after, LeastBytes: memory / 4, MemoryBytes: memory}
}

// Saved describes the last snapshot of a state.
type Saved struct {
	At          time.Time
	StateBytes  int64 // size without the data files, which every snapshot writes again
	MappedBytes int64 // size of the contents in data files
}

// Files reports whether a snapshot of a store with these statistics should use data files.
func (p Policy) Files(now store.Stats) bool {
	return p != Policy{} && now.MappedBytes > 0 || p.After > 0 && now.ContentBytes >= p.LeastBytes
}

// stateBytesFactor is how many times Saved.StateBytes a snapshot must free to be worthwhile. Every
// snapshot writes those bytes again, and with 50,000 queues that fixed cost is significant.
const stateBytesFactor = 8

// Flooded reports whether so much content is in memory that it should move to files immediately.
func (p Policy) Flooded(now store.Stats, last Saved) bool {
	return p.Files(now) && now.ChunkBytes >= max(p.MemoryBytes, min(stateBytesFactor*last.StateBytes, 4*p.MemoryBytes))
}

// Due reports whether a snapshot would free enough memory or disk space to be worthwhile.
func (p Policy) Due(now store.Stats, last Saved, files *Files) bool {
	if p.Flooded(now, last) {
		return true
	}
	if p == (Policy{}) || time.Since(last.At) < min(cmp.Or(p.After, cleanupInterval), cleanupInterval) {
		return false
	}
	// The buffers that are still being filled stay in memory even after a snapshot.
	const openBytes = 2 * store.ChunkBytes
	waited := time.Since(last.At) >= p.After && p.Files(now) && now.ChunkBytes > max(p.LeastBytes, stateBytesFactor*last.StateBytes, openBytes)
	drained := last.MappedBytes-now.MappedBytes >= max(fileBytesMin, now.MappedBytes/16)
	return waited || drained || files.Untidy()
}

// cleanupInterval is the shortest time between snapshots that are taken only to free disk space.
const cleanupInterval = 5 * time.Second

// Reclaim decides when to take a snapshot for the sake of streams. A segment that retention or a
// deletion has dropped stays on disk until no snapshot links it any more.
type Reclaim struct {
	HeldBytes     int64 // size of the dropped segments that snapshots still link
	SnapshotBytes int64 // how much a snapshot writes
	Links         int   // number of segments that it links
	Urgent        bool  // disk space is short, or the last snapshot has a bad file
}

const (
	linkCostBytes = 4 << 10 // linking a file costs about as much as writing this much
	// Any amount of space is reclaimed after reclaimInterval for each fileBytesMin that a snapshot
	// costs.
	reclaimInterval = 30 * time.Second
)

// Due reports whether a snapshot is worthwhile, given the time since the last one.
func (r Reclaim) Due(elapsed time.Duration) bool {
	if elapsed < cleanupInterval {
		return false
	}
	costBytes := r.SnapshotBytes + linkCostBytes*int64(r.Links)
	waited := int64(elapsed/reclaimInterval) > costBytes/fileBytesMin
	return r.Urgent || r.HeldBytes >= max(fileBytesMin, costBytes) || r.HeldBytes > 0 && waited
}
