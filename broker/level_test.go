package broker

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestApplyOfAnUnknownLevel leaves the state as it was and says what is needed.
func TestApplyOfAnUnknownLevel(t *testing.T) {
	n, err := New(memConfig(0))
	if err != nil {
		t.Fatal(err)
	}
	var level *feature.LevelError
	err = n.Apply(7, 1, command.AppendEntry(nil, 5, [][]byte{command.AppendTick(nil), command.AppendFeatureLevel(nil, feature.LevelMax+1)}))
	if !errors.As(err, &level) || level.NeedsLevel() != feature.LevelMax+1 {
		t.Errorf("applied: %v", err)
	}
	n.View(func(s *fsm.State) {
		if s.Applied() != 0 || s.NowMillis() != 0 {
			t.Errorf("the state moved to entry %d", s.Applied())
		}
	})
	if n.FeatureLevel() != 1 {
		t.Errorf("level %d", n.FeatureLevel())
	}
}

// levelOfFirstUser replays the log and returns the feature level at which the first user came.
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
	t.Fatal("there is no user")
	return 0
}

// TestNewClusterBeginsAtTheNewestLevel: no client ever sees it at a lower one.
func TestNewClusterBeginsAtTheNewestLevel(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) { // gossip tells of no level: the founders are asked
		if got := c.levelOfFirstUser(t); got != feature.LevelMax {
			t.Errorf("the first user came at level %d", got)
		}
	})
}

// TestSilentFounderDelaysNobody: clients are accepted as soon as a majority can, and the level rises when the third is there.
func TestSilentFounderDelaysNobody(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3, memConfig)
		defer c.close()
		defer c.live()()
		synctest.Wait()
		c.nodes[2].setCut(true)
		c.step.Lock()
		c.elect(0, 0)
		c.step.Unlock()
		began := time.Now()
		_, accepting := c.nodes[0].node.Accepting()
		<-accepting
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("clients were accepted after %v", took)
		}
		if got := c.levelOfFirstUser(t); got != 1 {
			t.Errorf("the level was raised to %d without a word from one of three", got)
		}
		for i := range c.nodes {
			c.gossip(i, feature.LevelMax)
		}
		c.nodes[2].setCut(false)
		if got := levelSoon(c.nodes[1].node); got != feature.LevelMax {
			t.Errorf("level %d when all are there", got)
		}
	})
}

// gossip sets what gossip tells of a node's feature level.
func (c *memCluster) gossip(i int, level uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gossiped == nil {
		c.gossiped = map[int]uint32{}
	}
	c.gossiped[i] = level
}

// levelSoon is the level after the leader has had time to raise it.
func levelSoon(n *Node) uint32 {
	time.Sleep(5 * time.Second)
	return n.FeatureLevel()
}
