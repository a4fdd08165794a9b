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
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

// machineFSM lets raft drive the Machine. Raft calls Apply, Snapshot and Restore from one goroutine at a time.
//
// The Machine sees commands only; raft's own entries (no-ops, barriers, configurations) have indexes of their own in between. applied is the last index
// that the Machine has seen, or that its restored state covers, and it never goes back: a raft instance that was started again in this process restores and
// replays what the Machine already has, and that is skipped.
type machineFSM struct {
	machine  replicated.Machine
	contents *bulk.Contents
	fatal    func(error)
	ctx      context.Context // ends with the Group; a snapshot being written is given up

	applied atomic.Uint64
	live    atomic.Bool  // raft has started: a restore is an install from a leader
	paused  atomic.Int64 // nanoseconds for which the last snapshot held up Apply, with its Freeze and its Release
	damaged bool         // apply goroutine only
	ahead   error        // why a snapshot was refused that only a newer program can read; apply goroutine only, once it runs

	level     uint32                   // apply goroutine only: what is noted in the data folder
	noteLevel func(level uint32) error // durably; the folder is opened after this is built
	usage     *storage.Usage
}

// Apply returns the entry's term, so that the proposer can tell in which reign its entry went in.
func (f *machineFSM) Apply(l *raft.Log) any {
	if l.Type != raft.LogCommand || l.Index <= f.applied.Load() || f.damaged {
		return l.Term
	}
	if err := guard.VerifyEntry(l); err != nil {
		f.damaged = true // nothing may be applied after a hole, should fatal return
		f.fatal(fmt.Errorf("applying: %w", err))
		return l.Term
	}
	if err := f.machine.Apply(l.Index, l.Term, l.Data); err != nil {
		f.damaged = true
		f.fatal(f.needs(err))
		return l.Term
	}
	f.contents.Applied(l.Data)
	f.applied.Store(l.Index) // from here on the log may write over the data
	f.followLevel()
	f.usage.Add(l.Index, len(l.Data), time.Now(), f.machine.SnapshotBytes)
	return l.Term
}

// StoreConfiguration is raft.ConfigurationStore, and has nothing to do: raft keeps configurations itself. But without it raft does not count them as applied, and after a change of
// membership takes no snapshot until the next command.
func (f *machineFSM) StoreConfiguration(uint64, raft.Configuration) {}

var _ raft.ConfigurationStore = (*machineFSM)(nil)

// Snapshot captures the state.
func (f *machineFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.damaged {
		return nil, errors.New("the state is behind a damaged entry")
	}
	began := time.Now()
	frozen, err := f.machine.Freeze()
	if err != nil {
		return nil, err
	}
	f.paused.Store(int64(time.Since(began)))
	f.usage.Frozen(f.machine.LiveBytes())
	return &frozenFSM{ctx: f.ctx, frozen: frozen, index: f.applied.Load(), paused: &f.paused}, nil
}

// Restore replaces the state, unless the Machine is already there or further.
func (f *machineFSM) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	source := storage.SourceOf(rc)
	r, index, err := source.State()
	if err != nil {
		return err
	}
	if f.live.Load() && index <= f.applied.Load() {
		return nil
	}
	if err := f.restoreMachine(r, source.Files.Folder); err != nil {
		source.Refused(err)
		return err
	}
	f.applied.Store(index)
	f.followLevel()
	f.usage.Frozen(f.machine.LiveBytes())
	return nil
}

// frozenFSM is a captured state on its way to disk.
type frozenFSM struct {
	ctx    context.Context
	frozen replicated.Frozen
	index  uint64
	paused *atomic.Int64
	saved  *datafile.Folder // once it is durable
	once   sync.Once
}

// Persist writes the snapshot. Raft cancels the sink on error.
func (s *frozenFSM) Persist(sink raft.SnapshotSink) (err error) {
	s.saved, err = storage.WriteState(s.ctx, sink, s.index, s.frozen)
	return err
}

// Release lets the captured state go.
func (s *frozenFSM) Release() {
	s.once.Do(func() {
		began := time.Now()
		s.frozen.Release(s.saved)
		s.paused.Store(max(s.paused.Load(), int64(time.Since(began))))
	})
}
