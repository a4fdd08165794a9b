package system

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestWholeClusterStops: the last node has nobody to wait for, and nothing to warn of.
func TestWholeClusterStops(t *testing.T) {
	c := harness.Start(t, 3)
	for _, n := range c.Nodes {
		check(t, n.Terminate(within(t, 25*time.Second)))
	}
	last := c.Nodes[2]
	if log := string(must(os.ReadFile(last.LogFile()))(t)); strings.Contains(log, "not clean") || !strings.Contains(log, "no quorum is left") {
		t.Errorf("the last node has waited for the others:\n%s", last.LogTail(15))
	}
}
