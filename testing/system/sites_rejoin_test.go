package system

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// awaitRejoinRefused waits until a node refuses to rejoin, and names holder as the reason.
func awaitRejoinRefused(t *testing.T, asked, holder *harness.Node) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		err := asked.Rejoin(t.Context())
		if err == nil {
			t.Fatalf("%s has rejoined, although %s has messages that were not copied", asked.Name, holder.Name)
		}
		if _, names, _ := strings.Cut(err.Error(), "promoted site lacks:"); !strings.Contains(names, holder.Name) {
			return fmt.Errorf("the refusal does not name %s: %w", holder.Name, err)
		}
		return nil
	}))
}

// TestRejoinNeedsACopyOfTheLongestLog gives the three nodes of the old site logs of two lengths.
func TestRejoinNeedsACopyOfTheLongestLog(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Standbys: 1})
	east, west, ctx := c.Site(harness.East), c.Site(harness.West)[0], within(t, 3*time.Minute)
	check(t, harness.Declare(east[0], "work", nil))
	check(t, c.AwaitCaughtUp(ctx, harness.East))
	for _, n := range c.Nodes {
		check(t, n.TakeSnapshot(ctx)) // Without one, it would have no users after its restart.
	}
	west.Kill()
	publishText(t, east[2], "on three nodes")
	east[2].Kill()
	publishText(t, east[0], "on two nodes")
	killNodes(east[:2])
	check(t, west.Start())
	check(t, harness.Poll(ctx, func() error { return west.Promote(ctx, false) }))
	check(t, c.AwaitReady(ctx, west))

	copyFrom := func(n *harness.Node, flags ...string) []string {
		return append([]string{"standby", "copy", "--data-dir", n.DataDir, "--url", "http://" + west.HTTP}, flags...)
	}
	triagemq(t, 0, "Copied 1 message", copyFrom(east[2])...)
	triagemq(t, 0, "Dry run: 1 message", copyFrom(east[0], "--dry-run")...)
	startNodes(t, east)
	for _, n := range east {
		awaitFence(t, n)
	}
	awaitRejoinRefused(t, east[2], east[0])

	triagemq(t, 0, "Copied 1 message", copyFrom(east[0])...)
	triagemq(t, 0, "n1, n2, n3", "standby", "rejoin", "--yes", "--wait", "0", "--url", "http://"+east[1].HTTP)
	checkTexts(t, west, "on three nodes", "on two nodes")
}

// TestRejoinAbandonsMessagesOnlyOnRequest follows a copy that has left a message behind.
func TestRejoinAbandonsMessagesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	c := loseEast(t, func(*harness.Cluster) {}, func(c *harness.Cluster) {
		check(t, harness.Declare(c.Nodes[0], "work", nil))
		publishText(t, c.Nodes[0], "its queue is missing")
	})
	east, west := c.Nodes[0], c.Nodes[1]
	triagemq(t, 4, "Copied 0 messages", "standby", "copy", "--data-dir", east.DataDir, "--url", "http://"+west.HTTP)
	check(t, east.Start())
	awaitFence(t, east)
	awaitRejoinRefused(t, east, east)
	rejoin := []string{"standby", "rejoin", "--yes", "--url", "http://" + east.HTTP}
	triagemq(t, 3, "--abandon-messages", rejoin...)
	triagemq(t, 0, east.Name, append(rejoin, "--abandon-messages")...)
	check(t, c.AwaitSites(within(t, time.Minute), harness.West))
}
