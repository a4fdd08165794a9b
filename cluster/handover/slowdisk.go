package handover

import (
	"context"
	"time"
)

// Every commit waits for the leader's own fsync, so the cluster is as slow as the leader's disk
// even if a quorum of other nodes is fast. A leader whose writes are slow asks the other voters for
// their write times, and transfers leadership to one that is much faster. It remains the leader if
// all are slow, as happens on a shared disk or under overload.
//
// A hung disk stops all commits while the heartbeats continue, so no other node would start an
// election until the write timeout ends this process. The leader therefore transfers leadership
// without waiting for the entry that is being written. That entry is not committed. If the next
// leader has the entry, it commits it. Otherwise, the nodes that proposed the entry's commands send
// them again.
const (
	// slowWrite is well above a healthy write, which takes a few milliseconds, or tens for a large
	// entry. On a busy machine, any leader can reach 100 ms.
	slowWrite            = 200 * time.Millisecond
	hungWrite            = 500 * time.Millisecond
	longHungWrite        = time.Second // causes a transfer even during a cooldown
	minSlowWrites        = 5           // fewer slow writes may be a hiccup
	minSpeedup           = 4           // how many times faster the new leader's disk must be
	diskCheckInterval    = 500 * time.Millisecond
	cooldownAfterAttempt = 30 * time.Second
	// cooldownAfterTransfer keeps leadership from circulating if the load makes every leader slow.
	cooldownAfterTransfer = 2 * time.Minute
)

// WatchDisk transfers leadership if this leader's disk is slow or hung. It runs until ctx is done,
// and the caller must cancel ctx when the leadership ends. Calls must not overlap.
func (h *Handover) WatchDisk(ctx context.Context) {
	for wait(ctx, diskCheckInterval) == nil {
		now := time.Now()
		median, writes := h.disk.medianWriteTime(now)
		isSlow := median >= slowWrite && writes >= minSlowWrites || h.disk.isHung(now, hungWrite)
		if (!isSlow || now.Before(h.cooldownUntil)) && !h.disk.isHung(now, longHungWrite) {
			continue
		}
		h.cooldownUntil = now.Add(cooldownAfterAttempt)
		took, _ := h.disk.typicalWriteTime(now)
		faster := h.FasterVoters(ctx, took)
		if len(faster) == 0 {
			continue
		}
		h.log.Warn("transferring leadership because this node's disk is slowing down the cluster", "write", took.Round(time.Millisecond), "faster", faster)
		if err := h.To(ctx, faster); err != nil && ctx.Err() == nil {
			h.log.Warn("cannot transfer leadership", "error", err)
			continue
		}
		h.cooldownUntil = now.Add(cooldownAfterTransfer)
	}
}

// StepAside transfers the leadership of a node that has made no progress for the given time. It
// does nothing if this node is not the leader, or if no voter is much faster. That is the case if
// all nodes are applying the same slow entry.
func (h *Handover) StepAside(ctx context.Context, delay time.Duration) {
	if _, leads := h.node.Leads(); !leads {
		return
	}
	if err := h.To(ctx, h.FasterVoters(ctx, delay)); err != nil {
		h.log.Debug("cannot transfer leadership yet", "error", err)
	}
}

// FasterVoters returns the other voters whose WriteTime is at least minSpeedup times shorter than
// took.
func (h *Handover) FasterVoters(ctx context.Context, took time.Duration) (faster []string) {
	others := h.node.Others()
	results := make(chan string, len(others))
	for _, voter := range others {
		go func() { // the loop below waits for it
			if theirs, err := h.node.WriteTime(ctx, voter); err != nil || theirs == 0 || theirs*minSpeedup > took {
				voter = ""
			}
			results <- voter
		}()
	}
	for range others {
		if voter := <-results; voter != "" {
			faster = append(faster, voter)
		}
	}
	return faster
}
