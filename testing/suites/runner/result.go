package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

const slowestTestsShown = 15

// result describes one run of a suite.
type result struct {
	Suite            string
	Elapsed, CPUTime time.Duration
	Tests            []outcome
	Skipped          []string // tests and subtests, with their reasons
	Failures         []failure
}

// failure is a failed test, package or command.
type failure struct {
	What   string
	Repeat string // the command that repeats it
}

func (r result) passed() bool { return len(r.Failures) == 0 }

func (r result) headline() string {
	word := "FAILED"
	if r.passed() {
		word = "passed"
	}
	return fmt.Sprintf("%-16s %s in %s, CPU time %s", r.Suite, word, minutes(r.Elapsed), minutes(r.CPUTime))
}

func minutes(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	return fmt.Sprintf("%2d:%02d", seconds/60, seconds%60)
}

// summarize prints the report at the end of a run, and returns its verdict. The failures come last,
// where a reader looks first.
func summarize(out io.Writer, results []result) error {
	var skips, times, failures []string
	passes := 0
	for _, r := range results {
		times = append(times, r.headline())
		for _, line := range r.Skipped {
			skips = append(skips, r.Suite+": "+line)
		}
		for _, f := range r.Failures {
			failures = append(failures, fmt.Sprintf("%s: %s\n    %s", r.Suite, f.What, f.Repeat))
		}
		for _, test := range r.Tests {
			if test.Action == passed {
				passes++
			}
		}
	}
	printSection(out, "skipped tests", skips)
	printSection(out, "slowest tests", slowestTests(results))
	printSection(out, "suites", times)
	printSection(out, "failures, each with the command that repeats it", failures)
	if passes+len(failures)+len(skips) > 0 {
		fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", passes, len(failures), len(skips))
	}
	return verdict(results)
}

func printSection(out io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(out, "\n== %s\n%s\n", title, strings.Join(lines, "\n"))
	}
}

func slowestTests(results []result) []string {
	type row struct {
		suite string
		test  outcome
	}
	var rows []row
	for _, r := range results {
		for _, test := range r.Tests {
			rows = append(rows, row{r.Suite, test})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.test.Elapsed, a.test.Elapsed) })
	var lines []string
	for _, r := range rows[:min(len(rows), slowestTestsShown)] {
		lines = append(lines, fmt.Sprintf("%s  %s: %s", minutes(r.test.Elapsed), r.suite, r.test))
	}
	return lines
}

// verdict returns an error if a suite has failed.
func verdict(results []result) error {
	var names []string
	for _, r := range results {
		if !r.passed() {
			names = append(names, r.Suite)
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("failed suites: %s", strings.Join(names, ", "))
	}
	return nil
}

// appendToJournal adds results to a file, so that several calls of make can share one summary.
func appendToJournal(name string, results []result) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(results), file.Close())
}

func readJournal(name string) ([]result, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	var all []result
	for line := range bytes.Lines(text) {
		var results []result
		if err := json.Unmarshal(line, &results); err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
		all = append(all, results...)
	}
	return all, nil
}
