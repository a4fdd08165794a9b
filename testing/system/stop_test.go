package system

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestWholeClusterStops checks that the last node to stop does not wait for a quorum or report an
// unclean shutdown.
func TestWholeClusterStops(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	for _, n := range c.Nodes {
		check(t, n.Terminate(within(t, 25*time.Second)))
	}
	last := c.Nodes[2]
	if log := string(must(os.ReadFile(last.LogFile()))(t)); strings.Contains(log, "not clean") || !strings.Contains(log, "stopping without a quorum") {
		t.Errorf("the last node did not log a clean shutdown without a quorum:\n%s", last.LogTail(15))
	}
}
