package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestLowerCapAfterFailures lowers the cap on voters before the leader has noticed a failure. The
// leader must stay, and the dead voters must be the ones that lose their votes.
func TestLowerCapAfterFailures(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Nodes = 1, 5
	o.scenario = func(w *World) {
		for _, failures := range []int{2, 1} {
			if !w.setVoters(5) {
				return
			}
			w.advance(400 * time.Millisecond) // The autopilot's next check then precedes the timeout.
			term := w.leadership.Term
			dead := w.leaderFirst()[5-failures:]
			w.kill(dead...)
			if !w.setVoters(3) {
				return
			}
			w.advance(3 * time.Second)
			for _, m := range dead {
				if slices.Contains(w.voterNames(), m.name) {
					w.fail("voters", "%s is dead, but is one of the voters %v", m.name, w.voterNames())
				}
			}
			w.expectLeaderOf(term)
			w.healAll()
			w.awaitService()
		}
	}
	mustPassScenario(t, o)
}

// TestLeaveAfterFailure lets one of three nodes ask to leave before the leader has noticed that
// another one has failed.
func TestLeaveAfterFailure(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed = 1
	o.scenario = func(w *World) {
		for _, mayOnly := range []bool{true, false} {
			w.awaitService()
			w.advance(3 * time.Second)
			term, ranked := w.leadership.Term, w.leaderFirst()
			_, leaver := ranked[1].components()
			request := leaver.Leave
			if mayOnly {
				request = leaver.MayLeave
			}
			w.kill(ranked[2])
			w.clients.Go(func() {
				if err := request(context.Background()); !errors.Is(err, replicated.ErrWouldLoseQuorum) {
					w.fail("voters", "the request to leave returned %v, want ErrWouldLoseQuorum", err)
				}
			})
			w.advance(5 * time.Second)
			w.expectLeaderOf(term)
			w.healAll()
		}
	}
	mustPassScenario(t, o)
}

// TestTwoSilentVoters isolates two of five voters at once, until two spares have their votes.
func TestTwoSilentVoters(t *testing.T) {
	t.Parallel()
	o := Default()
	o.Seed, o.Nodes, o.Gap = 1, 7, 20*time.Second
	o.scenario = func(w *World) {
		if !w.setVoters(5) {
			return
		}
		term, ranked := w.leadership.Term, w.leaderFirst()
		for _, m := range ranked[3:5] {
			w.beginFault(history.Fault{Kind: "isolation"}, m.name, isolate(w, m))
		}
		w.advance(65 * time.Second)
		w.healAll()
		w.awaitService()
		w.advance(5 * time.Second)
		w.expectVoters(slices.Concat(ranked[:3], ranked[5:])...)
		w.expectLeaderOf(term)
	}
	mustPassScenario(t, o)
}

// mustPassScenario is like mustBeValid for a scenario that is too short for every checker to reach
// a verdict.
func mustPassScenario(t *testing.T, o Options) {
	t.Helper()
	r := Run(t, o)
	if r.Violation != nil {
		dir, err := r.Save()
		t.Fatalf("%v\nhistory, trace and log: %s (%v)", r.Violation, dir, err)
	}
	for _, text := range checkHistory(t, r) {
		if !strings.Contains(text, ": unknown: ") {
			t.Error(text)
		}
	}
}

// setVoters sets the cap on voters, and reports whether the cluster has reached it in time.
func (w *World) setVoters(count int) bool {
	b, _ := w.leader().components()
	w.clients.Go(func() {
		if err := b.SetVoters(context.Background(), count); err != nil {
			w.fail("voters", "%v", err)
		}
	})
	if !w.advanceUntil(readyTimeout, func() bool { return len(w.voterNames()) == count }) {
		w.fail("voters", "the voters are %v, want %d", w.voterNames(), count)
		return false
	}
	return w.advance(time.Second)
}

// voterNames returns the sorted names of the leader's voters, or nil if there is no leader.
func (w *World) voterNames() (names []string) {
	leader := w.leader()
	if leader == nil {
		return nil
	}
	_, g := leader.components()
	for _, m := range g.Members() {
		if m.Voter {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// leaderFirst returns the leader, then the other voters, and then the rest.
func (w *World) leaderFirst() []*machine {
	return w.rankedMachines(func(string) bool { return true })
}

// kill crashes the processes of machines until the faults are healed.
func (w *World) kill(machines ...*machine) {
	for _, m := range machines {
		w.beginFault(history.Fault{Kind: "kill"}, m.name, crashIfRunning(m, true))
	}
}

func (w *World) expectVoters(machines ...*machine) {
	var want []string
	for _, m := range machines {
		want = append(want, m.name)
	}
	slices.Sort(want)
	if got := w.voterNames(); !slices.Equal(got, want) {
		w.fail("voters", "the voters are %v, want %v", got, want)
	}
}

// expectLeaderOf fails the run unless the leader of term still leads.
func (w *World) expectLeaderOf(term uint64) {
	if w.leader() == nil || w.leadership.Term != term {
		w.fail("voters", "the leader of term %d no longer leads", term)
	}
}
