package cluster

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestSingleNodeLeadsAndApplies(t *testing.T) {
	t.Parallel()
	for _, kind := range []storage.Kind{storage.WAL, storage.Bolt} {
		t.Run(string(kind), func(t *testing.T) {
			c := newCluster(t, 1, func(cfg *Config) { cfg.LogStore = kind }).start()
			x := c.leader()
			sent := x.send(x.openStream(), 1, 20)
			x.awaitApplied(sent...)
			x.stop()
			x.start()
			x.awaitApplied(sent...)
			c.leader()
			x.awaitApplied(x.send(x.openStream(), 21, 22)...)
		})
	}
}

func TestThreeNodesApplyTheSame(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	c.leader()
	var sent []string
	for _, x := range c.nodes {
		sent = append(sent, x.send(x.openStream(), 1, 50)...)
	}
	for _, x := range c.nodes {
		x.awaitApplied(sent...)
	}
	want := c.nodes[0].machine.copyState().Payloads
	for _, x := range c.nodes[1:] {
		if got := x.machine.copyState().Payloads; !slices.Equal(got, want) {
			t.Errorf("%s applied %d proposals that differ from n1's %d", x.name, len(got), len(want))
		}
	}
	for _, m := range c.nodes[1].group.Members() {
		if !m.Voter || m.AMQP != "amqp-of-"+m.Name || m.Version != "test" {
			t.Errorf("member = %+v, want a voter with AMQP address amqp-of-%s and version test", m, m.Name)
		}
	}
}

func TestPropose(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader, follower := c.leader(), c.follower()
	ctx := context.Background()
	if err := leader.group.Propose(ctx, testProposal("duty", 1, "tick")); err != nil {
		t.Fatal(err)
	}
	if err := follower.group.Propose(ctx, testProposal("duty", 2, "tock")); err != ErrNotLeader {
		t.Errorf("Propose() on a follower = %v, want ErrNotLeader", err)
	}
	follower.awaitApplied("tick")
}

// TestProposeWhileLeadRuns checks that a proposal from a task that Machine.Lead starts waits until
// Lead has returned.
func TestProposeWhileLeadRuns(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		old := c.leader()
		proposed := make(chan error, 2)
		for _, x := range c.nodes {
			x.machine.mu.Lock()
			x.machine.onLead = func() {
				ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
				defer cancel()
				proposed <- x.group.Propose(ctx, testProposal("duty", 1, "too early"))
				go func() { proposed <- x.group.Propose(context.Background(), testProposal("duty", 1, "in time")) }()
			}
			x.machine.mu.Unlock()
		}
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := old.group.TransferLeadership(ctx); err != nil {
			t.Fatal(err)
		}
		if err := <-proposed; err != context.DeadlineExceeded {
			t.Errorf("Propose() while Lead is running = %v, want DeadlineExceeded", err)
		}
		if err := <-proposed; err != nil {
			t.Error(err)
		}
		old.awaitApplied("in time")
	})
}

// TestLeaderTaskCanTransferLeadership transfers leadership from a goroutine that Machine.Follow
// waits for, which must not deadlock.
func TestLeaderTaskCanTransferLeadership(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		old := c.leader()
		transferred := make(chan error, 1)
		duties := make(chan struct{})
		end := sync.OnceFunc(func() { close(duties) })
		old.machine.mu.Lock()
		old.machine.onFollow = func() { <-duties }
		old.machine.mu.Unlock()
		go func() {
			defer end()
			ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
			defer cancel()
			transferred <- old.group.TransferLeadership(ctx)
		}()
		select {
		case err := <-transferred:
			if err != nil {
				t.Fatal(err)
			}
		case <-time.After(testTimeout):
			end() // lets the cleanup close the nodes
			t.Fatal("the leader's task and Follow are deadlocked")
		}
		if next := c.leader(); next == old {
			t.Errorf("%s is still the leader", old.name)
		}
		old.awaitApplied(old.send(old.openStream(), 1, 1)...)
	})
}
