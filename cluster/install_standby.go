package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// A snapshot transfer keeps the snapshot's files open, so the leader cannot free their space. Its
// timeout grows with the snapshot, and is hours for a large backlog. A transfer to a standby is
// therefore abandoned as soon as it has become useless, so that it cannot raise the disk alarm.

const (
	// standbySilenceMax is how long a standby may miss heartbeats during a transfer. It answers
	// them even while it restores the snapshot.
	standbySilenceMax     = 30 * time.Second
	transferWatchInterval = time.Second
)

// transferWatch decides when to abandon a transfer.
type transferWatch struct {
	lastHeard func() time.Time // see Group.LastHeard
	// wastesSpace reports whether the disk is nearly full, and a newer snapshot has replaced the
	// one that is being sent.
	wastesSpace func() bool
}

func (g *Group) newTransferWatch(id raft.ServerID, index uint64) transferWatch {
	return transferWatch{
		lastHeard: func() time.Time { return g.LastHeard(string(id)) },
		wastesSpace: func() bool {
			if !g.fsm.usage.Tight.Load() {
				return false
			}
			list, err := g.stores.Snapshots.List()
			return err == nil && len(list) > 0 && list[0].Index > index
		},
	}
}

// await returns the reason to abandon the transfer as soon as there is one, or "" when ctx ends.
func (w transferWatch) await(ctx context.Context) (reason string) {
	tick := time.NewTicker(transferWatchInterval)
	defer tick.Stop()
	heardAt := time.Now()
	for {
		select {
		case <-ctx.Done():
			return ""
		case <-tick.C:
		}
		if at := w.lastHeard(); at.After(heardAt) {
			heardAt = at
		}
		if time.Since(heardAt) >= standbySilenceMax {
			return "the standby does not respond"
		}
		if w.wastesSpace() {
			return "this node needs the snapshot's disk space"
		}
	}
}
