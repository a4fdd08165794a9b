package library

import (
	"cmp"
	"context"
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// The tests in this file run each library's own tests, and report them as subtests.

// longVariable makes a library also run its slow tests. No test may be skipped then.
const longVariable = "TRIAGEMQ_TEST_LONG"

func TestPythonLibrary(t *testing.T) {
	t.Parallel()
	runPytest(t, filepath.Join(servers.Checkout(t), "client", "python"))
}

func TestTypeScriptLibrary(t *testing.T) {
	t.Parallel()
	runNodeTests(t, servers.TypeScriptLibrary(t), "test/*.test.*js")
}

func runPytest(t *testing.T, dir string, flags ...string) {
	report := filepath.Join(t.TempDir(), "report.xml")
	command := []string{
		"env", servers.PythonPath(t), servers.Python(t), "-m", "pytest", "-q", "-p", "no:cacheprovider", "--junitxml", report,
	}
	runTests(t, dir, report, append(command, flags...)...)
}

func runNodeTests(t *testing.T, dir, pattern string) {
	report := filepath.Join(t.TempDir(), "report.xml")
	files := must(filepath.Glob(filepath.Join(dir, pattern)))(t)
	if len(files) == 0 {
		t.Fatalf("no file matches %s", pattern)
	}
	command := []string{
		"node", "--test", "--test-concurrency=2",
		"--test-reporter=spec", "--test-reporter-destination=stdout",
		"--test-reporter=junit", "--test-reporter-destination=" + report,
	}
	runTests(t, dir, report, append(command, files...)...)
}

// runTests runs a command that writes a report in JUnit's format.
func runTests(t *testing.T, dir, report string, command ...string) {
	cmd := exec.CommandContext(untilDeadline(t), command[0], command[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TRIAGEMQ_BINARY="+harness.Binary(t))
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 20 * time.Second
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", strings.Join(command, " "), err, output)
	}

	var root junitSuite
	check(t, xml.Unmarshal(must(os.ReadFile(report))(t), &root))
	cases := root.allCases()
	if !slices.ContainsFunc(cases, func(c junitCase) bool { return c.Skipped == nil }) {
		t.Error("no test has run")
	}
	for _, c := range cases {
		t.Run(strings.ReplaceAll(c.Name, "/", "_"), c.report)
	}
}

// untilDeadline returns the context of a command that needs much CPU time. It ends shortly before
// the package's timeout, which would lose the command's output.
func untilDeadline(t *testing.T) context.Context {
	deadline, ok := t.Deadline()
	if !ok {
		return t.Context()
	}
	ctx, cancel := context.WithDeadline(t.Context(), deadline.Add(-time.Minute))
	t.Cleanup(cancel)
	return ctx
}

type junitSuite struct {
	Suites []junitSuite `xml:"testsuite"`
	Cases  []junitCase  `xml:"testcase"`
}

func (s junitSuite) allCases() []junitCase {
	cases := s.Cases
	for _, inner := range s.Suites {
		cases = append(cases, inner.allCases()...)
	}
	return cases
}

type junitCase struct {
	Name    string     `xml:"name,attr"`
	Failure *junitNote `xml:"failure"`
	Error   *junitNote `xml:"error"`
	Skipped *junitNote `xml:"skipped"`
}

type junitNote struct {
	Message string `xml:"message,attr"`
}

func (c junitCase) report(t *testing.T) {
	switch problem := cmp.Or(c.Failure, c.Error); {
	case problem != nil:
		t.Error(problem.Message)
	case c.Skipped != nil && os.Getenv(longVariable) != "":
		t.Errorf("the test was skipped although %s is set: %s", longVariable, c.Skipped.Message)
	case c.Skipped != nil:
		t.Skip(c.Skipped.Message)
	}
}
