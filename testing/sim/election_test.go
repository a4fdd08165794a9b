package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestElectionAfterMissedPromotion kills the leader while one of the two other voters does not know
// that the last one has a vote.
func TestElectionAfterMissedPromotion(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Nodes = 1, 5
	o.scenario = func(w *World) {
		if !w.setVoters(3) {
			return
		}
		ranked := w.leaderFirst()
		leader, uninformed, informed := ranked[0], ranked[1], ranked[2]
		isolation := w.beginFault(history.Fault{Kind: "isolation"}, uninformed.name, isolate(w, uninformed))
		if !w.setVoters(5) {
			return
		}
		// Of the five voters, only the uninformed one and the two former spares remain.
		w.kill(leader, informed)
		w.heal(isolation)
		w.expectElection()
	}
	mustPassScenario(t, o)
}

// TestElectionAfterUncommittedDemotion kills the leader of four voters when only the voter that it
// demotes can have stored that change.
func TestElectionAfterUncommittedDemotion(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Nodes = 1, 4
	o.scenario = func(w *World) {
		w.awaitService()
		ranked := w.leaderFirst()
		leader, demoted, others := ranked[0], ranked[1], ranked[2:]
		for _, m := range others {
			m.disk.setLatency(100 * time.Millisecond)
		}
		b, _ := leader.components()
		w.clients.Go(func() { _ = b.SetVoters(context.Background(), 3) }) // The result is checked below.
		for end := time.Now().Add(readyTimeout); len(w.voterNames()) != 3 && time.Now().Before(end); {
			w.advance(5 * time.Millisecond)
		}
		if slices.Contains(w.voterNames(), demoted.name) {
			w.fail("harness", "%s is still one of the voters %v", demoted.name, w.voterNames())
		}
		w.advance(20 * time.Millisecond)
		w.kill(leader)
		for _, m := range others { // They lose the entry that they are writing.
			m.disk.setLatency(0)
			m.crash(true)
			m.ensureRunning()
		}
		w.expectElection()
	}
	mustPassScenario(t, o)
}

func (d *disk) setLatency(latency time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latency = latency
}

func (w *World) expectElection() {
	const timeout = 15 * time.Second
	if !w.advanceUntil(timeout, func() bool { return w.leader() != nil }) {
		w.fail("election", "a majority of the voters is running, but has no leader after %v", timeout)
	}
}
