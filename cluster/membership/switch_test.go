package membership

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestAdvanceSwitch(t *testing.T) {
	t.Parallel()
	moving := replicated.Switch{To: "w", DrainMillis: 1000, TimeoutMillis: 5000}
	draining, hurried := moving, moving
	draining.Draining, hurried.DrainMillis = true, 0
	for _, test := range []struct {
		name, servers string
		current       replicated.Switch
		progress      switchProgress
		want          string
	}{
		{"equal votes", "E1 E2 W1* W2", moving, switchProgress{}, "moving"},
		{"the leader has not moved", "E1* W1 W2", moving, switchProgress{}, "moving"},
		{"the new site has no quorum of its own", "E1 W1* W2?", moving, switchProgress{}, "moving"},
		{"a majority", "E1 W1* W2", moving, switchProgress{}, "draining"},
		{"a majority after the timeout", "E1 W1* W2", moving, switchProgress{elapsed: time.Hour}, "draining"},
		{"no drain time", "E1 W1* W2", hurried, switchProgress{}, "finished"},
		{"the timeout", "E1* E2 W1", moving, switchProgress{elapsed: 5 * time.Second}, "undone"},
		{"unacked messages", "E1 W1* W2", draining, switchProgress{elapsed: 999 * time.Millisecond}, "draining"},
		{"drained", "E1 W1* W2", draining, switchProgress{drained: true}, "finished"},
		{"a drain is never undone", "E1* W1 W2", draining, switchProgress{elapsed: time.Hour}, "finished"},
	} {
		s := describe(5, test.servers)
		s.layout.Switch = &test.current
		if got := stageOf(s.advanceSwitch(test.progress)); got != test.want {
			t.Errorf("%s: the switch is %s, want %s", test.name, got, test.want)
		}
	}
}

func TestFailedTransferKeepsTheTimeoutOfASwitch(t *testing.T) {
	t.Parallel()
	first := New(Config{})
	first.stage.since = time.Unix(1, 0)
	first.backoffs["w1"] = backoff{until: time.Now().Add(time.Hour)}
	next := New(Config{Previous: first})
	if !next.stage.since.Equal(first.stage.since) {
		t.Error("the timeout began again")
	}
	if !next.inBackoff("w1") {
		t.Error("the transfer would be repeated at once")
	}
}

func stageOf(l replicated.Layout) string {
	switch {
	case l.Switch == nil && l.Active == "w" && l.LastSwitch.Error == "":
		return "finished"
	case l.Switch == nil && l.Active == "e" && l.LastSwitch.Error != "":
		return "undone"
	case l.Switch == nil || l.Active != "e":
		return "inconsistent"
	case l.Switch.Draining:
		return "draining"
	}
	return "moving"
}
