package pipeline

import "time"

// The cost of an entry depends on its commands and not on its size. A small message that is routed
// to a hundred queues costs as much as a hundred messages, and everything after it in the log has
// to wait. A node therefore limits its window of unapplied batches to what can be applied in about
// applyTimeTarget, based on how long its latest entries took. An empty window always has room for
// one batch, so the limit never blocks a command permanently.
const (
	applyTimeTarget = 25 * time.Millisecond
	windowLimitMin  = 4 << 10 // in bytes, however slow entries are
)

// windowLimitQueued caps the window while batches take longer than applyTimeTarget to be applied.
// Anything beyond one full entry would then only wait at the leader, with acks queued behind it.
// This bounds the delay when many connections become busy at once, until their shares have shrunk.
const windowLimitQueued = 1 << 20

// EntryApplied adapts the window limit to the time that an entry took to apply. It ignores entries
// that contained none of this node's batches.
func (p *Pipeline) EntryApplied(sizeBytes int, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.entryHadBatch {
		return
	}
	p.entryHadBatch = false
	if p.partialBytes > 0 {
		p.windowLimit, p.partialBytes = max(windowLimitMin, min(p.windowLimit, p.partialBytes)), 0
		return
	}
	affordable := int(int64(sizeBytes) * int64(applyTimeTarget) / int64(max(took, 1)))
	switch {
	case took > applyTimeTarget:
		p.windowLimit = max(windowLimitMin, min(p.windowLimit, affordable))
	case p.lastBatchSlow && p.windowLimit >= windowLimitQueued:
		p.windowLimit = windowLimitQueued
	// Grow only if needed.
	case affordable > p.windowLimit && p.windowBytes+p.pendingBytes > p.windowLimit/2:
		p.windowLimit = min(2*p.windowLimit, p.windowBytesMax)
		if p.shouldCut() {
			p.unparkSender()
		}
	}
}
