package harness

import (
	"os"
	"testing"
)

// TestRunIfDelayerIgnoresOtherArguments fails by exiting the test binary.
func TestRunIfDelayerIgnoresOtherArguments(t *testing.T) {
	original := os.Args
	t.Cleanup(func() { os.Args = original })
	for _, args := range [][]string{{"chaos"}, {"chaos", "judge", "run1"}} {
		os.Args = args
		RunIfDelayer()
	}
}
