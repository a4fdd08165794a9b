package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

const mainModule = "github.com/triagemq/triagemq"

// These actions of go test -json end a test or a package.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// event is one line of go test -json (see go doc test2json).
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// outcome says how a test ended, or a package if Test is empty.
type outcome struct {
	Dir, Test string
	Action    string
	Elapsed   time.Duration
	Reason    string `json:",omitempty"` // why the test was skipped

	children
}

// children summarizes the outcomes of the tests within a test or a package.
type children struct{ hasPassedChild, hasFailedChild bool }

func (o outcome) String() string { return strings.TrimSpace(o.Dir + " " + o.Test) }

// depth returns 0 for a package, 1 for a top-level test, 2 for its subtests, and so on.
func (o outcome) depth() int {
	if o.Test == "" {
		return 0
	}
	return strings.Count(o.Test, "/") + 1
}

// eventWriter receives the output of go test -json. It prints what a plain go test would print, and
// reports each outcome. It keeps the output of a test only until that test ends.
type eventWriter struct {
	out     io.Writer
	verbose bool
	report  func(outcome)

	partialLine []byte
	running     map[string]map[string]*runningTest // by package and test; "" is the package itself
}

type runningTest struct {
	output   []string
	isPaused bool // in t.Parallel
	children
}

func newEventWriter(out io.Writer, verbose bool, report func(outcome)) *eventWriter {
	return &eventWriter{out: out, verbose: verbose, report: report, running: map[string]map[string]*runningTest{}}
}

// Write implements io.Writer.
func (w *eventWriter) Write(p []byte) (int, error) {
	w.partialLine = append(w.partialLine, p...)
	for {
		line, rest, isComplete := bytes.Cut(w.partialLine, []byte("\n"))
		if !isComplete {
			return len(p), nil
		}
		w.partialLine = rest
		var e event
		if err := json.Unmarshal(line, &e); err != nil {
			fmt.Fprintf(w.out, "%s\n", line) // a message of the go command itself
			continue
		}
		w.handle(e)
	}
}

func (w *eventWriter) handle(e event) {
	tests := w.running[e.Package]
	if tests == nil {
		tests = map[string]*runningTest{"": {}}
		w.running[e.Package] = tests
	}
	test := tests[e.Test]
	if test == nil {
		test = tests[""] // the test has ended, as it has when its panic is printed
	}
	switch e.Action {
	case "build-output":
		fmt.Fprint(w.out, e.Output)
	case "run":
		tests[e.Test] = &runningTest{}
	case "pause", "cont":
		test.isPaused = e.Action == "pause"
	case "output":
		if w.verbose {
			fmt.Fprint(w.out, e.Output)
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			test.output = append(test.output, e.Output)
		}
	case passed, failed, skipped:
		if e.Test == "" && e.Action == failed {
			w.failUnfinished(e.Package)
		}
		w.finish(e, test)
	}
}

// failUnfinished ends the tests that were running when their process timed out or crashed. Subtests
// end before their parents.
func (w *eventWriter) failUnfinished(pkg string) {
	tests := w.running[pkg]
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(tests))) {
		test := tests[name]
		if name != "" && (!test.isPaused || len(test.output) > 0) {
			w.finish(event{Action: failed, Package: pkg, Test: name}, test)
		}
	}
}

func (w *eventWriter) finish(e event, test *runningTest) {
	o := outcome{
		Dir: path.Join(".", strings.TrimPrefix(e.Package, mainModule)), Test: e.Test, Action: e.Action,
		Elapsed: time.Duration(e.Elapsed * float64(time.Second)), children: test.children,
	}
	tests := w.running[e.Package]
	delete(tests, e.Test)
	for name, parent := range tests {
		if name == "" || strings.HasPrefix(e.Test, name+"/") {
			parent.hasPassedChild = parent.hasPassedChild || e.Action == passed
			parent.hasFailedChild = parent.hasFailedChild || e.Action == failed
		}
	}
	lines := len(test.output)
	var shown []string
	switch {
	case e.Action == failed:
		shown = test.output
	case e.Test == "":
		shown = test.output[max(lines-1, 0):] // the line that begins with "ok"
	case e.Action == skipped && lines >= 2:
		o.Reason = strings.TrimSpace(test.output[lines-2]) // the line before "--- SKIP"
	}
	if !w.verbose {
		fmt.Fprint(w.out, strings.Join(shown, ""))
	}
	w.report(o)
}
