package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// machineFSM adapts the broker's state machine, the Machine, to raft.FSM. Raft never calls Apply,
// Snapshot and Restore concurrently.
//
// The Machine sees only commands, so its indexes skip Raft's own entries (no-ops, barriers and
// configurations). applied is the last index that the Machine has applied or restored, and it never
// decreases. When Raft is restarted within the process, it restores and replays entries that the
// Machine already has, and machineFSM skips them.
type machineFSM struct {
	machine    replicated.Machine
	aheadCache *bulk.Cache
	fatal      func(error)
	ctx        context.Context // done when the Group closes, which aborts a snapshot

	applying  *stall.Task // Apply and Snapshot
	restoring atomic.Bool

	applied atomic.Uint64
	// started is set once Raft has started. After that, every restore installs a snapshot from a
	// leader.
	started atomic.Bool
	// pauseNanos is how long the last snapshot blocked Apply, either while the state was captured
	// or while it was released.
	pauseNanos atomic.Int64
	// failed is set once the state is unusable. Only the apply goroutine uses it.
	failed bool
	// levelErr is the error from a snapshot that needs a newer version. Once Raft has started, only
	// the apply goroutine uses it.
	levelErr error

	// level is the feature level (see featurelevel.go) that is recorded in the data directory. Only
	// the apply goroutine uses it.
	level uint32
	// saveLevel durably records a feature level. It is set once the data directory is open.
	saveLevel func(level uint32) error
	usage     *storage.Usage

	// beforeApply, unless it is nil, is called with each entry that the Machine is about to apply.
	beforeApply func(*raft.Log)
}

// Apply applies a committed entry to the Machine. It returns the entry's term, so that the proposer
// can check that its entry was appended in the expected term.
func (f *machineFSM) Apply(l *raft.Log) any {
	if l.Type != raft.LogCommand || l.Index <= f.applied.Load() || f.failed {
		return l.Term
	}
	f.applying.BeginSized(len(l.Data))
	defer f.applying.End()
	if err := logstore.VerifyEntry(l); err != nil {
		f.failed = true // if fatal returns, later entries must not be applied
		f.fatal(fmt.Errorf("cannot apply the log: %w", err))
		return l.Term
	}
	if f.beforeApply != nil {
		f.beforeApply(l)
	}
	if err := f.machine.Apply(l.Index, l.Term, l.Data); err != nil {
		f.failed = true
		f.fatal(f.recordRequiredLevel(err))
		return l.Term
	}
	f.applied.Store(l.Index)
	f.aheadCache.Applied(l.Data)
	f.recordLevel()
	f.usage.Add(l.Index, len(l.Data), time.Now(), f.machine.SnapshotBytes)
	return l.Term
}

// StoreConfiguration implements raft.ConfigurationStore. It does nothing, because Raft stores
// configurations itself. Without this method, Raft would not count configuration entries as
// applied, and could not take a snapshot between a membership change and the next command.
func (f *machineFSM) StoreConfiguration(uint64, raft.Configuration) {}

var _ raft.ConfigurationStore = (*machineFSM)(nil)

// Snapshot captures the Machine's state.
func (f *machineFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.failed {
		return nil, errors.New("the state is incomplete because a log entry is corrupt")
	}
	f.applying.BeginSized(0)
	defer f.applying.End()
	began := time.Now()
	frozen, err := f.machine.Freeze()
	if err != nil {
		return nil, err
	}
	f.pauseNanos.Store(int64(time.Since(began)))
	f.usage.Frozen(f.machine.LiveBytes())
	return &fsmSnapshot{ctx: f.ctx, frozen: frozen, index: f.applied.Load(), pauseNanos: &f.pauseNanos}, nil
}

// Restore replaces the Machine's state, unless the Machine has already applied everything in the
// snapshot.
func (f *machineFSM) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	f.restoring.Store(true)
	defer f.restoring.Store(false)
	source := storage.SourceOf(rc)
	r, index, err := source.State()
	if err != nil {
		return err
	}
	if f.started.Load() && index <= f.applied.Load() {
		return nil
	}
	if err := f.restoreMachine(r, source.Files.Folder); err != nil {
		source.Refused(err)
		return err
	}
	f.applied.Store(index)
	f.recordLevel()
	f.usage.Frozen(f.machine.LiveBytes())
	return nil
}

// fsmSnapshot implements raft.FSMSnapshot for a captured state.
type fsmSnapshot struct {
	ctx        context.Context
	frozen     replicated.Frozen
	index      uint64
	pauseNanos *atomic.Int64
	saved      *datafile.Folder // set once the snapshot is durable
	once       sync.Once
}

// Persist writes the snapshot. Raft cancels the sink on error.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) (err error) {
	s.saved, err = storage.WriteState(s.ctx, sink, s.index, s.frozen)
	return err
}

// Release frees the captured state.
func (s *fsmSnapshot) Release() {
	s.once.Do(func() {
		began := time.Now()
		s.frozen.Release(s.saved)
		s.pauseNanos.Store(max(s.pauseNanos.Load(), int64(time.Since(began))))
	})
}
