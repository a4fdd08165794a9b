package broker

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestFirstLevelSurvivesALostTerm ends the first term while the feature levels are in the leader's
// queue.
func TestFirstLevelSurvivesALostTerm(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1, memConfig)
		defer c.close()
		synctest.Wait()
		c.elect(0, 0)
		c.stepUntilQueued(command.AppendFeatureLevel(nil, feature.LevelMax))
		c.elect(0, 0)
		defer c.runInBackground()()
		_, accepting := c.nodes[0].node.Accepting()
		<-accepting
		if got := c.levelOfFirstUser(t); got != feature.LevelMax {
			t.Errorf("the first user was created at feature level %d, want LevelMax", got)
		}
	})
}

// stepUntilQueued advances the log of a single node until an item is in the leader's queue.
func (c *memCluster) stepUntilQueued(item []byte) {
	for range 100 {
		synctest.Wait()
		c.mu.Lock()
		queued := slices.ContainsFunc(c.queue, func(it memItem) bool { return bytes.Equal(it.bytes, item) })
		streams := slices.Clone(c.streams)
		c.mu.Unlock()
		if queued {
			return
		}
		for _, s := range streams {
			c.readStream(s)
		}
		c.propose(8)
		c.commit()
		c.nodes[0].applyOne()
	}
	c.t.Fatal("the leader did not queue the item")
}

// TestFirstLevelWaitsForFounders checks how long a new cluster waits for its third node, which has
// announced its feature level through gossip.
func TestFirstLevelWaitsForFounders(t *testing.T) {
	for name, tc := range map[string]struct {
		hinder    func(c *memCluster, third *memNode)
		wantLevel uint32
		within    time.Duration
	}{
		"slow": {
			hinder:    func(_ *memCluster, third *memNode) { third.answerDelay = 6 * callTimeout },
			wantLevel: feature.LevelMax,
			within:    founderTimeout / 2,
		},
		"still starting": {
			hinder: func(_ *memCluster, third *memNode) {
				third.setPartitioned(true)
				time.AfterFunc(6*callTimeout, func() { third.setPartitioned(false) })
			},
			wantLevel: feature.LevelMax,
			within:    founderTimeout / 2,
		},
		"exited": {
			hinder: func(c *memCluster, third *memNode) {
				third.setUp(false)
				c.mu.Lock()
				defer c.mu.Unlock()
				c.exited[third.id] = true
			},
			wantLevel: 1,
			within:    2 * time.Second,
		},
		"unreachable": {
			hinder:    func(_ *memCluster, third *memNode) { third.setPartitioned(true) },
			wantLevel: 1,
			within:    founderTimeout + 2*time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				c := newMemCluster(t, 3, memConfig)
				defer c.close()
				defer c.runInBackground()()
				synctest.Wait()
				c.gossip(2, feature.LevelMax)
				tc.hinder(c, c.nodes[2])
				began := time.Now()
				c.step.Lock()
				c.elect(0, 0)
				c.step.Unlock()
				_, accepting := c.nodes[0].node.Accepting()
				<-accepting
				if took := time.Since(began); took > tc.within {
					t.Errorf("clients were accepted after %v, want at most %v", took, tc.within)
				}
				if got := c.levelOfFirstUser(t); got != tc.wantLevel {
					t.Errorf("the first user was created at feature level %d, want %d", got, tc.wantLevel)
				}
			})
		})
	}
}
