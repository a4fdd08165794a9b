package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestReadIndexCoversWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, nil)
	leader := c.leader()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	s := leader.openStream()
	for n := uint64(1); n <= 10; n++ {
		leader.awaitApplied(leader.send(s, n, n)...)
		confirmed := leader.machine.copyState().Index
		for _, x := range c.nodes {
			index, err := x.group.ReadIndex(ctx)
			if err != nil {
				t.Fatalf("%s: ReadIndex() failed: %v", x.name, err)
			}
			if index < confirmed {
				t.Errorf("%s: ReadIndex() = %d, want at least the confirmed index %d", x.name, index, confirmed)
			}
			x.await("the read index to be applied", func() bool { return x.machine.copyState().Index >= index })
		}
	}
}

// TestReadIndexCoversAFollowerAhead lets one follower store and apply an entry while its response
// is held back and the other follower is blocked. The leader has not committed the entry, but its
// read index must cover it.
func TestReadIndexCoversAFollowerAhead(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		nets := map[string]*silentNet{}
		c, logs := blockingLogClusterOf(t, 3, useSilentNet(nets))
		leader, ahead := c.leader(), c.follower()
		leader.propose(1)
		for _, x := range c.nodes {
			if x.awaitApplied("duty-1"); x != leader {
				logs[x.name].block()
			}
		}
		if err := leader.group.Propose(t.Context(), testProposal("duty", 2, "ahead")); err != nil {
			t.Fatal(err)
		}
		ahead.await("the follower to receive the entry", logs[ahead.name].blocked.Load)
		t.Cleanup(nets[ahead.name].silence())
		logs[ahead.name].unblock()
		// The leader's commit notice may have overtaken the entry. The leader would repeat it only
		// after the response that is held back, so the test delivers the notice too.
		l, _ := leader.group.Leadership()
		last := leader.group.instance().raft.LastIndex()
		notice := raft.AppendEntriesRequest{RPCHeader: leader.group.rpcHeader(), Term: l.Term, PrevLogEntry: last, PrevLogTerm: l.Term, LeaderCommitIndex: last}
		if resp, err := ahead.group.instance().transport.Append(&notice); err != nil || !resp.Success {
			t.Fatalf("the follower did not accept the commit notice: %+v, %v", resp, err)
		}
		ahead.awaitApplied("ahead")
		confirmed := ahead.machine.copyState().Index
		if commit := leader.group.CommitIndex(); commit >= confirmed {
			t.Fatalf("the leader's commit index is already %d, want it behind the follower's applied index", commit)
		}
		if index, err := leader.group.ReadIndex(t.Context()); err != nil || index < confirmed {
			t.Errorf("ReadIndex() = %d, %v; want at least the index that %s has applied, %d", index, err, ahead.name, confirmed)
		}
	})
}

// TestReadIndexIsACommandIndex reads after a leader change, when the log ends with Raft's own
// entries, which the Machine never sees.
func TestReadIndexIsACommandIndex(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader := c.leader()
		leader.awaitApplied(leader.send(leader.openStream(), 1, 1)...)
		if err := leader.group.TransferLeadership(context.Background()); err != nil {
			t.Fatal(err)
		}
		c.leader()
		for _, x := range c.nodes {
			index, err := x.group.ReadIndex(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			x.await("the read index to be applied", func() bool { return x.machine.copyState().Index >= index })
			x.await("the commit index to be applied", func() bool { return x.machine.copyState().Index >= x.group.CommitIndex() })
		}
	})
}

// TestLeadershipEndsWithTheLeaderState checks that Leadership reports Self as false as soon as the
// leaderState ends, before the change is published.
func TestLeadershipEndsWithTheLeaderState(t *testing.T) {
	t.Parallel()
	g := newGroup(testConfig(t, "n1"), newTestMachine())
	defer g.cancel()
	g.leader = newLeaderState(g, nil, 1)
	g.leader.markReady()
	g.setLeadershipLocked(replicated.Leadership{Node: "n1-1", Term: 1, Self: true})
	if l, _ := g.Leadership(); !l.Self {
		t.Fatalf("Leadership() = %+v while the leaderState is ready, want Self to be true", l)
	}
	g.leader.end("handing over")
	if l, _ := g.Leadership(); l.Self {
		t.Errorf("Leadership() = %+v after the leaderState has ended, want Self to be false", l)
	}
}

func TestReadIndexNeedsAMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader := c.leader()
	var wg sync.WaitGroup
	for _, x := range c.nodes {
		if x != leader {
			wg.Go(x.stop)
		}
	}
	wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if index, err := leader.group.ReadIndex(ctx); !errors.Is(err, ErrNoLeader) {
		t.Errorf("ReadIndex() without a majority = %d, %v; want ErrNoLeader", index, err)
	}
}

// TestReadIndexOfADeposedLeader moves the followers to a newer term before the leader notices.
func TestReadIndexOfADeposedLeader(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader := c.leader()
		l, _ := leader.group.Leadership()
		ls := leader.group.readyLeader()
		if !ls.confirmLeadership(t.Context()) {
			t.Fatal("confirmLeadership() = false in a healthy cluster")
		}
		for _, x := range c.nodes {
			if x == leader {
				continue
			}
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("somebody"), Addr: []byte("127.0.0.1:1")}
			req := raft.AppendEntriesRequest{RPCHeader: header, Term: l.Term + 1}
			id := raft.ServerID(x.group.Self())
			if err := leader.group.directTransport.AppendEntries(id, raft.ServerAddress(id), &req, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			if ls.isFollowedBy(string(id)) {
				t.Errorf("isFollowedBy(%s) = true for term %d, although that node is in term %d", x.name, l.Term, l.Term+1)
			}
		}
		if ls.confirmLeadership(t.Context()) {
			t.Error("confirmLeadership() = true although all followers are in a newer term")
		}
	})
}
