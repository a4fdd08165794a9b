package main

import (
	"fmt"
	"go/build"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/suites"
)

// goTest makes one call of go test, and adds its outcomes to the result.
func (s *suiteRun) goTest(call suites.GoTest) {
	packages, err := s.packagesOf(call)
	if err != nil {
		s.fail(err.Error(), "", "")
		return
	}
	if len(packages) == 0 {
		if !s.isPartial() {
			s.fail("no test is selected in "+call.Packages, "", "")
		}
		return
	}
	done := s.progress.passedTests(call.Packages)
	hasMatch := len(done) > 0
	depth := strings.Count(s.runPattern(call), "/") + 1
	events := newEventWriter(s.out, s.verbose || call.Resume != 0, func(o outcome) {
		hasMatch = hasMatch || o.depth() >= depth
		s.addOutcome(call, o)
	})
	cmd := s.command(events, "go", s.testArguments(call, packages, done)...)
	cmd.Dir = filepath.Join(s.root, call.Module)
	cmd.Env = append(cmd.Env, s.expand(call.Env)...)
	if call.Race {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}

	earlierFailures := len(s.result.Failures)
	err = s.execute(cmd)
	switch {
	case len(s.result.Failures) > earlierFailures: // the outcomes explain the error
	case err != nil:
		s.fail(fmt.Sprintf("go test: %v", err), s.dir, s.test)
	case !hasMatch:
		s.fail(fmt.Sprintf("no test matches %q in %s", s.runPattern(call), call.Packages), s.dir, s.test)
	}
}

// packagesOf returns the packages in which the call selects a test, relative to its module. The
// others would be linked for nothing.
func (s *suiteRun) packagesOf(call suites.GoTest) ([]string, error) {
	tests, err := s.tests()
	if err != nil {
		return nil, err
	}
	tests = slices.SortedStableFunc(slices.Values(tests), func(a, b suites.Test) int {
		return call.Rank(a.Dir) - call.Rank(b.Dir)
	})
	name, _, _ := strings.Cut(s.test, "/")
	var packages []string
	for _, t := range tests {
		isWanted := (s.dir == "" || t.Dir == path.Clean(s.dir)) && (name == "" || t.Name == name)
		pkg := "./" + path.Join(".", strings.TrimPrefix(t.Dir, call.Module))
		if isWanted && !slices.Contains(packages, pkg) && call.Selects(build.Default, t) {
			packages = append(packages, pkg)
		}
	}
	return packages, nil
}

// testArguments returns the arguments of the go command. The tests in done are left out.
func (s *suiteRun) testArguments(call suites.GoTest, packages, done []string) []string {
	var skip []string
	for _, name := range done {
		skip = append(skip, exactPattern(name))
	}
	if call.Skip != "" {
		skip = append(skip, call.Skip)
	}
	// make lint runs vet once. Here it would run again for each set of build flags.
	// Even empty selections are passed, so that GOFLAGS cannot shorten a suite.
	args := []string{
		"test", "-json", "-vet=off", "-timeout=" + call.Timeout.String(), "-tags=" + call.Tag,
		"-run=" + s.runPattern(call), "-skip=" + strings.Join(skip, "|"), fmt.Sprint("-short=", call.Short),
	}
	if call.Race {
		args = append(args, "-race")
	}
	if !call.Cached || s.isPartial() || s.seed != 0 {
		args = append(args, "-count=1")
	}
	// A flag that a test defines must follow the packages.
	return slices.Concat(args, packages, s.expand(call.Flags), s.flags)
}

func (s *suiteRun) runPattern(call suites.GoTest) string {
	pattern := call.Run
	if s.test != "" {
		pattern = exactPattern(s.test)
	}
	if call.Subtests == "" || strings.Contains(s.test, "/") {
		return pattern
	}
	return "(" + pattern + ")/(" + call.Subtests + ")"
}

// exactPattern returns a pattern for -run or -skip that matches one test or subtest.
func exactPattern(name string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^") + "$"
}

func (s *suiteRun) expand(words []string) []string {
	variables := strings.NewReplacer("$PWD", s.root, "$SEED", fmt.Sprint(s.seed))
	var expanded []string
	for _, word := range words {
		expanded = append(expanded, variables.Replace(word))
	}
	return expanded
}

// addOutcome adds the outcome of a test, a subtest or a package to the result and the progress.
func (s *suiteRun) addOutcome(call suites.GoTest, o outcome) {
	if o.Action == skipped {
		s.result.Skipped = append(s.result.Skipped, fmt.Sprintf("%s (%s)", o, o.Reason))
	}
	if call.CountSubtests && o.depth() == 2 {
		s.result.Tests = append(s.result.Tests, o)
	}
	// Subtests often depend on earlier ones, so only BySubtest reports them individually.
	unitDepth := max(int(call.Resume), 1)
	if o.depth() > unitDepth {
		return
	}
	isUnit := o.depth() == unitDepth
	if isUnit {
		s.result.Tests = append(s.result.Tests, o)
	}
	mustRun := call.Resume != 0 || s.suite.NeedsRoot
	isResumed := len(s.progress.passedTests(call.Packages)) > 0
	needsSubtest := call.Subtests != "" || call.Resume == suites.BySubtest && !isResumed
	var err error
	switch {
	case o.Action == failed && isUnit:
		s.fail(o.String(), o.Dir, o.Test)
	case o.Action == failed && !o.hasFailedChild:
		// Any of the passed tests may have caused this, for example by leaking a goroutine.
		s.fail(o.String(), o.Dir, o.Test)
		err = s.progress.forgetTests(call.Packages)
	case o.Action == skipped && o.depth() == 1 && mustRun:
		s.fail(fmt.Sprintf("%s was skipped: %s", o, o.Reason), o.Dir, o.Test)
	case o.Action == passed && o.depth() == 1 && needsSubtest && !o.hasPassedChild:
		s.fail(o.String()+" ran none of its subtests", o.Dir, o.Test)
	case o.Action == passed && isUnit && call.Resume != 0:
		err = s.progress.addTest(call.Packages, o.Test)
	}
	if err != nil {
		s.fail(err.Error(), "", "")
	}
}
