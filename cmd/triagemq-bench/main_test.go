package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "crowd") { // the test's program stands for the real one
		main()
		return
	}
	defer harness.RemoveBinary()
	m.Run()
}

// TestCrowd runs the one workload that needs a second process of this program. How fast it goes is not judged.
func TestCrowd(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(program, "crowd", "--binary", harness.Binary(t), "--duration", "1s", "--queues", "2", "--window", "1").CombinedOutput()
	figures := regexp.MustCompile(`acknowledged [1-9]\d*/s; ready, .*: \[\d+( \d+){9}\]\nconfirmed \d+/s`)
	if err != nil || !figures.Match(out) {
		t.Errorf("%v: %s", err, out)
	}
}
