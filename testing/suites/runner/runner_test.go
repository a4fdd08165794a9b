package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/suites"
)

func TestEveryFailureIsReportedWithItsCommand(t *testing.T) {
	c := newCheckout(t)
	c.write("b/b_test.go", "package b\n\nimport \"testing\"\n\nfunc TestB(t *testing.T) { misspelled() }\n")
	c.write("_draft/draft_test.go", "The go command ignores this directory.")
	c.next("fail skip")
	c.env = append(c.env, "GOFLAGS="+os.Getenv("GOFLAGS")+" -skip=Second") // must have no effect
	s := sampleSuite(suites.GoTest{Packages: "..."})
	s.Commands = []string{"exit 4", "echo seed=$RAPID_SEED"}
	journal := filepath.Join(t.TempDir(), "journal")
	c.check(appendToJournal(journal, []result{c.run(s, options{seed: 7})}))
	c.check(appendToJournal(journal, []result{{Suite: "later", Tests: []outcome{{Test: "TestSlow", Action: passed, Elapsed: time.Hour}}}}))
	results, err := readJournal(journal)
	c.check(err)

	c.wantError(summarize(c.out, results), "failed suites: sample")
	c.wantOutput("the wrong result", "undefined: misspelled", "seed=7", "needs a disk)",
		"== slowest tests\n60:00  later: TestSlow\n",
		"sample: a TestSecond\n    .ci/suites run -seed 7 -package a -test TestSecond sample\n",
		"sample: b\n    .ci/suites run -seed 7 -package b sample\n",
		"sample: exit 4: exit status 4\n    .ci/suites run -seed 7 sample\n",
		"\n2 passed, 3 failed, 1 skipped\n")
	c.wantNoOutput("a quiet remark")

	repeated := c.run(s, options{dir: "a", test: "TestSecond"})
	c.wantFailures(repeated, "a TestSecond")
	if len(repeated.Tests) != 1 {
		t.Errorf("the repetition ran %v, want only TestSecond", repeated.Tests)
	}
}

func TestNamedSubtestReplacesThoseOfTheSuite(t *testing.T) {
	c := newCheckout(t)
	s := sampleSuite(suites.GoTest{Packages: "a", Subtests: "bad"})
	c.wantFailures(c.run(s, options{test: "TestSecond/good", verbose: true}))
	c.wantOutput("--- PASS: TestSecond/good")
}

func TestSubtestsAreCountedOnRequest(t *testing.T) {
	c := newCheckout(t)
	s := sampleSuite(suites.GoTest{Packages: "a", CountSubtests: true})
	c.check(summarize(c.out, []result{c.run(s, options{})}))
	c.wantOutput("\n5 passed, 0 failed, 0 skipped\n")
}

func TestPackagesStartInTheOrderOfTheirPatterns(t *testing.T) {
	c := newCheckout(t)
	c.write("b/b_test.go", "package b\n\nfunc TestB() {}\n")
	run := &suiteRun{runner: c.runner}
	packages, err := run.packagesOf(suites.GoTest{Packages: "b ..."})
	c.check(err)
	if !slices.Equal(packages, []string{"./b", "./a"}) {
		t.Errorf("the packages are %v, want b before a", packages)
	}
}

func TestCrashIsBlamedOnTheRunningTest(t *testing.T) {
	c := newCheckout(t)
	c.next("crash")
	c.wantFailures(c.run(sampleSuite(suites.GoTest{Packages: "a"}), options{}), "a TestSecond")
	c.wantOutput("the last words")
}

func TestSuiteThatProvesNothingFails(t *testing.T) {
	c := newCheckout(t)
	c.isRoot = false
	c.next("skip")
	for want, s := range map[string]suites.Suite{
		"this suite needs root":    {NeedsRoot: true, Commands: []string{"exit 2"}},
		"false: exit status 1":     {Setup: "false", Commands: []string{"exit 2"}},
		"no test is selected in a": sampleSuite(suites.GoTest{Packages: "a", Run: "Third"}),
		"go test: exit status 2":   sampleSuite(suites.GoTest{Packages: "a", Flags: []string{"-p=x"}}),

		"a TestPaused ran none of its subtests":               sampleSuite(suites.GoTest{Packages: "a", Run: "Paused|Second", Subtests: "good"}),
		"a TestFirst was skipped: a_test.go:23: needs a disk": sampleSuite(suites.GoTest{Packages: "a", Resume: suites.ByTest}),
	} {
		c.wantFailures(c.run(s, options{}), want)
	}
	c.wantFailures(c.run(sampleSuite(suites.GoTest{Packages: "a"}), options{test: "TestSecond/ugly"}),
		`no test matches "^TestSecond$/^ugly$" in a`)
	for _, misspelled := range []options{{test: "TestThird"}, {dir: "b"}} {
		c.wantFailures(c.run(sampleSuite(suites.GoTest{Packages: "a"}), misspelled), "the suite has no such test")
	}
}

func TestInvalidArgumentsAreRefused(t *testing.T) {
	c := &checkout{t: t}
	c.wantError(dispatch(nil), "Usage:")
	c.wantError(dispatch([]string{"rnu"}), "Usage:")
	c.wantError(dispatch([]string{"run"}), "name the suites")
	c.wantError(dispatch([]string{"run", ","}), "name the suites")
	c.wantError(dispatch([]string{"nightly", "race"}), `unknown suite or group "race"`)
	c.wantError(dispatch([]string{"status", "ha"}), "takes only flags")
}
