package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/handover"
	"github.com/triagemq/triagemq/testing/faketime"
)

// busyCluster returns a leader and a follower whose Raft goroutine is blocked on a hung disk.
func busyCluster(t *testing.T) (leader, busy *testNode, logs map[string]*blockingLog) {
	c, logs := blockingLogCluster(t)
	leader, busy = c.leader(), c.follower()
	leader.propose(1)
	busy.awaitApplied("duty-1")
	logs[busy.name].block()
	leader.propose(2)
	return leader, busy, logs
}

// TestTransferToBusyVoterIsRefused checks that repeated transfers to a voter that is not ready fail
// without interrupting the leadership.
func TestTransferToBusyVoterIsRefused(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		leader, busy, _ := busyCluster(t)
		before := leader.leadCalls()
		for range 2 {
			if err := leader.group.handover.To(t.Context(), []string{busy.group.Self()}); !errors.Is(err, handover.ErrNoSuccessor) {
				t.Errorf("transfer to a voter whose disk hangs = %v, want ErrNoSuccessor", err)
			}
		}
		if after := leader.leadCalls(); !slices.Equal(before, after) {
			t.Errorf("Lead and Follow calls changed from %v to %v after a refused transfer", before, after)
		}
		leader.propose(3)
	})
}

// TestTransferAndCloseHonorTheirContext checks that TransferLeadership and Close return when their
// context expires, while an entry is in flight to followers whose disks hang.
func TestTransferAndCloseHonorTheirContext(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogCluster(t)
		leader := c.leader()
		for _, x := range c.nodes {
			if x != leader {
				logs[x.name].block()
			}
		}
		if err := leader.group.Propose(t.Context(), testProposal("duty", 1, "one")); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the entry to be in flight", func() bool {
			r := leader.group.instance().raft
			return r.LastIndex() > r.CommitIndex()
		})
		for _, do := range []func(context.Context) error{leader.group.TransferLeadership, leader.group.Close} {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			err := do(ctx)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("TransferLeadership or Close returned %v, want DeadlineExceeded", err)
			}
		}
		// The cleanup unblocks the disks and waits for the rest of the shutdown.
	})
}

// TestTransferWithoutOtherVoters checks that a transfer on a single node fails immediately.
func TestTransferWithoutOtherVoters(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		single := newSimulatedCluster(t, 1, nil).start().leader()
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		if err := single.group.TransferLeadership(ctx); !errors.Is(err, handover.ErrNoSuccessor) {
			t.Errorf("TransferLeadership() without other voters = %v, want ErrNoSuccessor", err)
		}
	})
}

// TestSlowDiskTransfersLeadership delays each write on the leader by 400 ms. Another node must take
// over.
func TestSlowDiskTransfersLeadership(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogCluster(t)
		slow := c.leader()
		logs[slow.name].delay.Store(int64(400 * time.Millisecond))
		began, leader := time.Now(), slow
		for n := uint64(1); leader == slow; n++ {
			if time.Since(began) > testTimeout {
				t.Fatalf("timed out waiting for %s, whose disk is slow, to transfer its leadership", slow.name)
			}
			// The error is ignored, because proposals fail during the transfer.
			_ = slow.group.Propose(t.Context(), testProposal("duty", n, fmt.Sprint(n)))
			<-time.After(10 * time.Millisecond) // The simulated clock advances only during a wait.
			leader = c.leader()
		}
		t.Logf("%s leads after %v", leader.name, time.Since(began).Round(time.Millisecond))
		leader.awaitApplied(leader.send(leader.openStream(), 1, 20)...)
	})
}

// TestHungDiskTransfersLeadership blocks the leader's disk while its heartbeats continue. Another
// node must take over long before the write timeout, and the old leader must follow it once its
// disk recovers.
func TestHungDiskTransfersLeadership(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogCluster(t)
		hung := c.leader()
		hung.propose(1)
		logs[hung.name].block()
		_ = hung.group.Propose(t.Context(), testProposal("duty", 2, "in nobody's log"))
		other := c.nodes[0]
		if other == hung {
			other = c.nodes[1]
		}
		awaitLeadership(t, other.group, func(l replicated.Leadership) bool { return l.Node != "" && l.Node != hung.group.Self() })
		sent := other.send(other.openStream(), 1, 5)
		other.awaitApplied(sent...)
		logs[hung.name].unblock()
		hung.awaitApplied(sent...)
	})
}
