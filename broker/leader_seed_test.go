package broker

import (
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestANewClusterHasASeedBeforeItsFirstClient ends the first term before the seed is in the log.
func TestANewClusterHasASeedBeforeItsFirstClient(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1, memConfig)
		defer c.close()
		synctest.Wait()
		c.elect(0, 0)
		c.stepUntilQueued(command.AppendFeatureLevel(nil, feature.LevelMax))
		c.propose(8)
		c.commit()
		c.elect(0, 0)
		defer c.runInBackground()()
		n := c.nodes[0].node
		_, accepting := n.Accepting()
		<-accepting
		n.View(func(s *fsm.State) {
			if s.NeedsSeed() || s.FencingToken() == 0 {
				t.Error("the cluster accepts clients without a seed")
			}
		})
	})
}
