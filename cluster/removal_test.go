package cluster

import (
	"errors"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestOnlyForceSkipsTheQuorumCheck removes a running follower while the third voter is down.
func TestOnlyForceSkipsTheQuorumCheck(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		c.openAndLead("e2")
		ls, follower := c.leader().group.readyLeader(), c.follower().group.self
		err := ls.verifyRemoval(t.Context(), follower, removeOptions{leaving: true})
		if !errors.Is(err, replicated.ErrWouldLoseQuorum) {
			t.Errorf("without force, verifyRemoval() = %v, want ErrWouldLoseQuorum", err)
		}
		mustSucceed(t, ls.verifyRemoval(t.Context(), follower, removeOptions{force: true}))
	})
}

func TestOneOfSeveralVotersNeedsNoSuccessor(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3 e4", func(t *testing.T, c *pipeCluster) {
		c.openAndLead("e2", "e3", "e4")
		g := c.leader().group
		mustSucceed(t, g.readyLeader().promoteSuccessor(t.Context()))
		if voters := g.voters(); len(voters) != 3 {
			t.Errorf("the voters are %q, want the same three", voters)
		}
	})
}
