package main

import (
	"errors"
	"fmt"
	"go/build"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/testing/suites"
)

// testsToStress returns the tests that match pattern. If pattern is empty, it returns those that
// have changed since the commit base.
func (r *runner) testsToStress(base, pattern string) ([]suites.Test, error) {
	all, err := r.tests()
	if err != nil {
		return nil, err
	}
	if pattern == "" {
		return r.changedTests(all, base)
	}
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, err
	}
	tests := slices.DeleteFunc(slices.Clone(all), func(t suites.Test) bool { return !names.MatchString(t.Name) })
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test matches %q", pattern)
	}
	return tests, nil
}

// stress runs each test count times beside busy loops, with the settings of its first suite.
func (r *runner) stress(all []suites.Suite, tests []suites.Test, count int) error {
	if count < 1 {
		return errors.New("the count must be at least 1")
	}
	if len(tests) == 0 {
		fmt.Fprintln(r.out, "No test has changed. Set BASE to an earlier commit, or TESTS to a regular expression.")
		return nil
	}
	plan, unselected := planStress(all, tests, count)
	if len(unselected) > 0 {
		return fmt.Errorf("no suite runs %s of %s on this platform", unselected[0].Name, unselected[0].Dir)
	}
	fmt.Fprintf(r.out, "Running these tests %d times beside %d busy loops:\n", count, runtime.NumCPU())
	for _, t := range tests {
		fmt.Fprintf(r.out, "  %s %s\n", t.Dir, t.Name)
	}
	stop := startBusyLoops(runtime.NumCPU())
	defer stop()
	var results []result
	for _, s := range plan {
		results = append(results, r.run(s, options{flags: []string{fmt.Sprintf("-count=%d", count)}}))
	}
	return summarize(r.out, results)
}

// planStress reduces the suites to the given tests. It also returns the tests that no suite has.
func planStress(all []suites.Suite, tests []suites.Test, count int) (plan []suites.Suite, rest []suites.Test) {
	rest = slices.Clone(tests)
	for _, s := range all {
		calls := s.Tests
		s.Tests, s.Commands = nil, nil
		for _, call := range calls {
			var byDir map[string][]string
			byDir, rest = takeSelected(call, rest)
			call.Timeout *= time.Duration(count)
			for _, dir := range slices.Sorted(maps.Keys(byDir)) {
				call.Packages, call.Run = dir, "^("+strings.Join(byDir[dir], "|")+")$"
				s.Tests = append(s.Tests, call)
			}
		}
		if len(s.Tests) > 0 {
			plan = append(plan, s)
		}
	}
	return plan, rest
}

// takeSelected returns the names of the tests that the call selects, and the other tests.
func takeSelected(call suites.GoTest, tests []suites.Test) (byDir map[string][]string, rest []suites.Test) {
	byDir = map[string][]string{}
	for _, t := range tests {
		if call.Selects(build.Default, t) {
			byDir[t.Dir] = append(byDir[t.Dir], t.Name)
		} else {
			rest = append(rest, t)
		}
	}
	return byDir, rest
}

// startBusyLoops keeps n threads busy until stop is called. They belong to this process, so they
// cannot outlive it.
func startBusyLoops(n int) (stop func()) {
	var stopped atomic.Bool
	var loops sync.WaitGroup
	for range n {
		loops.Go(func() {
			for !stopped.Load() {
			}
		})
	}
	return func() {
		stopped.Store(true)
		loops.Wait()
	}
}
