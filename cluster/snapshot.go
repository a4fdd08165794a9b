package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/storage"
)

const snapshotRetry = 5 * time.Second

// AskSnapshot requests a snapshot without waiting for it. It implements replicated.Log.
func (g *Group) AskSnapshot() { g.fsm.usage.Ask() }

// takeSnapshots takes a snapshot whenever one is due, and retries after a failure. The log is not
// truncated until a snapshot succeeds.
func (g *Group) takeSnapshots() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.fsm.usage.Due():
		}
		for since, overdue := g.fsm.usage.Overdue(); overdue && g.ctx.Err() == nil; since, overdue = g.fsm.usage.Overdue() {
			err := g.takeSnapshot()
			if err == nil || g.ctx.Err() != nil { // a shutdown is not a failure
				break
			}
			g.fsm.usage.NotFrozen(since)
			var noSpace *noSpaceError
			if errors.As(err, &noSpace) {
				g.log.Warn("not enough disk space for a snapshot; the log cannot be truncated until space is freed", "cause", err)
				g.awaitSpace(noSpace)
				continue
			}
			g.log.Warn("cannot take a snapshot; will retry", "error", err, "retry_in", snapshotRetry)
			select {
			case <-g.ctx.Done():
			case <-time.After(snapshotRetry):
			}
		}
	}
}

// takeSnapshot takes one snapshot. It returns a *noSpaceError if the disk is too full.
func (g *Group) takeSnapshot() error {
	free, needed, err := g.snapshotSpace()
	if err == nil && free < needed {
		return &noSpaceError{free: free, needed: needed}
	}
	g.stores.Snapshots.Full.Store(false)
	r := g.instance().raft
	start := time.Now()
	err = r.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil && g.stores.Snapshots.Full.Load() {
		return &noSpaceError{free: free, needed: needed, failed: true}
	}
	if err == nil {
		g.log.Debug("took a snapshot", "seconds", time.Since(start).Seconds(), "apply_paused_seconds", time.Duration(g.fsm.pauseNanos.Load()).Seconds())
	}
	return err
}

// FreshSnapshot opens a snapshot that contains every command up to index, which the Machine must
// already have applied. It uses the newest snapshot if that is recent enough, and otherwise takes
// one. Other nodes are not involved. A snapshot that has been started continues if ctx is done, and
// the log is then compacted as usual.
func (g *Group) FreshSnapshot(ctx context.Context, index uint64) (replicated.Snapshot, error) {
	for attempt := 0; ; attempt++ {
		s, lastCommand, err := g.newestSnapshot()
		if err == nil && s.ReadCloser != nil && lastCommand >= index {
			return s, nil
		}
		if s.ReadCloser != nil {
			s.Close()
		}
		// Retry, because a newer snapshot may have replaced the listed one before it could be
		// opened.
		if attempt == 3 {
			return replicated.Snapshot{}, errors.Join(fmt.Errorf("no snapshot includes log index %d", index), err)
		}
		if err := g.snapshotAfterConfigChange(ctx); err != nil {
			return replicated.Snapshot{}, err
		}
	}
}

// snapshotAfterConfigChange takes a snapshot. It retries while Raft is waiting for a committed
// configuration change to be applied.
func (g *Group) snapshotAfterConfigChange(ctx context.Context) error {
	for {
		err := g.snapshotNow(ctx)
		if err == nil || !strings.HasPrefix(err.Error(), configPendingMessage) {
			return err
		}
		select {
		case <-time.After(configPendingRetryInterval):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

const (
	// configPendingMessage is the start of a Raft error that has no sentinel value.
	configPendingMessage       = "cannot take snapshot now, wait until the configuration entry"
	configPendingRetryInterval = 10 * time.Millisecond
)

// snapshotNow takes a snapshot on a goroutine that Close waits for.
func (g *Group) snapshotNow(ctx context.Context) error {
	done := make(chan error, 1)
	if err := g.spawn(func() { done <- g.takeSnapshot() }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// newestSnapshot opens the newest snapshot. lastCommand is the index of the last command in it.
// If there is no snapshot, s has no ReadCloser.
func (g *Group) newestSnapshot() (s replicated.Snapshot, lastCommand uint64, err error) {
	list, err := g.stores.Snapshots.List()
	if err != nil || len(list) == 0 {
		return s, 0, err
	}
	meta, rc, err := g.stores.Snapshots.Open(list[0].ID)
	if err != nil {
		return s, 0, err
	}
	source := storage.SourceOf(rc)
	state, lastCommand, err := source.State()
	if err != nil {
		return s, 0, errors.Join(err, source.Close())
	}
	s = replicated.Snapshot{ReadCloser: source, Cluster: g.Cluster(), Index: meta.Index, Term: meta.Term}
	s.Folder, s.OpenState = source.Files.Folder, source.ReopenState
	if last := g.lastCommandIndex(g.instance().raft.LastIndex()); last > meta.Index {
		s.LastLogIndex = last
	}
	source.Reader, s.SizeBytes = source.Files.Pack(state, source.StateBytes())
	return s, lastCommand, nil
}

// standbyLogBytes returns how much of the log this node keeps for standbys. Any node of the active
// site may become their leader.
func (g *Group) standbyLogBytes() int64 {
	layout := g.machine.Layout()
	if len(layout.Standbys()) == 0 || layout.IsStandby(g.self) {
		return 0
	}
	return g.cfg.StandbyLogBytes
}
