package broker

import (
	"io"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// frozenState is a replicated.Frozen. It has its own state and files: a restore may replace the replica's meanwhile.
type frozenState struct {
	replica  *replica
	state    *fsm.State
	files    *backlog.Files
	snapshot *fsm.Snapshot
	at       time.Time
	pace     backlog.Pace

	toFiles     bool  // it is to have data files
	mappedBytes int64 // of contents that lay in files before
	stateBytes  int64 // beside the data files, once these are written
}

func (r *replica) freeze() *frozenState {
	r.lock()
	defer r.unlock()
	now := r.state.Stats()
	r.frozen = &frozenState{
		replica: r, state: r.state, files: r.files, snapshot: r.state.Freeze(), at: time.Now(),
		pace: backlog.PaceFor(now.ChunkBytes, time.Since(r.saved.At)), toFiles: r.policyLocked().Files(now), mappedBytes: now.MappedBytes,
	}
	return r.frozen
}

// Save implements replicated.Frozen; it runs beside Apply.
func (f *frozenState) Save(state io.Writer, files *datafile.Writer) (err error) {
	if f.toFiles = f.toFiles && files != nil; !f.toFiles {
		return backlog.Reading(func() error {
			_, err := f.snapshot.WriteTo(state)
			return err
		})
	}
	f.stateBytes, err = f.files.Save(f.snapshot, state, files, f.pace)
	if cause := f.files.NoLinks(); cause != nil {
		f.replica.logger.Warn("waiting messages stay in memory from now on: the data folder's file system has no hard links", "error", cause)
	}
	return err
}

// Release implements replicated.Frozen. Files are mapped and unmapped without the lock: both may wait for the disk.
func (f *frozenState) Release(saved *datafile.Folder) {
	r := f.replica
	switch {
	case saved != nil && f.toFiles:
		if err := f.files.Follow(*saved, f.thaw); err != nil {
			r.logger.Warn("waiting messages stay in memory until the next snapshot", "error", err)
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

// thaw ends the snapshot, and has the state read from its files, where there are any.
func (f *frozenState) thaw(files store.Files) {
	f.replica.lock()
	defer f.replica.unlock()
	if files != nil {
		f.state.Offload(f.snapshot, files)
	}
	f.state.Thaw(f.snapshot)
}
