package sim

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func twoSites(seed uint64, switches ...Switch) Options {
	o := Default()
	o.Seed, o.Standbys, o.Switches = seed, 3, switches
	return o
}

// mustBeValid runs a simulation, and fails the test for every violation and anomaly.
func mustBeValid(t *testing.T, o Options) *Report {
	t.Helper()
	r := Run(t, o)
	t.Logf("%v simulated in %v; faults: %v; pauses: %v", r.Simulated, r.Took, r.Faults, r.Pauses)
	problems := checkHistory(t, r)
	if r.Violation != nil {
		problems = append([]string{r.Violation.Error()}, problems...)
	}
	if len(problems) > 0 {
		dir, err := r.Save()
		t.Fatalf("seed %d: %s\nhistory, trace and log: %s (%v)", o.Seed, strings.Join(problems, "\n"), dir, err)
	}
	return r
}

func TestSwitchAndBack(t *testing.T) {
	t.Parallel()
	o := twoSites(1, Switch{}, Switch{})
	o.Gap = 2 * time.Second
	r := mustBeValid(t, o)
	if len(r.Pauses) != 2 {
		t.Fatalf("%d switches were made, want 2", len(r.Pauses))
	}
	if pause := slices.Max(r.Pauses); pause > 3*time.Second {
		t.Errorf("publishers were paused for %v of simulated time, want at most 3s", pause)
	}
}

// TestShortCallFinishesItsHandshake uses a timeout that allows one round trip, but not the
// handshake of a new connection, as calls to a distant site can have. The call is between two
// standbys, because nodes in different sites poll each other and would compete for the connection.
func TestShortCallFinishesItsHandshake(t *testing.T) {
	t.Parallel()
	o := twoSites(1)
	o.scenario = func(w *World) {
		w.awaitSettled()
		_, from := w.machines[o.Nodes+1].components()
		_, to := w.machines[o.Nodes+2].components()
		isAnswered := func() bool {
			var answered atomic.Bool
			w.clients.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 3*w.network.latency)
				defer cancel()
				_, err := from.Call(ctx, to.Self(), []byte("level"))
				answered.Store(err == nil)
			})
			w.advance(time.Second)
			return answered.Load()
		}
		if isAnswered() {
			w.fail("calls", "the first call did not need a new connection")
		}
		if !isAnswered() {
			w.fail("calls", "the second call failed too")
		}
	}
	if r := Run(t, o); r.Violation != nil {
		t.Error(r.Violation)
	}
}

// allSwitchFaultsVariable is the environment variable that makes TestFaultsDuringSwitch try every
// fault at every step, both briefly and beyond the timeout of the switch.
const allSwitchFaultsVariable = "TRIAGEMQ_SIM_SWITCHES"

// TestFaultsDuringSwitch kills a node, cuts the link or aborts at each step of a switch.
func TestFaultsDuringSwitch(t *testing.T) {
	t.Parallel()
	for i, switches := range switchRuns(os.Getenv(allSwitchFaultsVariable) != "") {
		t.Run(fmt.Sprint("seed", i+1), func(t *testing.T) {
			t.Parallel()
			r := mustBeValid(t, twoSites(uint64(i+1), switches...))
			if len(r.Pauses) != len(switches) {
				t.Errorf("%d switches were made, want %d", len(r.Pauses), len(switches))
			}
		})
	}
}

// switchRuns returns the switches of each run. Unless all is set, each step gets only one fault.
func switchRuns(all bool) (runs [][]Switch) {
	var sample []Switch
	for i, step := range SwitchSteps() {
		var switches []Switch
		for _, target := range SwitchTargets {
			switches = append(switches, Switch{step, target, 2 * time.Second})
			switches = append(switches, Switch{step, target, switchTimeout + 5*time.Second})
		}
		runs = append(runs, switches)
		sample = append(sample, switches[(5*i+7)%len(switches)])
	}
	if all {
		return runs
	}
	return slices.Collect(slices.Chunk(sample, len(sample)/2))
}
