package broker

import (
	"io"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// frozenState implements replicated.Frozen. It keeps its own references to the state and the data
// files, because a restore may replace the replica's while the snapshot is being saved.
type frozenState struct {
	replica  *replica
	state    *fsm.State
	files    *backlog.Files
	snapshot *fsm.Snapshot
	segments *segment.Frozen
	at       time.Time
	pace     backlog.Pace

	useFiles    bool  // the snapshot writes data files
	mappedBytes int64 // message contents that were already in data files
	stateBytes  int64 // size of the snapshot without data files; set by Save
}

func (r *replica) freeze() *frozenState {
	r.lock()
	defer r.unlock()
	now := r.state.Stats()
	r.frozen = &frozenState{
		replica: r, state: r.state, files: r.files, snapshot: r.state.Freeze(), at: time.Now(),
		pace: backlog.PaceFor(now.ChunkBytes, time.Since(r.saved.At)), useFiles: r.policyLocked().Files(now), mappedBytes: now.MappedBytes,
	}
	r.frozen.segments = r.streams.Freeze(r.frozen.snapshot.Streams())
	return r.frozen
}

// Save implements replicated.Frozen. It runs concurrently with Apply.
func (f *frozenState) Save(state io.Writer, files *datafile.Writer) (err error) {
	if err := f.segments.Save(files); err != nil {
		return err
	}
	if f.useFiles = f.useFiles && files != nil; !f.useFiles {
		return backlog.Reading(func() error {
			_, err := f.snapshot.WriteTo(state)
			return err
		})
	}
	f.stateBytes, err = f.files.Save(f.snapshot, state, files, f.pace)
	if cause := f.files.NoLinks(); cause != nil {
		f.replica.logger.Warn("the backlog stays in memory because the file system of the data directory does not support hard links", "error", cause)
	}
	return err
}

// Release implements replicated.Frozen. It maps and unmaps files without holding the replica's
// lock, because both can wait for the disk.
func (f *frozenState) Release(saved *datafile.Folder) {
	r := f.replica
	f.segments.Release(saved)
	switch {
	case saved != nil && f.useFiles:
		if err := f.files.Follow(*saved, f.thaw); err != nil {
			r.logger.Warn("cannot move the backlog to disk; it stays in memory until the next snapshot", "error", err)
			f.thaw(nil)
		}
	case saved != nil && f.mappedBytes == 0:
		f.thaw(nil)
		f.files.Close()
	default:
		f.thaw(nil)
	}
	r.mu.Lock()
	replaced := r.state != f.state
	if r.frozen = nil; !replaced && saved != nil {
		r.saved = backlog.Saved{At: f.at, StateBytes: f.stateBytes, MappedBytes: max(f.mappedBytes, r.state.Stats().MappedBytes)}
	}
	r.mu.Unlock()
	if replaced {
		f.files.Close()
	}
}

// thaw ends the snapshot. If files is not nil, it first switches the state to read from those
// files.
func (f *frozenState) thaw(files store.Files) {
	f.replica.lock()
	defer f.replica.unlock()
	if files != nil {
		f.state.Offload(f.snapshot, files)
	}
	f.state.Thaw(f.snapshot)
}
