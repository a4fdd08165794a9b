package cluster

import (
	"context"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/failover"
	"github.com/triagemq/triagemq/testing/faketime"
)

// countFastFailovers returns a function that makes a node count in n the elections that it starts
// because the leader's process was found to have exited.
func countFastFailovers(n *atomic.Int32) func(*Config) {
	return func(cfg *Config) {
		logger := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: cfg.NodeID, Level: logLevel(), Output: os.Stderr})
		logger.RegisterSink(hclog.NewSinkAdapter(&hclog.LoggerOptions{
			Level: hclog.Info, Output: lineCounter{"starting an election immediately", n},
		}))
		cfg.Logger = logger
	}
}

// TestFastFailoverAfterLeaderExit repeatedly stops the leader. Each time, another node must start a
// fast failover, and no proposal may be lost.
func TestFastFailoverAfterLeaderExit(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		var failovers atomic.Int32
		c := newCluster(t, size, countFastFailovers(&failovers)).start()
		var sent []string
		number := map[*testNode]uint64{}
		for round := int32(1); round <= 3; round++ {
			leader := c.leader()
			before, _ := leader.group.Leadership()
			number[leader]++
			sent = append(sent, leader.send(leader.openStream(), number[leader], number[leader])...)
			for _, x := range c.nodes {
				x.awaitApplied(sent...)
			}
			leader.stop()
			next := c.leader()
			after, _ := next.group.Leadership()
			if after.Term <= before.Term || failovers.Load() < round {
				t.Errorf("%d nodes, round %d: term = %d (was %d) with %d fast failovers so far, want a later term and one fast failover per round", size, round, after.Term, before.Term, failovers.Load())
			}
			leader.start()
			leader.awaitApplied(sent...)
		}
	}
}

// TestBrokenConnectionsDeposeNobody closes all connections from the leader to one follower. For
// some network faults, that is all that the follower sees.
func TestBrokenConnectionsDeposeNobody(t *testing.T) {
	t.Parallel()
	var failovers atomic.Int32
	c := startWithFixedLeader(t, countFastFailovers(&failovers))
	leader, follower := c.leader(), c.follower()
	before, _ := leader.group.Leadership()
	for n := uint64(1); n <= 5; n++ {
		layer := follower.group.instance().layer
		layer.mu.Lock()
		for lc := range layer.conns {
			if lc.from == leader.group.Self() {
				lc.Conn.Close()
			}
		}
		layer.mu.Unlock()
		eventually(t, "the leader to reconnect", func() bool { return layer.acceptedCount(leader.group.Self()) > 0 })
		follower.awaitApplied(leader.send(leader.openStream(), n, n)...)
	}
	if after, _ := leader.group.Leadership(); after != before || failovers.Load() != 0 {
		t.Errorf("leadership went from %+v to %+v with %d fast failovers, want no change and no failover", before, after, failovers.Load())
	}
}

// TestTwoNodesHaveNoFastFailover checks that one of two voters does not count as a majority.
func TestTwoNodesHaveNoFastFailover(t *testing.T) {
	t.Parallel()
	var failovers atomic.Int32
	c := newCluster(t, 2, countFastFailovers(&failovers)).start()
	leader, follower := c.leader(), c.follower()
	was, _ := leader.group.Leadership()
	leader.stop()
	awaitLeadership(t, follower.group, func(l replicated.Leadership) bool { return l.Node == "" })
	if failovers.Load() != 0 {
		t.Error("the remaining node started a fast failover")
	}
	leader.start()
	if l, _ := c.leader().group.Leadership(); l.Term <= was.Term {
		t.Errorf("term after the restart = %d, want more than %d", l.Term, was.Term)
	}
}

// TestNoVoterSuspectsAHealthyLeader checks that a node answers yes to a failover request only if it
// has observed the fact itself.
func TestNoVoterSuspectsAHealthyLeader(t *testing.T) {
	t.Parallel()
	var failovers atomic.Int32
	c := startWithFixedLeader(t, countFastFailovers(&failovers))
	leader, follower := c.leader(), c.follower()
	l, _ := leader.group.Leadership()
	for _, q := range []failover.Request{
		{What: failover.AskLeaderExited, Term: l.Term, Server: leader.group.Self()}, {What: failover.AskLeaderExited, Term: l.Term + 1, Server: leader.group.Self()}, {What: failover.AskLeaderExited, Term: l.Term, Server: "nobody"},
		{What: failover.AskLeaderExited, Term: l.Term, Server: follower.group.Self()}, {What: failover.AskServerExited, Term: 0, Server: leader.group.Self()}, {What: failover.AskServerExited, Term: 0, Server: "nobody"}, {What: failover.AskLeadsTerm, Term: l.Term + 1, Server: ""},
	} {
		for _, x := range []*testNode{leader, follower} {
			asker := c.nodes[0]
			if x == asker {
				asker = c.nodes[1]
			}
			a, err := asker.group.sendFailoverRequest(t.Context(), x.group.Self(), q)
			if err != nil || a.Yes || a.Nonce != x.group.nonce {
				t.Errorf("sendFailoverRequest(%s, %+v) = %+v, %v; want a no with that node's nonce", x.name, q, a, err)
			}
		}
	}
	if a, err := follower.group.sendFailoverRequest(t.Context(), leader.group.Self(), failover.Request{What: failover.AskLeadsTerm, Term: l.Term, Server: ""}); err != nil || !a.Yes {
		t.Errorf("asking the leader whether it leads its term = %+v, %v; want a yes", a, err)
	}
	if after, _ := leader.group.Leadership(); after != l || failovers.Load() != 0 {
		t.Errorf("leadership went from %+v to %+v with %d fast failovers, want no change and no failover", l, after, failovers.Load())
	}
}

