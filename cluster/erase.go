package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

var _ replicated.Eraser = (*Group)(nil)

const (
	// A step of an erasure is repeated at intervals that double from eraseRetryMin to
	// snapshotRetry.
	eraseRetryMin = 50 * time.Millisecond
	// The leader keeps its log for up to eraseLagWaitMax for a member that it has heard from within
	// eraseSilenceMax. Any other member that lags gets a snapshot.
	eraseLagWaitMax = 10 * time.Minute
	eraseSilenceMax = 5 * time.Second
)

// TakeSnapshot implements replicated.Eraser.
func (g *Group) TakeSnapshot(ctx context.Context) error {
	before := g.stores.Snapshots.Newest()
	if err := g.snapshotAfterConfigChange(ctx); err != nil {
		return err
	}
	if g.stores.Snapshots.Newest().ID == before.ID {
		return raft.ErrNothingNewToSnapshot // Raft has applied nothing since it was restarted.
	}
	return nil
}

// EraseHistory implements replicated.Eraser. Each step leaves a log and snapshots that a node could
// also have had without it, so a crash at any point is harmless.
func (g *Group) EraseHistory(ctx context.Context, request replicated.Erasure) error {
	if g.stores.LogFiles == nil {
		return errors.New("the log is not stored in the data directory")
	}
	e := &historyErasure{Erasure: request, g: g}
	for _, step := range []struct {
		activity string
		try      func(context.Context) error
	}{
		{"starting a new log file", e.rotate},
		{"starting a new log file", e.endFile},
		{"starting a new log file", e.addTrailingEntries},
		{"replacing the snapshots", e.listSnapshots},
		// The second snapshot replaces the fallback, which the short log would not reach anyway.
		{"replacing the snapshots", g.TakeSnapshot},
		{"replacing the snapshots", g.TakeSnapshot},
		{"deleting the old log", e.checkMembers},
		{"deleting the old log", e.deleteLog},
		{"deleting the old snapshots", e.checkSnapshots},
	} {
		e.began = time.Now()
		if err := e.repeat(ctx, step.activity, step.try); err != nil {
			return err
		}
	}
	return nil
}

// historyErasure is one call of EraseHistory.
type historyErasure struct {
	replicated.Erasure
	g *Group

	began     time.Time // when the current step began
	through   uint64    // the old log files have no entry after this one
	snapshots []string  // the IDs of the old snapshots
}

// repeat calls try until it succeeds or ctx ends.
func (e *historyErasure) repeat(ctx context.Context, activity string, try func(context.Context) error) error {
	e.Report(activity)
	for pause := eraseRetryMin; ; pause = min(2*pause, snapshotRetry) {
		err := try(ctx)
		if err == nil {
			return nil
		}
		e.Report(fmt.Sprintf("%s: %v", activity, err))
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// rotate first checks that the new file fits, because a log write that fails ends the process.
func (e *historyErasure) rotate(context.Context) error {
	free, needed, err := e.g.snapshotSpace()
	needed += int64(e.g.cfg.LogSegmentBytes)
	if err == nil && free < needed {
		return &noSpaceError{free: free, needed: needed}
	}
	return e.g.stores.LogFiles.Rotate()
}

// endFile adds the entry with which the rotation takes effect, unless another has come first.
func (e *historyErasure) endFile(ctx context.Context) (err error) {
	if err := e.AddEntry(ctx); err != nil {
		return err
	}
	e.through, err = e.g.stores.Logs.LastIndex()
	return err
}

// addTrailingEntries fills the end of the log that must stay (see guard.TrailingLogsMin).
func (e *historyErasure) addTrailingEntries(ctx context.Context) error {
	for e.g.fsm.applied.Load() < e.through+guard.TrailingLogsMin {
		if err := e.AddEntry(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (e *historyErasure) listSnapshots(context.Context) (err error) {
	e.snapshots, err = e.g.stores.Snapshots.OnDisk()
	return err
}

// checkMembers returns an error while this node leads, and a running member still needs the old
// log. Sending it a snapshot instead would disconnect its clients.
func (e *historyErasure) checkMembers(context.Context) error {
	if time.Since(e.began) > eraseLagWaitMax {
		return nil
	}
	lags, applied := e.g.Lags(), e.g.fsm.applied.Load()
	for _, member := range e.g.Members() {
		lag := lags[member.Node]
		isRunning := time.Since(e.g.LastHeard(member.Node)) < eraseSilenceMax
		if isRunning && !lag.NeedsSnapshot && lag.Entries >= applied-e.through {
			return fmt.Errorf("waiting for %s to catch up", member.Name)
		}
	}
	return nil
}

func (e *historyErasure) deleteLog(context.Context) error {
	// The new snapshots may have turned out to be corrupt since they were taken.
	if e.g.stores.Snapshots.Newest().Index < e.through {
		e.g.AskSnapshot()
		return errors.New("waiting for a snapshot")
	}
	e.g.fsm.usage.GiveUpThrough(e.through)
	if err := e.g.stores.Logs.DeleteRange(0, e.through); err != nil {
		return err
	}
	oldest, err := e.g.stores.LogFiles.OldestOnDisk()
	if err == nil && oldest <= e.Index {
		return errors.New("waiting for a node that needs the log after a snapshot")
	}
	return err
}

// checkSnapshots returns an error until the old snapshots are gone, along with the segments that an
// interrupted transfer has left.
func (e *historyErasure) checkSnapshots(context.Context) error {
	present, err := e.g.stores.Snapshots.OnDisk()
	if err != nil {
		return err
	}
	for _, id := range e.snapshots {
		if slices.Contains(present, id) {
			return fmt.Errorf("waiting for a backup or a transfer that reads the snapshot %s", id)
		}
	}
	if err := e.g.stores.Snapshots.Incoming.Discard(); err != nil {
		return err
	}
	return errors.Join(datadir.SyncFolder(e.g.stores.Snapshots.Path), datadir.SyncFolder(e.g.dir.Path))
}

// SetAside implements replicated.Eraser. It recognizes a directory by its contents and not by its
// name, so that it also finds a copy that an operator has made.
func (g *Group) SetAside() (paths []string, err error) {
	entries, err := os.ReadDir(g.dir.Path)
	for _, entry := range entries {
		path := g.dir.File(entry.Name())
		has := func(part string) bool { return datadir.Exists(filepath.Join(path, part)) }
		if slices.ContainsFunc([]string{"log", "snapshots", datadir.Streams, datadir.Incoming}, has) {
			paths = append(paths, path)
		}
	}
	return paths, err
}
