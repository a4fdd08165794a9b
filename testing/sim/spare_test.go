package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestSpareReplacesASilentVoter isolates a voter until a spare has its vote. The voter misses its
// own demotion, so it still campaigns when it returns. It must not depose the leader.
func TestSpareReplacesASilentVoter(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Nodes = 1, 4
	o.scenario = func(w *World) {
		if !w.setVoters(3) {
			return
		}
		term, ranked := w.leadership.Term, w.leaderFirst()
		silent, spare := ranked[1], ranked[3]
		isolation := w.beginFault(history.Fault{Kind: "isolation"}, silent.name, isolate(w, silent))
		w.advance(50 * time.Second)
		if !slices.Contains(w.voterNames(), silent.name) {
			w.fail("voters", "%s lost its vote in less than a minute", silent.name)
		}
		w.advance(15 * time.Second)
		w.heal(isolation)
		w.awaitService()
		w.advance(10 * time.Second)
		w.expectVoters(ranked[0], ranked[2], spare)
		w.expectLeaderOf(term)
	}
	mustBeValid(t, o)
}
