package broker

import (
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

// What an entry costs is in its commands, not in its bytes: a small message to a hundred queues is a hundred messages, and whatever is behind it in the log waits. So a node has no more under way than is applied
// in about paceTarget, by what its latest entries took. Nothing is held back but for that long: at any pace one batch is under way.
const (
	paceTarget = 25 * time.Millisecond
	paceMin    = 4 << 10                  // bytes under way, however long they take
	paceFirst  = command.BatchBytesTarget // and where nothing is known yet
)

// Batches also wait for their turn at the leader, and acks behind them. While that takes longer than paceTarget, more under way than a full entry only waits longer.
const paceQueued = 1 << 20

// entryApplied adapts the pace to an entry, if it had a batch of this node.
func (p *pipeline) entryApplied(sizeBytes int, took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.hadBatch {
		return
	}
	p.hadBatch = false
	if p.begunBytes > 0 {
		p.pace, p.begunBytes = max(paceMin, min(p.pace, p.begunBytes)), 0
		return
	}
	affordable := int(int64(sizeBytes) * int64(paceTarget) / int64(max(took, 1)))
	switch {
	case took > paceTarget:
		p.pace = max(paceMin, min(p.pace, affordable))
	case p.late && p.pace >= paceQueued:
		p.pace = paceQueued
	case affordable > p.pace && p.windowBytes+p.waiting > p.pace/2: // what nobody needs is not tried
		p.pace = min(2*p.pace, p.windowMax)
		if p.mayCut() {
			p.unpark()
		}
	}
}
