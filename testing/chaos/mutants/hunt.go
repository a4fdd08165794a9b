package mutants

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Run is a function that runs a trial on nodes of the given binary and checks its history.
type Run func(ctx context.Context, binary string, t Trial) (Ran, error)

// Ran is the result of running a trial.
type Ran struct {
	Judgement checker.Judgement
	History   string // path of the history file
}

// Catch describes how a mutant was caught.
type Catch struct {
	Mutant string
	By     []checker.Result // invalid results, those of the expected checkers first
	// After is the time from the start of the history to the event that reveals the first anomaly.
	// It is 0 if no anomaly refers to an event.
	After time.Duration
}

func (c Catch) String() string {
	first := c.By[0]
	text := fmt.Sprintf("%s: caught by %s", c.Mutant, first.Checker)
	if c.After > 0 {
		text += fmt.Sprintf(" after %v", c.After.Round(100*time.Millisecond))
	}
	text += ": " + first.Summary
	if len(first.Anomalies) > 0 {
		text += ", for example " + first.Anomalies[0].String()
	}
	return text
}

var (
	// ErrEscaped means that none of the expected checkers caught a mutant. The cause is a gap in a
	// checker, a workload or a fault, or bad luck.
	ErrEscaped = errors.New("mutants: not caught")
	// ErrFalseAlarm means that the control build, which has no bug, did not pass.
	ErrFalseAlarm = errors.New("mutants: the control run without the bug did not pass")
)

// Hunt builds a mutant below dir and runs its trial or its test. It returns an error that wraps
// ErrEscaped if the mutant is not caught.
func Hunt(ctx context.Context, m Mutant, dir string, run Run) (Catch, error) {
	if m.Trial.Test != (Test{}) {
		return m.runTest(ctx, dir)
	}
	ran, err := runTrial(ctx, m, dir, run)
	if err != nil {
		return Catch{}, err
	}
	return m.caughtIn(ran)
}

// caughtIn checks that one of the expected checkers found an anomaly.
func (m Mutant) caughtIn(ran Ran) (Catch, error) {
	failed := slices.DeleteFunc(slices.Clone(ran.Judgement.Results), func(r checker.Result) bool { return r.Verdict != checker.Invalid })
	expected := func(r checker.Result) bool {
		hasKind := m.Trial.Anomaly == "" || r.Messages[m.Trial.Anomaly] > 0
		return hasKind && slices.Contains(m.Trial.Checkers, r.Checker)
	}
	if !slices.ContainsFunc(failed, expected) {
		wanted := strings.TrimSpace("anomaly " + m.Trial.Anomaly)
		return Catch{}, fmt.Errorf("%w: %s: no %s was found by %s; %s", ErrEscaped, m.Name, wanted, strings.Join(m.Trial.Checkers, ", "), summary(ran.Judgement))
	}
	slices.SortStableFunc(failed, func(a, b checker.Result) int { return rank(expected(a)) - rank(expected(b)) })
	after, err := firstAnomalyTime(ran.History, failed)
	return Catch{Mutant: m.Name, By: failed, After: after}, err
}

func rank(expected bool) int {
	if expected {
		return 0
	}
	return 1
}

// Clear builds the control of a mutant below dir and runs the same trial. It returns an error that
// wraps ErrFalseAlarm if the verdict is not valid.
func Clear(ctx context.Context, m Mutant, dir string, run Run) error {
	if m.Trial.Test != (Test{}) {
		return nil // make test already runs the test without the bug.
	}
	ran, err := runTrial(ctx, m.Control(), dir, run)
	if err == nil && ran.Judgement.Verdict != checker.Valid {
		err = fmt.Errorf("%w: %s: %s", ErrFalseAlarm, m.Control().Name, summary(ran.Judgement))
	}
	return err
}

func runTrial(ctx context.Context, m Mutant, dir string, run Run) (Ran, error) {
	binary, err := m.Build(ctx, dir)
	if err != nil {
		return Ran{}, err
	}
	ran, err := run(ctx, binary, m.Trial)
	if err != nil {
		return Ran{}, fmt.Errorf("mutants: running %s: %w", m.Name, err)
	}
	return ran, nil
}

// summary joins the summaries of all checkers, worst verdict first.
func summary(j checker.Judgement) string {
	var parts []string
	for _, verdict := range []checker.Verdict{checker.Invalid, checker.Unknown, checker.Valid} {
		for _, r := range j.Results {
			if r.Verdict == verdict {
				parts = append(parts, fmt.Sprintf("%s %s: %s: %s", r.Checker, r.Workload, verdict, r.Summary))
			}
		}
	}
	return strings.Join(parts, "; ")
}

// firstAnomalyTime returns the time of the earliest event that an anomaly refers to.
func firstAnomalyTime(file string, failed []checker.Result) (time.Duration, error) {
	var first uint64
	for _, r := range failed {
		for _, a := range r.Anomalies {
			if a.Index != 0 && (first == 0 || a.Index < first) {
				first = a.Index
			}
		}
	}
	if first == 0 || file == "" {
		return 0, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	r, err := history.NewReader(f)
	if err != nil {
		return 0, err
	}
	for e := range r.Events() {
		if e.Index == first {
			return time.Duration(e.Time), nil
		}
	}
	return 0, errors.Join(fmt.Errorf("mutants: an anomaly refers to event %d, which is not in the history", first), r.Err())
}

// runTest runs the product test that must fail with the bug.
func (m Mutant) runTest(ctx context.Context, dir string) (Catch, error) {
	root, err := repositoryRoot()
	if err != nil {
		return Catch{}, err
	}
	if dir, err = filepath.Abs(filepath.Join(dir, m.Name)); err != nil {
		return Catch{}, err
	}
	texts, err := m.sources(root)
	if err != nil {
		return Catch{}, err
	}
	overlay, err := writeOverlay(root, dir, texts)
	if err != nil {
		return Catch{}, err
	}
	began := time.Now()
	// The default of ten minutes would end a simulation long before the timeout of its suite.
	const timeout = "-timeout=30m"
	test := exec.CommandContext(ctx, "go", "test", "-vet=off", "-overlay", overlay, "-count=1", timeout,
		"-run", m.Trial.Test.pattern(), m.Trial.Test.Package)
	test.Dir = root
	out, err := test.CombinedOutput()
	if err == nil {
		return Catch{}, fmt.Errorf("%w: %s: %s of %s passes", ErrEscaped, m.Name, m.Trial.Test.Name, m.Trial.Test.Package)
	}
	_, output, failed := strings.Cut(string(out), "--- FAIL: "+m.Trial.Test.Name+" ")
	if !failed { // The test did not compile or did not run.
		return Catch{}, fmt.Errorf("mutants: testing %s: %w\n%s", m.Name, err, out)
	}
	result := checker.Result{Checker: m.Trial.Test.Name, Verdict: checker.Invalid, Summary: failureLine(output)}
	return Catch{Mutant: m.Name, By: []checker.Result{result}, After: time.Since(began)}, nil
}

// failureLine returns the first line of a failed test's output that is not a test name.
func failureLine(output string) string {
	lines := strings.Split(output, "\n")[1:]
	i := slices.IndexFunc(lines, func(line string) bool { return !strings.HasPrefix(strings.TrimSpace(line), "--- ") })
	if i < 0 {
		return "the test failed"
	}
	return strings.TrimSpace(lines[i])
}

// pattern returns a -run pattern that matches only this test.
func (t Test) pattern() string {
	return "^" + strings.ReplaceAll(t.Name, "/", "$/^") + "$"
}
