package broker

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestApplyOfAnUnknownLevel checks that Apply leaves the state unchanged and reports the level that
// it would need.
func TestApplyOfAnUnknownLevel(t *testing.T) {
	n, err := New(memConfig(0))
	if err != nil {
		t.Fatal(err)
	}
	var level *feature.LevelError
	err = n.Apply(7, 1, command.AppendEntry(nil, 5, [][]byte{command.AppendTick(nil), command.AppendFeatureLevel(nil, feature.LevelMax+1)}))
	if !errors.As(err, &level) || level.NeedsLevel() != feature.LevelMax+1 {
		t.Errorf("Apply(unsupported level) = %v, want a LevelError for LevelMax+1", err)
	}
	n.View(func(s *fsm.State) {
		if s.Applied() != 0 || s.NowMillis() != 0 {
			t.Errorf("applied index = %d and time = %d after a failed Apply, want both 0", s.Applied(), s.NowMillis())
		}
	})
	if n.FeatureLevel() != 1 {
		t.Errorf("FeatureLevel() = %d, want 1", n.FeatureLevel())
	}
}

// levelOfFirstUser replays the log and returns the feature level at which the first user was
// created.
func (c *memCluster) levelOfFirstUser(t *testing.T) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := fsm.New(fsm.Options{})
	for i, entry := range c.log {
		s.Apply(uint64(i+1), entry.data)
		if s.UsersInitialised() {
			return s.FeatureLevel()
		}
	}
	t.Fatal("no log entry creates the first user")
	return 0
}

// levelsInLog replays the log and returns the feature level after each entry.
func (c *memCluster) levelsInLog() (levels []uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := fsm.New(fsm.Options{})
	for i, entry := range c.log {
		s.Apply(uint64(i+1), entry.data)
		levels = append(levels, s.FeatureLevel())
	}
	return levels
}

// TestNewClusterBeginsAtTheNewestLevel checks that no client of a new cluster sees a lower feature
// level.
func TestNewClusterBeginsAtTheNewestLevel(t *testing.T) {
	// Gossip reports no levels here, so the leader has to ask the members.
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		if got := c.levelOfFirstUser(t); got != feature.LevelMax {
			t.Errorf("the first user was created at feature level %d, want LevelMax", got)
		}
	})
}

// TestUnreachableFounderDoesNotDelayClients checks that clients are accepted as soon as a majority
// is running, and that the level rises when the third node appears.
func TestUnreachableFounderDoesNotDelayClients(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3, memConfig)
		defer c.close()
		defer c.runInBackground()()
		synctest.Wait()
		c.nodes[2].setPartitioned(true)
		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		began := time.Now()
		_, accepting := c.nodes[0].node.Accepting()
		<-accepting
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("clients were accepted after %v, want at most 2s", took)
		}
		if got := c.levelOfFirstUser(t); got != 1 {
			t.Errorf("the first user was created at feature level %d while one node was unreachable, want 1", got)
		}
		for i := range c.nodes {
			c.gossip(i, feature.LevelMax)
		}
		c.nodes[2].setPartitioned(false)
		if got := settledLevel(c.nodes[1].node); got != feature.LevelMax {
			t.Errorf("feature level = %d with all nodes reachable, want LevelMax", got)
		}
		if c.nodes[1].node.needsSeed() {
			t.Error("the cluster has no seed at the newest level")
		}
		if slices.Contains(c.levelsInLog(), feature.Level6) {
			t.Error("the cluster has passed through level 6, which ignores the setting job-headers")
		}
	})
}

// gossip sets the feature level that gossip reports for a node.
func (c *memCluster) gossip(i int, level uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gossiped == nil {
		c.gossiped = map[int]uint32{}
	}
	c.gossiped[i] = level
}

// settledLevel returns the feature level after the leader has had time to raise it. The leader
// raises it by one level in each interval.
func settledLevel(n *Node) uint32 {
	time.Sleep((feature.LevelMax + 1) * levelInterval)
	return n.FeatureLevel()
}
