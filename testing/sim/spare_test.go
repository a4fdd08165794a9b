package sim

import (
	"context"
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
		leader := w.leader()
		b, g := leader.components()
		voters := func() (names []string) {
			for _, m := range g.Members() {
				if m.Voter {
					names = append(names, m.Name)
				}
			}
			return names
		}
		w.clients.Go(func() {
			if err := b.SetVoters(context.Background(), 3); err != nil {
				w.fail("voters", "%v", err)
			}
		})
		if !w.advanceUntil(readyTimeout, func() bool { return len(voters()) == 3 }) {
			w.fail("voters", "the voters are %v, want three", voters())
			return
		}
		term, ranked := w.leadership.Term, w.rankedMachines(func(string) bool { return true })
		silent, spare := ranked[1], ranked[3]
		isolation := w.beginFault(history.Fault{Kind: "isolation"}, silent.name, isolate(w, silent))
		w.advance(50 * time.Second)
		if !slices.Contains(voters(), silent.name) {
			w.fail("voters", "%s lost its vote in less than a minute", silent.name)
		}
		w.advance(15 * time.Second)
		w.heal(isolation)
		w.awaitService()
		w.advance(10 * time.Second)
		want := []string{leader.name, ranked[2].name, spare.name}
		slices.Sort(want)
		if !slices.Equal(voters(), want) {
			w.fail("voters", "the voters are %v, want %v", voters(), want)
		}
		if w.leadership.Term != term {
			w.fail("voters", "the term rose from %d to %d", term, w.leadership.Term)
		}
	}
	mustBeValid(t, o)
}
