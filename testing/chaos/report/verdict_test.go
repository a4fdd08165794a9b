package report

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

func TestHeadline(t *testing.T) {
	invalid := func(workload string, messages map[string]int) checker.Result {
		return checker.Result{Workload: workload, Verdict: checker.Invalid, Messages: messages}
	}
	for _, c := range []struct {
		results []checker.Result
		want    string
	}{
		{[]checker.Result{invalid("a", map[string]int{checker.Lost: 1})}, "1 message was lost"},
		{[]checker.Result{invalid("a", map[string]int{checker.Lost: 3412}), invalid("b", map[string]int{checker.Lost: 1})}, "3,413 messages were lost"},
		// Two checkers report the same messages.
		{[]checker.Result{invalid("a", map[string]int{checker.Lost: 3}), invalid("a", map[string]int{checker.Lost: 2})}, "3 messages were lost"},
		{[]checker.Result{invalid("a", map[string]int{checker.Early: 2}), invalid("b", map[string]int{checker.Duplicate: 2})}, "2 messages were enqueued twice, and there are other anomalies"},
		{[]checker.Result{invalid("a", map[string]int{"unheard of": 1})}, "A guarantee was violated"},
		{[]checker.Result{invalid("a", nil)}, "A guarantee was violated"},
	} {
		r := newRun(history.Header{}, checker.Judgement{})
		if got := r.headline(checker.Judgement{Verdict: checker.Invalid, Results: c.results}); got != c.want {
			t.Errorf("headline() = %q, want %q", got, c.want)
		}
	}
}

// TestDisasterHeadline checks that a valid run with a promotion does not deny every loss.
func TestDisasterHeadline(t *testing.T) {
	j := checker.Judgement{Verdict: checker.Valid, Results: []checker.Result{{}}}
	r := newRun(history.Header{Workloads: []history.Workload{{Kind: history.KindDisaster}}}, j)
	const want = "The promotion lost at most the end of the old log, and the old site was fenced"
	if got := r.headline(j); got != want {
		t.Errorf("headline() = %q, want %q", got, want)
	}
}

func TestVerdict(t *testing.T) {
	some := []checker.Result{{}}
	for _, c := range []struct {
		j      checker.Judgement
		broken error
		want   checker.Verdict
	}{
		{checker.Judgement{Verdict: checker.Valid, Results: some}, nil, checker.Valid},
		{checker.Judgement{Verdict: checker.Valid, Results: some}, errors.New("cut off"), checker.Unknown},
		{checker.Judgement{Verdict: checker.Invalid, Results: some}, errors.New("cut off"), checker.Invalid},
		{checker.Judgement{Verdict: checker.Valid}, nil, checker.Unknown},
		{checker.Judgement{Verdict: checker.Unknown, Results: some}, nil, checker.Unknown},
	} {
		r := run{readErr: c.broken}
		if got := r.verdict(c.j); got != c.want {
			t.Errorf("verdict(%+v) with read error %v = %q, want %q", c.j, c.broken, got, c.want)
		}
	}
}

// TestEveryKindHasPhrase fails if package checker has a kind of anomaly without a headline phrase.
func TestEveryKindHasPhrase(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "../checker/anomaly.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	kinds := 0
	ast.Inspect(f, func(n ast.Node) bool {
		if kind, ok := n.(*ast.BasicLit); ok && kind.Kind == token.STRING {
			kinds++
			if !slices.ContainsFunc(anomalyPhrases, func(w anomalyPhrase) bool { return strconv.Quote(w.kind) == kind.Value }) {
				t.Errorf("anomaly kind %s has no entry in anomalyPhrases", kind.Value)
			}
		}
		return true
	})
	if kinds != len(anomalyPhrases) {
		t.Errorf("there are %d kinds, but %d phrases", kinds, len(anomalyPhrases))
	}
}

// TestConfidenceNote checks the figure that the release gate quotes: 1,000 faults without a failure
// bound the failure rate at 0.3%.
func TestConfidenceNote(t *testing.T) {
	for faults, want := range map[int]string{
		1:    "",
		59:   "",
		60:   "If one in 20 faults caused a failure, a run of this size would detect it with 95% probability.",
		1000: "If one in 334 faults caused a failure, a run of this size would detect it with 95% probability.",
	} {
		if got := confidenceNote(faults); got != want {
			t.Errorf("confidenceNote(%d) = %q, want %q", faults, got, want)
		}
	}
}

func TestConfidenceNoteOnlyForValidRuns(t *testing.T) {
	h := newTestHistory()
	h.publish(0, time.Millisecond, 1)
	h.consume(time.Second, 1)
	for n := range 60 {
		h.inject(time.Duration(n+1)*time.Second, 0, n+1, "kill", "n1")
	}
	s := write(t, h.open, validJudgement)
	s.contains(t, "injected 60 faults of 1 type", "If one in 20 faults")
	s = write(t, h.open, checker.Judgement{Verdict: checker.Invalid, Results: []checker.Result{{Verdict: checker.Invalid}}})
	if strings.Contains(s.text, "If one in") {
		t.Error("the report of a failed run has a confidence note")
	}
}
