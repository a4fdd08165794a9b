package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/testing/suites"
)

func (c *checkout) record(suite string) *record {
	c.t.Helper()
	rec, err := c.loadRecord(os.Getenv(resultsVariable), suite)
	c.check(err)
	return rec
}

func TestReleaseNeedsEverySuiteAtThisCommit(t *testing.T) {
	c := newCheckout(t)
	all := []suites.Suite{{Name: "one", Commands: []string{`test -z "$FAULTS"`}}, {Name: "two", Commands: []string{"true"}}}
	c.wantError(c.status(all), ": one, two")
	c.wantOutput("has never run")

	c.next("fail")
	c.wantError(c.nightly(all, false), "failed suites: one")
	c.wantError(c.status(all), ": one")
	c.next("")
	c.check(c.nightly(all, false))
	c.wantOutput("two has already passed")
	c.check(c.status(all))
	c.wantOutput("(failed runs: 1)")

	c.next("fail")
	c.wantError(c.nightly(all, true), "failed suites: one")
	c.wantError(c.status(all), ": one")
	c.wantOutput("last passed at")

	c.write("new.txt", "")
	c.wantError(c.status(all), "not committed")
	c.wantError(c.nightly(all, false), "not committed")
	c.commit()
	c.wantError(c.status(all), ": one, two")
}

func TestSeedIsKeptUntilTheSuitePasses(t *testing.T) {
	c := newCheckout(t)
	all := []suites.Suite{{Name: "one", FreshSeed: true, Commands: []string{`echo "seed=$TRIAGEMQ_TEST_SEED."; test -z "$FAULTS"`}}}
	c.next("fail")
	c.wantError(c.nightly(all, false), "failed suites")
	failingSeed := fmt.Sprintf("seed=%d.", c.record("one").Seed)
	c.wantOutput(failingSeed)

	c.commit()
	c.next("")
	c.check(c.nightly(all, false))
	c.wantOutput(failingSeed)

	c.next("")
	c.check(c.nightly(all, true))
	c.wantNoOutput(failingSeed)
}

func TestNightlyResumesWithinASuite(t *testing.T) {
	c := newCheckout(t)
	all := []suites.Suite{sampleSuite(suites.GoTest{Packages: "a", Run: "Second", Resume: suites.BySubtest})}
	const good, bad = "--- PASS: TestSecond/good", "--- PASS: TestSecond/bad(1)"
	c.next("leak")
	c.wantError(c.nightly(all, false), "failed suites")

	c.next("fail")
	c.wantError(c.nightly(all, false), "failed suites")
	c.wantOutput(good, "-test 'TestSecond/bad(1)' sample") // any test may have caused the leak

	c.commit()
	c.next("crash")
	c.wantError(c.nightly(all, false), "failed suites")
	c.wantOutput(good) // it had passed only at the earlier commit

	c.next("fail")
	c.wantError(c.nightly(all, true), "failed suites")
	c.wantOutput(good)

	c.next("")
	c.check(c.nightly(all, false))
	c.wantOutput(bad)
	c.wantNoOutput(good)
}

func TestResultOfAChangedCheckoutIsNotRecorded(t *testing.T) {
	for command, want := range map[string]string{
		"touch new.txt":                   "not committed",
		"git commit --allow-empty -m new": "the checkout moved",
	} {
		c := newCheckout(t)
		s := sampleSuite(suites.GoTest{Packages: "a", Run: "First", Resume: suites.ByTest})
		s.Setup = command
		c.wantError(c.nightly([]suites.Suite{s, {Name: "two"}}, false), "failed suites: sample, two")
		c.wantOutput(want)
		if tests := c.record("sample").passedTests("a"); len(tests) > 0 {
			t.Errorf("after %s, the record has the tests %v", command, tests)
		}
		if state := c.record("two").State; state != "" {
			t.Errorf("after %s, the state is %s", command, state)
		}
	}
}

func TestNightlyIgnoresVariablesThatShortenASuite(t *testing.T) {
	c := newCheckout(t)
	c.env = append(c.env, "ONLY=conformance", "TRIAGEMQ_TEST_BINARY=old", "TRIAGEMQ_TEST_SERVERS=")
	c.check(c.nightly([]suites.Suite{{Name: "one", Commands: []string{`echo "<${ONLY-}${TRIAGEMQ_TEST_BINARY-}$TRIAGEMQ_TEST_SERVERS>"`}}}, false))
	c.wantOutput("<all>")
}

func TestDamagedRecordDoesNotStopOtherSuites(t *testing.T) {
	c := newCheckout(t)
	all := []suites.Suite{{Name: "one"}, {Name: "two"}}
	c.check(os.WriteFile(c.record("one").file, []byte(`{"state": "pas`), 0o644))
	c.wantError(c.nightly(all, false), "one.json is damaged")
	c.wantError(c.status(all), "one.json is damaged")
	c.check(c.status(all[1:]))
}

func TestRunThatCannotStartKeepsTheRecord(t *testing.T) {
	c := newCheckout(t)
	all := []suites.Suite{{Name: "one", NeedsRoot: true}, {Name: "two"}}
	c.isRoot = true
	c.check(c.nightly(all, false))

	c.isRoot = false
	log, err := openLog(filepath.Join(os.Getenv(resultsVariable), "two.log"), true)
	c.check(err)
	defer log.Close()
	c.wantError(c.nightly(all, true), "failed suites: one, two")
	c.wantOutput("one: this suite needs root", "two: another process is running this suite")
	c.check(c.status(all))
}
