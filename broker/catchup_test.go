package broker

import (
	"context"
	"testing"
	"time"
)

// TestCatchUpWaitsForALeader: a node that was paused knows no leader at first, and must not answer from what it had then. One that is cut off has nothing to wait for.
func TestCatchUpWaitsForALeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		away := c.nodes[1]
		away.setCut(true)
		putUser(t, c.nodes[0].node, "ann", "right")
		if _, known := away.node.User("ann"); known {
			t.Fatal("the node is not behind")
		}
		time.AfterFunc(10*time.Millisecond, func() { away.setCut(false); notify(c.kick) })
		if _, err := away.node.Login(t.Context(), "ann", "right", ""); err != nil {
			t.Errorf("a user who was made meanwhile: %v", err)
		}

		away.setCut(true)
		time.Sleep(2 * halfDeadAfter)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if away.node.CatchUp(ctx); time.Since(began) > 0 {
			t.Errorf("a node that is cut off waited for %v", time.Since(began))
		}
	})
}
