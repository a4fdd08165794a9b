package mutants

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// recordHistory writes a history of three events with increasing times, and returns its path.
func recordHistory(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "history")
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r := history.NewRecorder(f, history.Header{})
	for range 3 {
		r.Record(history.Event{Type: history.OK, F: "phase"})
	}
	if err := r.Flush(); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestCaught checks that a catch lists the expected checker first and has the time of the earliest
// anomaly.
func TestCaught(t *testing.T) {
	m := Mutant{Name: "m", Trial: Trial{Checkers: []string{"total"}}}
	file := recordHistory(t)
	c, err := m.caughtIn(Ran{History: file, Judgement: checker.Judgement{Verdict: checker.Invalid, Results: []checker.Result{
		{Checker: "order", Verdict: checker.Invalid, Anomalies: []checker.Anomaly{{Index: 3}, {Index: 2}}},
		{Checker: "time", Verdict: checker.Valid, Anomalies: []checker.Anomaly{{Index: 1}}},
		{Checker: "total", Verdict: checker.Invalid, Summary: "2 lost", Anomalies: []checker.Anomaly{{Text: "7 is lost"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	if len(c.By) != 2 || c.By[0].Checker != "total" {
		t.Errorf("caught by %+v, want total and then order", c.By)
	}
	if want := timeOf(t, file, 2); c.After != want {
		t.Errorf("After = %v, want %v (the time of the first anomaly)", c.After, want)
	}
	if text := c.String(); !strings.Contains(text, "2 lost") || !strings.Contains(text, "7 is lost") {
		t.Errorf("String() = %q, want it to contain the summary and the anomaly", text)
	}
}

// timeOf returns the time of the event with the given index in a history file.
func timeOf(t *testing.T, file string, index uint64) time.Duration {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := history.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for e := range r.Events() {
		if e.Index == index {
			return time.Duration(e.Time)
		}
	}
	t.Fatalf("the history has no event %d", index)
	return 0
}

// TestEscaped checks that an anomaly from an unexpected checker does not count as a catch, because
// it does not show that the expected checker works.
func TestEscaped(t *testing.T) {
	m := Mutant{Name: "m", Trial: Trial{Checkers: []string{"total"}}}
	for _, results := range [][]checker.Result{
		nil,
		{{Checker: "total", Verdict: checker.Valid}},
		{{Checker: "total", Verdict: checker.Unknown}},
		{{Checker: "total", Verdict: checker.Valid}, {Checker: "order", Verdict: checker.Invalid}},
	} {
		if c, err := m.caughtIn(Ran{Judgement: checker.Judgement{Results: results}}); !errors.Is(err, ErrEscaped) {
			t.Errorf("caughtIn(%+v) = %v, %v; want ErrEscaped", results, c, err)
		}
	}
}

func TestPatternOfATest(t *testing.T) {
	if got, want := (Test{Name: "TestScript/tx"}).pattern(), "^TestScript$/^tx$"; got != want {
		t.Errorf("pattern() = %s, want %s", got, want)
	}
}

// TestCaughtByAnomaly checks that a trial that names an anomaly accepts no other.
func TestCaughtByAnomaly(t *testing.T) {
	result := checker.Result{Checker: "total", Verdict: checker.Invalid, Messages: map[string]int{checker.Lost: 1}}
	ran := Ran{Judgement: checker.Judgement{Results: []checker.Result{result}}}
	for anomaly, want := range map[string]error{checker.Lost: nil, checker.Torn: ErrEscaped} {
		m := Mutant{Trial: Trial{Checkers: []string{"total"}, Anomaly: anomaly}}
		if _, err := m.caughtIn(ran); !errors.Is(err, want) {
			t.Errorf("caughtIn() for the anomaly %s returned %v, want %v", anomaly, err, want)
		}
	}
}
