package cluster

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestReadIndexCoversWhatWasConfirmed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader := c.leader()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	s := leader.stream()
	for n := uint64(1); n <= 10; n++ {
		leader.applied(leader.send(s, n, n)...)
		confirmed := leader.machine.view().Index
		for _, x := range c.nodes {
			index, err := x.group.ReadIndex(ctx)
			if err != nil {
				t.Fatalf("%s: %v", x.name, err)
			}
			if index < confirmed {
				t.Errorf("%s: read index %d, but %d was confirmed before", x.name, index, confirmed)
			}
			x.until("applying up to the read index", func() bool { return x.machine.view().Index >= index })
		}
	}
}

// TestReadIndexCoversAFollowerAhead: one follower stores an entry and its answer stays away, the other stores nothing. The first applies it all the same, and the leader, for
// which it is not committed, must not let anybody read past it.
func TestReadIndexCoversAFollowerAhead(t *testing.T) {
	t.Parallel()
	nets := map[string]*silentNet{}
	c, logs := stuckClusterOf(t, 3, func(cfg *Config) {
		nets[cfg.NodeID] = &silentNet{}
		cfg.Network = nets[cfg.NodeID]
	})
	leader, ahead := c.leader(), c.follower()
	leader.propose(1)
	for _, x := range c.nodes {
		if x.applied("duty-1"); x != leader {
			logs[x.name].stick()
		}
	}
	if err := leader.group.Propose(t.Context(), testItem("duty", 2, "ahead")); err != nil {
		t.Fatal(err)
	}
	ahead.until("being sent the entry", logs[ahead.name].held.Load)
	t.Cleanup(nets[ahead.name].silence())
	logs[ahead.name].free()
	ahead.applied("ahead")
	confirmed := ahead.machine.view().Index
	if commit := leader.group.CommitIndex(); commit >= confirmed {
		t.Fatalf("the leader knows that %d is committed", commit)
	}
	if index, err := leader.group.ReadIndex(t.Context()); err != nil || index < confirmed {
		t.Errorf("read index %d, %v, but %s has applied %d", index, err, ahead.name, confirmed)
	}
}

// TestReadIndexIsThatOfACommand: after a change of leader the last entries are raft's own, which no machine ever sees.
func TestReadIndexIsThatOfACommand(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader := c.leader()
	leader.applied(leader.send(leader.stream(), 1, 1)...)
	if err := leader.group.TransferLeadership(context.Background()); err != nil {
		t.Fatal(err)
	}
	c.leader()
	for _, x := range c.nodes {
		index, err := x.group.ReadIndex(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		x.until("applying up to the read index", func() bool { return x.machine.view().Index >= index })
		x.until("applying up to the commit index", func() bool { return x.machine.view().Index >= x.group.CommitIndex() })
	}
}

// TestLeadershipEndsWithTheReign: who hands leadership over, and looks at once, must not find it still here; nobody has told of the change yet.
func TestLeadershipEndsWithTheReign(t *testing.T) {
	t.Parallel()
	g := newGroup(testConfig(t, "n1"), newTestMachine())
	defer g.cancel()
	g.reign = newReign(g, nil, 1)
	g.reign.open()
	g.publishLocked(replicated.Leadership{Node: "n1-1", Term: 1, Self: true})
	if l, _ := g.Leadership(); !l.Self {
		t.Fatalf("leadership %+v in a reign", l)
	}
	g.reign.end("handing over")
	if l, _ := g.Leadership(); l.Self {
		t.Errorf("leadership %+v after the reign", l)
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
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if index, err := leader.group.ReadIndex(ctx); !errors.Is(err, ErrNoLeader) {
		t.Errorf("read index %d, %v without a majority", index, err)
	}
}

// TestReadIndexOfADeposedLeader: the followers have gone on to another term, of which the leader does not know yet.
func TestReadIndexOfADeposedLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader := c.leader()
	l, _ := leader.group.Leadership()
	r := leader.group.readyReign()
	if !r.confirm(t.Context()) {
		t.Fatal("nobody follows the leader")
	}
	for _, x := range c.nodes {
		if x == leader {
			continue
		}
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("somebody"), Addr: []byte("127.0.0.1:1")}
		req := raft.AppendEntriesRequest{RPCHeader: header, Term: l.Term + 1}
		id := raft.ServerID(x.group.Self())
		if err := leader.group.noticeTransport.AppendEntries(id, raft.ServerAddress(id), &req, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}
		if r.follows(string(id)) {
			t.Errorf("%s follows term %d and is in term %d", x.name, l.Term, l.Term+1)
		}
	}
	if r.confirm(t.Context()) {
		t.Error("a read index of a leader that nobody follows")
	}
}

func TestCall(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	c.leader()
	a, b := c.nodes[0].group, c.nodes[1].group
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for range 3 { // the connection is used again
		answer, err := a.Call(ctx, b.Self(), []byte("who"))
		if err != nil || string(answer) != a.Self()+" asked who" {
			t.Fatalf("%q, %v", answer, err)
		}
	}
	if _, err := a.Call(ctx, b.Self(), []byte("fail")); err == nil {
		t.Error("a failure of the other side came back as success")
	}
	if _, err := a.Call(ctx, "nobody", nil); !errors.Is(err, replicated.ErrNoSuchServer) {
		t.Errorf("calling a stranger: %v", err)
	}
	if _, err := a.Call(ctx, b.Self(), make([]byte, callMax+1)); err == nil {
		t.Error("an oversized request was sent")
	}
	c.nodes[1].stop()
	c.nodes[1].start() // the kept connection is stale now
	b = c.nodes[1].group
	if _, err := a.Call(ctx, b.Self(), []byte("again")); err != nil {
		t.Errorf("calling after the other side's restart: %v", err)
	}
	short, done := context.WithTimeout(ctx, time.Nanosecond)
	defer done()
	if _, err := a.Call(short, b.Self(), nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("calling with no time left: %v", err)
	}
}
