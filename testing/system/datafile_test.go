package system

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestShortDataFilesOfANodeAlone follows the advice of the start that fails.
func TestShortDataFilesOfANodeAlone(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, "--offload-after", "200ms")
	n := c.Nodes[0]
	publishBacklog(t, c)
	awaitInFiles(t, n)
	n.Kill()
	for _, path := range dataFiles(t, n) {
		check(t, os.Truncate(path, 1<<20))
	}
	_ = n.Start() // It may notice that the process has ended.
	if code := must(n.AwaitExit(within(t, 30*time.Second)))(t); code != 1 || !strings.Contains(n.LogTail(5), "triagemq recover") {
		t.Errorf("the first start ended with %d:\n%s", code, n.LogTail(5))
	}
	triagemq(t, 0, "It holds", "recover", "--data-dir", n.Dir, "--yes-i-may-lose-data")
	triagemq(t, 0, "", "inspect", "folder", "--verify", n.Dir)
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	if d := next(t, must(channel(t, n).Consume("backlog", "", true, false, false, false, nil))(t)); !bytes.Equal(d.Body, waiting(0)) {
		t.Errorf("%.40q… is delivered first", d.Body)
	}
}
