//go:build root && linux

package harness

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestRootLowPriority needs root because the kernel limits how often unprivileged users may change
// the nice value of a session.
func TestRootLowPriority(t *testing.T) {
	run := func(args ...string) string {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.SysProcAttr = ownSession()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v", args, err)
		}
		return strings.TrimSpace(string(out))
	}
	usual, err := strconv.Atoi(run("nice"))
	if err != nil {
		t.Fatal(err)
	}
	want := strconv.Itoa(min(usual+5, 19))
	if got := run(slices.Concat(LowPriority(), []string{"nice"})...); got != want {
		t.Errorf("the nice value of the process = %s, want %s", got, want)
	}
	const autogroup = "/proc/self/autogroup"
	if _, err := os.Stat(autogroup); err != nil {
		return // This kernel does not schedule by session.
	}
	if got := run(slices.Concat(LowPriority(), []string{"cat", autogroup})...); !strings.HasSuffix(got, " nice 5") {
		t.Errorf("%s = %q, want the nice value 5", autogroup, got)
	}
}
