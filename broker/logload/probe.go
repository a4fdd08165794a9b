package logload

import (
	"sync/atomic"
	"time"
)

// probeInterval is the time between two probes. The leader hears the result at the same interval.
const probeInterval = 250 * time.Millisecond

// Pipeline holds a node's commands from their submission until the node has applied them.
type Pipeline interface {
	// Barrier returns a channel that is closed when all commands submitted so far have been applied
	// or dropped, or nil if there are none.
	Barrier() <-chan struct{}
	IsIdle() bool
}

// Probe finds out whether a node holds commands back because the log has no room for them. It
// observes the pipeline from outside, so it does not depend on how that limits its batches.
//
// A pipeline with room sends a command at once, or at the latest when one of its batches has been
// applied. A probe therefore follows the commands that have been submitted at such a moment:
//
//  1. An entry with a batch of this node is applied. The probe takes a barrier.
//  2. The next such entry is applied. The probe notes the last batch that was sent before that.
//  3. That batch is applied. If the barrier is still open, some commands were not sent by step 2.
//
// No step measures a time, so a slow disk or a distant leader does not look like a lack of room.
type Probe struct {
	pipeline Pipeline
	sentSeq  atomic.Uint64 // the last batch that was sent to the leader
	wasHeld  atomic.Bool   // the result of the last probe

	// These fields are used only by the goroutine that applies entries.
	hadBatch   bool   // the current entry has a batch of this node
	appliedSeq uint64 // the last batch that was applied
	began      time.Time
	barrier    <-chan struct{} // nil between probes
	awaitedSeq uint64          // 0 before step 2
}

// NewProbe returns a Probe of a pipeline.
func NewProbe(p Pipeline) *Probe { return &Probe{pipeline: p} }

// BatchSent is called when a batch is sent to the leader.
func (p *Probe) BatchSent(seq uint64) { p.sentSeq.Store(seq) }

// BatchApplied is called for each batch of this node in an entry, before the pipeline learns of it.
func (p *Probe) BatchApplied(seq uint64) {
	p.hadBatch, p.appliedSeq = true, seq
	if p.barrier != nil && p.awaitedSeq == 0 {
		p.awaitedSeq = p.sentSeq.Load()
	}
}

// EntryApplied is called after each entry, on the goroutine that calls BatchApplied.
func (p *Probe) EntryApplied(now time.Time) {
	if !p.hadBatch {
		return
	}
	p.hadBatch = false
	if p.barrier != nil {
		p.checkBarrier()
	} else if now.Sub(p.began) >= probeInterval {
		p.begin(now)
	}
}

func (p *Probe) begin(now time.Time) {
	p.began, p.barrier, p.awaitedSeq = now, p.pipeline.Barrier(), 0
	if p.barrier == nil {
		p.end(false)
	}
}

func (p *Probe) checkBarrier() {
	select {
	case <-p.barrier:
		p.end(false)
	default:
		if p.appliedSeq >= p.awaitedSeq {
			p.end(true)
		}
	}
}

func (p *Probe) end(wasHeld bool) {
	p.barrier = nil
	p.wasHeld.Store(wasHeld)
}

// IsWaiting reports whether commands wait for room. Any goroutine may call it.
func (p *Probe) IsWaiting() bool { return p.wasHeld.Load() && !p.pipeline.IsIdle() }