// TestGone checks that the leader's Machine is notified of a broken stream, and that Gone needs a
// majority to confirm that the process has exited.
func TestGone(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader, lost := c.leader(), c.follower()
	server := lost.group.Self()
	lost.awaitApplied(lost.send(lost.openStream(), 1, 1)...)
	if leader.group.Gone(t.Context(), server) {
		t.Error("Gone() = true for a server whose stream is open")
	}
	lost.group.mu.Lock()
	s := lost.group.stream
	lost.group.mu.Unlock()
	s.conn.Close()
	reportedLost := func() bool {
		leader.machine.mu.Lock()
		defer leader.machine.mu.Unlock()
		return slices.Contains(leader.machine.lost, server)
	}
	leader.await("Machine.Lost for the broken stream", reportedLost)
	if leader.group.Gone(t.Context(), server) || leader.group.Gone(t.Context(), "nobody") || leader.group.Gone(t.Context(), leader.group.Self()) {
		t.Error("Gone() = true for a running follower, an unknown server or the leader itself")
	}
	lost.stop()
	eventually(t, "Gone to report the stopped server", func() bool { return leader.group.Gone(t.Context(), server) })
	other := c.running()[0]
	if other == leader {
		other = c.running()[1]
	}
	other.stop()
	if leader.group.Gone(t.Context(), server) {
		t.Error("Gone() = true although only one of three voters can confirm it")
	}
}

func TestQuorumGone(t *testing.T) {
	t.Parallel()
	for size, stops := range map[int]int{2: 1, 3: 2} {
		c := newCluster(t, size, nil).start()
		last := c.leader()
		for range stops {
			if last.group.QuorumGone(t.Context()) {
				t.Errorf("QuorumGone() = true with %d of %d nodes running", len(c.running()), size)
			}
			others := slices.DeleteFunc(c.running(), func(n *testNode) bool { return n == last })
			others[0].stop()
		}
		eventually(t, "QuorumGone to report the lost quorum", func() bool { return last.group.QuorumGone(t.Context()) })
	}
}

// TestTransferSkipsAHungVoter checks that a hung voter is neither chosen nor waited for at
// shutdown. In an idle cluster, it looks as up to date to Raft as a healthy one.
func TestTransferSkipsAHungVoter(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.ElectionTimeout = 3*time.Second, 3*time.Second }).start()
		leader := c.leader()
		var hung, other *testNode
		for _, x := range c.nodes { // hang the first follower, which Raft would choose
			switch {
			case x == leader:
			case hung == nil:
				hung = x
			default:
				other = x
			}
		}
		release := hung.blockRaft(t)
		defer release()
		begin := time.Now()
		if err := leader.group.TransferLeadership(t.Context()); err != nil {
			t.Fatal(err)
		}
		if next := awaitLeadership(t, other.group, func(l replicated.Leadership) bool { return l.Self }); next.Node != other.group.Self() {
			t.Errorf("leadership was transferred to %s, want the responsive voter", next.Node)
		}
		leader.stop()
		if took := time.Since(begin); took > 8*time.Second { // Raft would wait twice for 10 s
			t.Errorf("the transfer and the shutdown took %v, want at most 8s", took)
		}
	})
}

// TestStartElectionWhileRaftIsBusy checks that a TimeoutNow that Raft did not accept is not
// recorded, so that it can be retried.
func TestStartElectionWhileRaftIsBusy(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		x := newSimulatedCluster(t, 3, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.ElectionTimeout = 3*time.Second, 3*time.Second }).start().follower()
		release := x.blockRaft(t)
		defer release()
		in := x.group.instance()
		// Raft is blocked just after it has cleared its leader.
		c := failover.Suspicion{Leader: "", Term: in.raft.CurrentTerm()}
		if x.group.startElection(in, c) || x.group.hasActedOn(c) {
			t.Error("the election was started or recorded although Raft is blocked")
		}
	})
}

// blockRaft blocks the node's main Raft goroutine until release is called. Its connections stay
// open, but it does not respond.
func (x *testNode) blockRaft(t *testing.T) (release func()) {
	in := x.group.instance()
	seen := make(chan raft.Observation)
	// Raft blocks until each observation is received. Its cleared leader would not show that
	// reliably, because a heartbeat sets the leader again from another goroutine.
	var isBlocked atomic.Bool
	observer := raft.NewObserver(seen, true, func(*raft.Observation) bool {
		isBlocked.Store(true)
		return true
	})
	in.raft.RegisterObserver(observer)
	ctx, cancel := context.WithCancel(t.Context())
	var injected sync.WaitGroup
	injected.Go(func() { _ = in.transport.InjectTimeoutNow(ctx) })
	eventually(t, "Raft to block", isBlocked.Load)
	return sync.OnceFunc(func() {
		cancel()
		injected.Wait()
		over := make(chan struct{})
		var drained sync.WaitGroup
		drained.Go(func() {
			for {
				select {
				case <-seen:
				case <-over:
					return
				}
			}
		})
		in.raft.DeregisterObserver(observer)
		close(over)
		drained.Wait()
	})
}
