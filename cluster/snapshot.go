package cluster

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const snapshotRetry = 5 * time.Second

// AskSnapshot is replicated.Log.
func (g *Group) AskSnapshot() { g.fsm.usage.Ask() }

// takeSnapshots takes a snapshot when one is due, and tries again when it fails: the log keeps everything meanwhile.
func (g *Group) takeSnapshots() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.fsm.usage.Due():
		}
		for since, overdue := g.fsm.usage.Overdue(); overdue && g.ctx.Err() == nil; since, overdue = g.fsm.usage.Overdue() {
			err := g.takeSnapshot()
			if err == nil || g.ctx.Err() != nil { // a stop cuts it short
				break
			}
			g.fsm.usage.NotFrozen(since)
			var short *noRoom
			if errors.As(err, &short) {
				g.log.Warn("no snapshot until the disk has room for it: the log stays long", "cause", err)
				g.awaitRoom(short)
				continue
			}
			g.log.Warn("cannot take a snapshot; trying again", "error", err, "retry_in", snapshotRetry)
			select {
			case <-g.ctx.Done():
			case <-time.After(snapshotRetry):
			}
		}
	}
}

// takeSnapshot returns a *noRoom where the disk is too full.
func (g *Group) takeSnapshot() error {
	free, needed, err := g.snapshotRoom()
	if err == nil && free < needed {
		return &noRoom{free: free, needed: needed}
	}
	g.stores.Snapshots.Full.Store(false)
	r := g.instance().raft
	start := time.Now()
	err = r.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil && g.stores.Snapshots.Full.Load() {
		return &noRoom{free: free, needed: needed, failed: true}
	}
	if err == nil {
		g.log.Debug("took a snapshot", "seconds", time.Since(start).Seconds(), "apply_paused_seconds", time.Duration(g.fsm.paused.Load()).Seconds())
	}
	return err
}
