//go:build ha

package system

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeAfterReplacingEveryNode upgrades a cluster whose --join lists name only retired
// nodes. The feature level must rise, and a node that has lost its disk must rejoin.
func TestHAUpgradeAfterReplacingEveryNode(t *testing.T) {
	withEarlierBetween(t, feature.Level6, feature.Level6, func(t *testing.T, old earlierVersion) {
		u := newIdleUpgrade(t, old)
		c := u.c
		publishBacklog(t, c)
		originals := slices.Clone(c.Nodes)
		var successors []*harness.Node
		for range originals {
			n := must(c.Visit())(t) // Unlike AddNode, this keeps n out of the later nodes' lists.
			t.Cleanup(n.Kill)
			successors = append(successors, n)
		}
		c.Nodes = append(c.Nodes, successors...)
		check(t, c.AwaitReady(within(t, 60*time.Second), successors...))
		for _, n := range originals {
			check(t, c.AwaitEqualDigests(within(t, 60*time.Second)))
			check(t, c.RemoveNode(within(t, 60*time.Second), n))
		}
		check(t, c.AwaitVoters(within(t, 60*time.Second)))

		// A running node would still gossip with one that has just left.
		check(t, c.Terminate(within(t, 60*time.Second)))
		for _, n := range c.Nodes {
			n.Use(harness.Binary(t))
			check(t, n.Start())
		}
		u.awaitLevel(currentLevel)

		lost := c.Nodes[2]
		lost.Kill()
		check(t, lost.ForgetDisk())
		check(t, lost.Start())
		check(t, c.AwaitReady(within(t, 60*time.Second), lost))
		check(t, c.AwaitVoters(within(t, 60*time.Second)))
		wantBacklog(t, lost)
	})
}
