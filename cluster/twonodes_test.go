package cluster

import (
	"context"
	"errors"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/membership"
	"github.com/triagemq/triagemq/testing/logged"
)

// twoNodeCluster returns a cluster whose second node has been caught up for StableFor, but remains
// a non-voter.
func twoNodeCluster(t *testing.T) (c *testCluster, first, second *testNode) {
	c = newCluster(t, 1, fastPromotion).start()
	first = c.leader()
	second = c.add("n2")
	p := membership.New(first.group.readyLeader().autopilotConfig())
	c.eventually("the second node to become a stable non-voter", func() bool {
		s := p.Look(t.Context())
		return len(s.Servers) == 2 && s.Servers[1].Stable && s.Next().Do == membership.DoNothing
	})
	return c, first, second
}

// TestSecondNodeCanBeSwitchedOff checks that a user who tries out a second node and switches it off
// still has a working broker.
func TestSecondNodeCanBeSwitchedOff(t *testing.T) {
	t.Parallel()
	c, first, second := twoNodeCluster(t)
	if err := first.group.TransferLeadershipTo(t.Context(), second.name); !errors.Is(err, replicated.ErrServerNotVoter) {
		t.Errorf("TransferLeadershipTo(non-voter) = %v, want ErrServerNotVoter", err)
	}
	second.stop()
	first.propose(1)
	if err := c.withTimeout(func(ctx context.Context) error { return removeStoppedServer(ctx, first.group, "n2") }); err != nil {
		t.Errorf("removing the stopped non-voter failed: %v", err)
	}
	first.stop()
	first.start()
	c.leader().propose(2)
}

// TestFirstOfTwoLeaves checks that the second node is promoted and continues alone.
func TestFirstOfTwoLeaves(t *testing.T) {
	t.Parallel()
	c, first, second := twoNodeCluster(t)
	if err := c.withTimeout(first.group.Leave); err != nil {
		t.Fatal(err)
	}
	first.stop()
	c.nodes = c.nodes[1:]
	c.awaitAllVoters()
	second.propose(1)
}

// TestJoinNamesItself checks the warning for a common mistake, a join list that names only the node
// itself.
func TestJoinNamesItself(t *testing.T) {
	t.Parallel()
	var logs logged.Lines
	newCluster(t, 1, func(cfg *Config) {
		cfg.BootstrapExpect, cfg.Join, cfg.Logger = 0, []string{cfg.GossipAddr}, logs.Logger("n1")
	}).start()
	eventually(t, "a warning about the join list", func() bool { return logs.Count("names this node itself") > 0 })
}
