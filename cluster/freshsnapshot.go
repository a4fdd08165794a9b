package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/storage"
)

// FreshSnapshot opens a snapshot that holds every command up to index, which the Machine must have applied: the newest one that there is, or one that is taken
// now. It disturbs nobody but this node. Taking a snapshot is not given up when ctx ends; the log is compacted behind it as usual.
func (g *Group) FreshSnapshot(ctx context.Context, index uint64) (replicated.Snapshot, error) {
	for attempt := 0; ; attempt++ {
		s, commands, err := g.newestSnapshot()
		if err == nil && commands >= index {
			return s, nil
		}
		if s.ReadCloser != nil {
			s.Close()
		}
		// A newer one may have been taken between our look at the list and our opening, and the old one reaped.
		if attempt == 3 {
			return replicated.Snapshot{}, errors.Join(fmt.Errorf("cluster: no snapshot that reaches index %d", index), err)
		}
		if err := g.snapshotBehindChanges(ctx); err != nil {
			return replicated.Snapshot{}, err
		}
	}
}

// snapshotBehindChanges takes a snapshot, once a change of membership that is committed has been applied.
func (g *Group) snapshotBehindChanges(ctx context.Context) error {
	for {
		err := g.snapshotNow(ctx)
		if err == nil || !strings.HasPrefix(err.Error(), configurationAhead) {
			return err
		}
		select {
		case <-time.After(changeRetry):
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		}
	}
}

const (
	configurationAhead = "cannot take snapshot now, wait until the configuration entry" // raft gives this error no name
	changeRetry        = 10 * time.Millisecond
)

// snapshotNow takes a snapshot on a goroutine of the group.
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

// newestSnapshot opens the newest one; commands is the index of the last command in it.
func (g *Group) newestSnapshot() (s replicated.Snapshot, commands uint64, err error) {
	list, err := g.stores.Snapshots.List()
	if err != nil || len(list) == 0 {
		return s, 0, err
	}
	meta, rc, err := g.stores.Snapshots.Open(list[0].ID)
	if err != nil {
		return s, 0, err
	}
	source := storage.SourceOf(rc)
	state, commands, err := source.State()
	if err != nil {
		return s, 0, errors.Join(err, source.Close())
	}
	s = replicated.Snapshot{ReadCloser: source, Cluster: g.Cluster(), Index: meta.Index, Term: meta.Term}
	source.Reader, s.SizeBytes = source.Files.Pack(state, source.StateBytes())
	return s, commands, nil
}
