package broker

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

const (
	offloadLook  = time.Second
	compactPause = time.Millisecond // between two steps, for apply

	// forgetDepartedEvery is the least time for which a node can still give a lagging peer the content
	// of a message that has left its queue.
	forgetDepartedEvery = 5 * time.Second
)

// offload asks for the snapshots that take a backlog out of memory, and off the disk once it has drained. It also compacts what too few entries come for.
func (n *Node) offload(ctx context.Context) {
	timer := time.NewTimer(offloadLook)
	defer timer.Stop()
	forget := time.NewTicker(forgetDepartedEvery)
	defer forget.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.replica.flooded:
		case <-forget.C:
			n.replica.change(func(s *fsm.State) { s.Contents().ForgetDeparted() })
		case <-timer.C:
			if n.replica.compact() {
				timer.Reset(compactPause)
			} else {
				timer.Reset(offloadLook)
			}
		}
		if n.replica.snapshotDue() {
			n.log.AskSnapshot()
		}
	}
}

// policyLocked is none while a node of an earlier version may have to read this one's snapshots.
func (r *replica) policyLocked() backlog.Policy {
	if r.state.FeatureLevel() < feature.Level3 || r.files.NoLinks() != nil {
		return backlog.Policy{}
	}
	return r.policy
}

func (r *replica) snapshotDue() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.frozen == nil && r.policyLocked().Due(r.state.Stats(), r.saved, r.files)
}

// compact takes one step, and tells whether there is another. What it moves takes memory until the next snapshot, so it pauses where that is late.
func (r *replica) compact() (more bool) {
	r.change(func(s *fsm.State) { more = !r.policyLocked().Flooded(s.Stats(), r.saved) && s.Compact(4*compactBytes) })
	return more
}

// SnapshotBytes estimates what the next snapshot writes. Any goroutine.
func (n *Node) SnapshotBytes() (sizeBytes int64) {
	r := n.replica
	r.view(func(s *fsm.State) {
		if sizeBytes = s.LiveBytes(); r.policyLocked().Files(s.Stats()) {
			sizeBytes = r.saved.StateBytes + s.Contents().UnsavedBytes()
		}
	})
	return sizeBytes
}
