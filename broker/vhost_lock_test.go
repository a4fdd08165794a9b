package broker

import (
	"errors"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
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
