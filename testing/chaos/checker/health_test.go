package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// TestHealth removes one piece of evidence at a time from a complete history. Each case replaces
// the text from with to. The verdict must then be unknown, with doubt in the summary.
func TestHealth(t *testing.T) {
	complete := "phase warm-up\nphase chaos\nstrike 1\nheal 1\n"
	for id := range doneMin {
		complete += fmt.Sprintf("publish %d\n", id+1)
	}
	complete += "2: publish 100 info\nphase drain\nleft a count=0\nleft b count=0\nphase end\n"
	for _, c := range []struct{ from, to, doubt string }{
		{"", "", ""},
		{"phase chaos\n", "", "the run is incomplete"},
		{"phase end\n", "", "the run is incomplete"},
		{"strike 1\nheal 1\n", "", "no fault was injected"},
		{"strike 1\n", "strike 1 info\n", "no fault was injected"},
		{"strike 1\n", "strike 1\nstrike 2 invoke/-\n", "1 operations never completed"},
		{"publish 100 info", "publish 100 invoke/-", "1 operations never completed"},
		{"publish 7\n", "publish 7 fail\n", "work completed only 19 operations, but at least 20 are needed"},
		{"left b count=0\n", "", "the drain of work did not finish"},
		{"left b count=0\n", "left b count=3\n", "the drain of work left 3 messages"},
	} {
		s := parseScript(t, "queue a b", strings.Replace(complete, c.from, c.to, 1), 0)
		s.header.Faults = []string{"kill"}
		r := s.check()["health"]
		if good := c.doubt == ""; good != (r.Verdict == Valid) || !good && r.Verdict != Unknown || !strings.Contains(r.Summary, c.doubt) {
			t.Errorf("with %q instead of %q: health = %s (%s), want unknown with %q in the summary, or valid if that is empty", c.to, c.from, r.Verdict, r.Summary, c.doubt)
		}
	}
}

// TestHealthWithoutFaults checks that no injection is required if no faults were planned.
func TestHealthWithoutFaults(t *testing.T) {
	s := parseScript(t, "queue a", "phase chaos", 0)
	if r := s.check()["health"]; strings.Contains(r.Summary, "no fault was injected") {
		t.Errorf("health summary = %q, want no mention of missing faults", r.Summary)
	}
}

// TestHealthOfAClusterThatStaysBroken starts the drain early because clients did not recover.
func TestHealthOfAClusterThatStaysBroken(t *testing.T) {
	if r := parseScript(t, "queue a", "phase drain fail", 0).check()["health"]; r.Verdict != Invalid || r.Anomalies[0].Kind != Unhealed {
		t.Errorf("health = %s (%s), want invalid with Unhealed as the first anomaly", r.Verdict, r.Summary)
	}
}

// TestHealthAfterACommandFailed starts the drain early because a user's fault command failed. The
// run is inconclusive, but the cluster has no anomaly.
func TestHealthAfterACommandFailed(t *testing.T) {
	if r := parseScript(t, "queue a", "phase drain info", 0).check()["health"]; r.Verdict != Unknown || r.Found > 0 {
		t.Errorf("health = %s (%s) with %d anomalies, want unknown with none", r.Verdict, r.Summary, r.Found)
	}
}

func TestHealthReportsTheChecksOfTheNemesis(t *testing.T) {
	for f, want := range map[string]string{"frozen": Unnoticed, "bystander": Dropped} {
		h := newHealthChecker(&history.Header{})
		h.Observe(&history.Event{F: f, Type: history.OK, Node: "n1"})
		h.Observe(&history.Event{F: f, Type: history.Fail, Node: "n2"})
		if r := h.Finish(); r.Found != 1 || r.Anomalies[0].Kind != want || !strings.Contains(r.Anomalies[0].Text, "n2") {
			t.Errorf("%s: the anomalies are %v, want only %s for n2", f, r.Anomalies, want)
		}
	}
}
