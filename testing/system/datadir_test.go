package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestDataDirIsLocked starts a second process on a node's data directory. That process must exit
// with an error that names the directory and the first process, which must be unaffected. The test
// also checks the errors for unusable directories.
func TestDataDirIsLocked(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	second := func(dir string, want int) string {
		cmd := exec.CommandContext(within(t, 30*time.Second), harness.Binary(t), "server", "--node-id", "n1", "--data-dir", dir,
			"--amqp-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0", "--peer-addr", "127.0.0.1:0", "--gossip-addr", "127.0.0.1:0")
		out, err := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); err == nil || code != want {
			t.Errorf("exit code of the second server = %d, want %d (error: %v)", code, want, err)
		}
		return string(out)
	}
	if out := second(n.Dir, 1); !strings.Contains(out, n.Dir) || !strings.Contains(out, fmt.Sprintf("process %d", n.PID())) {
		t.Errorf("the error does not name both the data directory and process %d:\n%s", n.PID(), out)
	}
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	must(ch.QueueDeclare("q", true, false, false, false, nil))(t)
	publishAndConfirm(t, ch, "q", amqp.Publishing{Body: []byte("x")})

	file := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(file, nil, 0o600))
	if out := second(filepath.Join(file, "data"), 2); !strings.Contains(out, "--data-dir "+file) || !strings.Contains(out, "there is a file in its place") {
		t.Errorf("the error for a data directory below a regular file does not explain the problem:\n%s", out)
	}
	if out := second("/proc", 1); !strings.Contains(out, "cannot write to the data directory") {
		t.Errorf("the error for a read-only data directory does not explain the problem:\n%s", out)
	}
}
