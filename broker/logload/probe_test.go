package logload

import (
	"testing"
	"time"
)

// probedNode is a pipeline whose batches a test sends and applies.
type probedNode struct {
	*Probe
	now      time.Time
	isIdle   bool
	barrier  chan struct{}
	barriers int
}

func (n *probedNode) IsIdle() bool { return n.isIdle }

func (n *probedNode) Barrier() <-chan struct{} {
	if n.isIdle {
		return nil
	}
	n.barriers++
	n.barrier = make(chan struct{})
	return n.barrier
}

func (n *probedNode) apply(seqs ...uint64) {
	for _, seq := range seqs {
		n.BatchApplied(seq)
	}
	n.EntryApplied(n.now)
}

// beginProbe returns a node that has applied batch 1, and has then sent the batches up to 4.
func beginProbe() *probedNode {
	n := &probedNode{now: start}
	n.Probe = NewProbe(n)
	n.BatchSent(3)
	n.apply(1)
	n.BatchSent(4)
	return n
}

func TestManyBatchesInFlightAreNoWait(t *testing.T) {
	n := beginProbe()
	for _, seqs := range [][]uint64{{}, {2}, {}, {3}} {
		n.apply(seqs...)
		if n.IsWaiting() {
			t.Fatalf("commands count as waiting after the batches %v, although all may have been sent", seqs)
		}
	}
	close(n.barrier)
	n.apply(4)
	if n.IsWaiting() {
		t.Error("commands count as waiting, although all were sent at once")
	}
}

func TestHeldCommandsAreAWait(t *testing.T) {
	n := beginProbe()
	n.apply(2)
	n.BatchSent(5)
	n.apply(3, 4)
	if !n.IsWaiting() {
		t.Fatal("commands that missed batch 4 do not count as waiting")
	}
	n.apply(5)
	n.now = n.now.Add(probeInterval)
	n.apply()
	if n.barriers != 1 {
		t.Errorf("the probe took %d barriers, want no second one before its interval and a batch", n.barriers)
	}
	n.isIdle = true
	if n.IsWaiting() {
		t.Error("commands count as waiting in an idle pipeline")
	}
	n.apply(6)
	n.isIdle = false
	if n.IsWaiting() {
		t.Error("the result of an earlier probe outlasts a probe of an idle pipeline")
	}
}
