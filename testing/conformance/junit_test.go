package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPyTestThatRanNoTests uses a script in place of Python. If pytest cannot import a test file,
// it reports that file as a failed test, runs nothing, and exits with status 2.
func TestPyTestThatRanNoTests(t *testing.T) {
	const report = `<testsuites><testsuite><testcase name="a"><error/></testcase></testsuite></testsuites>`
	w := &World{RabbitMQ: &RabbitMQ{}, Dir: t.TempDir()}
	var err error
	if w.control, err = newControl(w); err != nil {
		t.Fatal(err)
	}
	defer w.control.close()
	run := func(status int) ([]Outcome, error) {
		python := filepath.Join(t.TempDir(), "python")
		script := fmt.Sprintf("#!/bin/sh\necho '%s' >pytest.xml\nexit %d\n", report, status)
		if err := os.WriteFile(python, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		return w.PyTest(t.Context(), w.Dir, python)
	}
	if outcomes, err := run(1); err != nil || len(outcomes) != 1 {
		t.Errorf("PyTest() after status 1 = %v, %v; want one outcome", outcomes, err)
	}
	if _, err := run(2); err == nil || !strings.Contains(err.Error(), "exit status 2") {
		t.Errorf("PyTest() after status 2 returned %v, want an error with that status", err)
	}
}
