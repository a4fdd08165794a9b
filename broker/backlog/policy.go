package backlog

import (
	"cmp"
	"time"

	"github.com/triagemq/triagemq/fsm/store"
)

// Policy says when messages go to files. They do so with a snapshot, and the log asks for these by its own length only. The zero Policy never has files.
type Policy struct {
	After       time.Duration // how long a backlog waits in memory; 0 = for ever. One that is in files already goes on there
	LeastBytes  int64         // of contents that are a backlog. A snapshot has less in its state, and needs no files
	MemoryBytes int64         // of contents that do not wait for After
}

// PolicyFor is that of a node that may use so much memory.
func PolicyFor(after time.Duration, watermarkBytes int64) Policy {
	memory := min(max(watermarkBytes/16, 4<<20), 32<<20)
	return Policy{After: after, LeastBytes: memory / 4, MemoryBytes: memory}
}

// Saved is what the last snapshot of a state left.
type Saved struct {
	At          time.Time
	StateBytes  int64 // of what is written again each time, where it had files
	MappedBytes int64 // of contents in files
}

// Files tells whether a snapshot of a store should have files.
func (p Policy) Files(now store.Stats) bool {
	return p != Policy{} && now.MappedBytes > 0 || p.After > 0 && now.ContentBytes >= p.LeastBytes
}

// statePart times what each snapshot writes anyway is the least for which one is asked: with 50,000 queues that is not little.
const statePart = 8

// Flooded tells whether contents come too quickly to wait in memory.
func (p Policy) Flooded(now store.Stats, last Saved) bool {
	return p.Files(now) && now.ChunkBytes >= max(p.MemoryBytes, min(statePart*last.StateBytes, 4*p.MemoryBytes))
}

// Due tells whether a snapshot would free enough memory, or enough disk.
func (p Policy) Due(now store.Stats, last Saved, files *Files) bool {
	if p.Flooded(now, last) {
		return true
	}
	if p == (Policy{}) || time.Since(last.At) < min(cmp.Or(p.After, tidyEvery), tidyEvery) {
		return false
	}
	const openBytes = 2 * store.ChunkBytes // stay in memory whatever is saved
	waited := time.Since(last.At) >= p.After && p.Files(now) && now.ChunkBytes > max(p.LeastBytes, statePart*last.StateBytes, openBytes)
	drained := last.MappedBytes-now.MappedBytes >= max(fileBytesMin, now.MappedBytes/16)
	return waited || drained || files.Untidy()
}

// tidyEvery is how often at most a snapshot is taken to free disk.
const tidyEvery = 5 * time.Second
