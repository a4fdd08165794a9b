//go:build root && linux

package nemesis

import (
	"bytes"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestRootFrozenFiles freezes each kind of file on the leader and on a follower.
func TestRootFrozenFiles(t *testing.T) {
	a := openArena(t, ArenaConfig{Nodes: 3, Disks: disk.Strict})
	var schedule Schedule
	for _, f := range freezeFaults() {
		// The leader has time to exit, and the follower has to recover without a restart.
		schedule.Rounds = append(schedule.Rounds,
			Round{Strikes: []Strike{{Fault: f, Role: "leader", Hold: 12 * time.Second}}},
			Round{Strikes: []Strike{{Fault: f, Role: "follower1", Hold: time.Second}}},
		)
	}
	var text bytes.Buffer
	recorder := history.NewRecorder(&text, history.Header{})
	if err := schedule.Run(t.Context(), a, recorder); err != nil {
		t.Fatal(err)
	}
	if err := recorder.Flush(); err != nil {
		t.Fatal(err)
	}
	reader, err := history.NewReader(&text)
	if err != nil {
		t.Fatal(err)
	}
	passed := map[string]int{}
	for e := range reader.Events() {
		if e.Type == history.Fail {
			t.Errorf("after %d faults: %s on %s: %s", passed["heal"], e.F, e.Node, e.Error)
		} else if e.Type == history.OK {
			passed[e.F]++
		}
	}
	if rounds := len(schedule.Rounds); passed["frozen"] != rounds || passed["bystander"] != 2*rounds {
		t.Errorf("these events were recorded in %d rounds: %v", rounds, passed)
	}
}
