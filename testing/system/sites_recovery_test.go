package system

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestDisasterWithALostDisk kills both sites as soon as the standby has applied a new user and a
// message. One active node restarts with an empty disk before the standby is backed up and
// promoted, and must then become a standby by itself.
func TestDisasterWithALostDisk(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Standbys: 1})
	east, west := c.Nodes[0], c.Nodes[3]
	check(t, harness.Declare(east, "work", nil))
	publishText(t, east, "before the disaster")
	useNewOperator(t, c, harness.East, "operator")
	killNodes(c.Nodes)
	check(t, east.ForgetDisk())
	startNodes(t, []*harness.Node{east, west})
	check(t, harness.Poll(within(t, time.Minute), func() error {
		return west.Send(t.Context(), http.MethodGet, "/api/whoami", nil)
	}))

	file := filepath.Join(t.TempDir(), "standby.tmq")
	backup := []string{"backup", "--to", file, "--url", "http://" + west.Login + "@" + west.HTTP}
	triagemq(t, 1, "may lack confirmed messages", backup...)
	triagemq(t, 0, "may be out of date", append(backup, "--allow-stale")...)
	triagemq(t, 0, "work", "inspect", "backup", file)

	check(t, harness.Poll(within(t, time.Minute), func() error {
		if !strings.Contains(east.LogTail(1000), "joined a cluster") {
			return errors.New("the empty node has not taken the ID of the old cluster")
		}
		return nil
	}))
	check(t, c.Promote(within(t, time.Minute), west))
	check(t, harness.Poll(within(t, time.Minute), func() error {
		return east.Send(t.Context(), http.MethodGet, "/readyz?standby=ok", nil)
	}))
	checkRefusesClients(t, east)
	checkTexts(t, west, "before the disaster")
}
