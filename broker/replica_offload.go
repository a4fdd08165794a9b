package broker

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

const (
	offloadInterval = time.Second
	compactPause    = time.Millisecond // between two compaction steps, to let Apply run

	// forgetDepartedInterval is how long, at least, a node keeps the content of a message that has
	// left its queue. A lagging node may need that content to repair its own copy.
	forgetDepartedInterval = 5 * time.Second
)

// offloadLoop requests the snapshots that move a backlog from memory to data files, and those that
// delete the files of a drained backlog or of dropped stream segments. It also compacts message
// memory when too few entries arrive for Apply to do so.
func (n *Node) offloadLoop(ctx context.Context) {
	timer := time.NewTimer(offloadInterval)
	defer timer.Stop()
	forget := time.NewTicker(forgetDepartedInterval)
	defer forget.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.replica.offloadNow:
		case <-forget.C:
			n.replica.update(func(s *fsm.State) { s.Contents().ForgetDeparted() })
		case <-timer.C:
			if n.replica.compact() {
				timer.Reset(compactPause)
			} else {
				timer.Reset(offloadInterval)
			}
		}
		if n.replica.snapshotDue() || n.segmentsNeedSnapshot() {
			n.log.AskSnapshot()
		}
	}
}

// policyLocked returns the offloading policy in effect. Offloading is disabled while a node of an
// earlier version may have to read this node's snapshots, and on a file system without hard links.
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

// compact performs one compaction step and reports whether more are needed. The contents that it
// moves occupy memory until the next snapshot, so it moves none while that snapshot is overdue.
// It still frees the keys of a deleted policy then, which may be what ends a memory alarm.
func (r *replica) compact() (more bool) {
	r.update(func(s *fsm.State) {
		budgetBytes := 4 * compactBytes
		if r.policyLocked().Flooded(s.Stats(), r.saved) {
			budgetBytes = 0
		}
		more = s.Compact(budgetBytes)
	})
	return more
}

// SnapshotBytes estimates how much the next snapshot will write.
func (n *Node) SnapshotBytes() (sizeBytes int64) {
	r := n.replica
	r.view(func(s *fsm.State) {
		if sizeBytes = s.LiveBytes(); r.policyLocked().Files(s.Stats()) {
			sizeBytes = r.saved.StateBytes + s.Contents().UnsavedBytes()
		}
	})
	return sizeBytes + r.streams.Usage().CopyBytes
}
