package broker

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func setLocked(t *testing.T, n *Node, locked bool) {
	t.Helper()
	_, err := n.Operate(t.Context(), func(ref command.Ref) command.Command {
		return &command.LockVHost{Ref: ref, Name: "/", Unlock: !locked}
	})
	must(t, err)
}

// A request must not get AccessRefused, after which clients give up.
func TestLockRefusesTheRequestsOfEveryNode(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		_, err := c.nodes[1].node.Request(t.Context(), guest, createQueue("before"))
		must(t, err)
		setLocked(t, c.nodes[0].node, true)
		for i, n := range c.nodes {
			_, err := n.node.Request(t.Context(), guest, createQueue("q"))
			if refusal, _ := errors.AsType[*Refusal](err); refusal == nil || refusal.Code != fsm.VHostLocked {
				t.Errorf("on node %d, Request() = %v, want the lock's refusal", i, err)
			}
		}
		setLocked(t, c.nodes[0].node, false)
		_, err = c.nodes[1].node.Request(t.Context(), guest, createQueue("q"))
		must(t, err)
	})
}

func TestLongMoveWaitsForTheUnlock(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, _ := openSession(t, n)
		for _, name := range []string{"q", "to"} {
			must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: name, Durable: true}).Append(nil)))
		}
		const messages = 50
		for range messages {
			publish(t, s, 0)
		}
		plan := browse.Plan{Rate: 10}
		start := command.StartMove{Ref: ref(s), Name: "m", Queue: "q", Way: command.WayTo, To: "to", Plan: plan.Encode()}
		must(t, s.Submit(t.Context(), start.Append(nil)))
		time.Sleep(time.Second)
		setLocked(t, n, true)
		before := n.applied.get()
		time.Sleep(10 * time.Second)
		checkMove(t, n, 1, messages, messages/2)
		if entries := n.applied.get() - before; entries > 10 {
			t.Errorf("the log grew by %d entries during the lock, want no refused steps", entries)
		}
		setLocked(t, n, false)
		time.Sleep(10 * time.Second)
		checkMove(t, n, messages, messages, messages)
	})
}

func TestDeletionOfADiscardedStreamWaitsForTheUnlock(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		t.Cleanup(n.Close)
		s, _ := openSession(t, n)
		arguments := content.Table{{Name: "x-queue-type", Value: "stream"}}.Append(nil)
		declare := command.DeclareQueue{Ref: ref(s), Name: "events", Durable: true, Arguments: arguments}
		must(t, s.Submit(t.Context(), declare.Append(nil)))
		time.Sleep(time.Second)
		setLocked(t, n, true)
		n.cfg.Discarded = slices.Collect(maps.Keys(n.StreamSizes()))
		time.Sleep(time.Second)

		before := n.applied.get()
		if err := n.deleteDiscarded(t.Context()); err == nil {
			t.Error("deleteDiscarded() succeeded during the lock")
		}
		if entries := n.applied.get() - before; entries > 0 {
			t.Errorf("the attempt added %d entries to the log, want none", entries)
		}
		setLocked(t, n, false)
		must(t, n.deleteDiscarded(t.Context()))
		if left := n.StreamSizes(); len(left) > 0 {
			t.Errorf("the cluster still has the streams %v", left)
		}
	})
}
