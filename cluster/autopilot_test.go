package cluster

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/cluster/membership"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestGrow grows a cluster from one node to three while it accepts proposals, and then shrinks it
// again.
func TestGrow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, fastPromotion).start()
	first := c.leader()
	all := first.send(first.openStream(), 1, 10)
	for _, name := range []string{"n2", "n3"} {
		c.add(name)
	}
	c.awaitAllVoters()
	for i, x := range c.nodes {
		if i > 0 {
			all = append(all, x.send(x.openStream(), 1, 5)...)
		}
	}
	for _, x := range c.nodes {
		x.awaitApplied(all...)
	}
	for len(c.nodes) > 1 {
		leaver := c.nodes[0] // the bootstrap node leaves first
		if err := c.withTimeout(leaver.group.Leave); err != nil {
			t.Fatal(err)
		}
		leaver.stop()
		c.nodes = c.nodes[1:]
		c.awaitAllVoters()
	}
	last := c.leader()
	last.awaitApplied(last.send(last.openStream(), 6, 10)...)
}

// TestReplaceLostDisk restarts one of three nodes with an empty data directory, under the same name
// and addresses.
func TestReplaceLostDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, fastPromotion).start()
	x := c.follower()
	lost := x.group.Self()
	x.stop()
	if err := os.RemoveAll(x.cfg.DataDir); err != nil {
		t.Fatal(err)
	}
	x.start()
	if x.group.Self() == lost {
		t.Fatal("the node kept its server ID after losing its data directory")
	}
	c.awaitAllVoters()
	x.awaitApplied(x.send(x.openStream(), 1, 3)...)
	for _, m := range c.leader().group.Members() {
		if m.Node == lost {
			t.Error("the server that lost its disk is still a member")
		}
	}
}

// TestAddressChange changes the address of one node, and then of all nodes at once.
func TestAddressChange(t *testing.T) {
	t.Parallel()
	skipUnderRace(t)
	c := newCluster(t, 3, fastPromotion).start()
	x := c.follower()
	x.stop()
	x.cfg.PeerAddr = freeAddr(t)
	x.start()
	leader := c.leader()
	c.eventually("the new address in the configuration", func() bool {
		s := leader.group.configuredServer(x.group.Self())
		return s != nil && string(s.Address) == x.cfg.PeerAddr
	})
	c.stop()
	var join []string
	for _, x := range c.nodes {
		x.cfg.PeerAddr, x.cfg.GossipAddr = freeAddr(t), freeAddr(t)
		join = append(join, x.cfg.GossipAddr)
	}
	for _, x := range c.nodes {
		x.cfg.Join = join
	}
	c.start()
	leader = c.leader()
	leader.awaitApplied(leader.send(leader.openStream(), 1, 3)...)
}

// TestStaleAutopilotStepIsSkipped removes a server after the autopilot has chosen a step for it.
// The step must not add the server again.
func TestStaleAutopilotStepIsSkipped(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader, gone := c.leader(), c.follower()
		id, address := gone.group.Self(), gone.group.PeerAddr()
		ls := leader.group.readyLeader()
		p := membership.New(ls.autopilotConfig())
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		gone.stop()
		if err := ls.removeServer(ctx, id, removeOptions{force: true}); err != nil {
			t.Fatal(err)
		}
		for _, step := range []membership.Step{
			{Do: membership.DoPromote, Server: id, Address: address, Voter: true},
			{Do: membership.DoMove, Server: id, Address: freeAddr(t), Voter: true},
			{Do: membership.DoMove, Server: id, Address: freeAddr(t)},
			{Do: membership.DoPromote, Server: "n9-gone", Address: address, Voter: true},
		} {
			if err := p.Take(ctx, step); err != nil {
				t.Errorf("Take(%+v) = %v, want nil", step, err)
			}
			for _, s := range ls.servers() {
				if string(s.ID) == id || string(s.ID) == "n9-gone" {
					t.Fatalf("Take(%+v) added server %v, want it to stay out of the configuration", step, s)
				}
			}
		}
	})
}

// TestOneChangeAtATime checks that a new leaderState waits for a configuration change that the
// previous one left in progress, which could otherwise undo its decisions.
func TestOneChangeAtATime(t *testing.T) {
	t.Parallel()
	g := newGroup(testConfig(t, "n1"), newTestMachine())
	defer g.cancel()
	release, err := newLeaderState(g, nil, 1).lockConfig(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	next := newLeaderState(g, nil, 1)
	if _, err := next.lockConfig(ctx); err == nil {
		t.Fatal("lockConfig() succeeded while another configuration change was in progress")
	}
	release()
	if _, err := next.lockConfig(context.Background()); err != nil {
		t.Fatal(err)
	}
}

// TestDeposedLeaderReportsNoRemoval asks a leader that has lost its quorum, but has not stepped
// down yet, for a server's status.
func TestDeposedLeaderReportsNoRemoval(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader := c.leader()
		ls := leader.group.readyLeader()
		if s, err := ls.memberStatus("nobody-1", true); s != statusRemoved {
			t.Fatalf("memberStatus(nobody-1) with a quorum = %q, %v; want removed", s, err)
		}
		var wg sync.WaitGroup
		for _, x := range c.nodes {
			if x != leader {
				wg.Go(x.stop)
			}
		}
		wg.Wait()
		if !ls.isReady() {
			t.Fatal("the leader stepped down before its lease had expired")
		}
		if s, err := ls.memberStatus("nobody-1", true); err == nil || s == statusRemoved {
			t.Errorf("memberStatus(nobody-1) = %q, %v; want an error and a status other than removed", s, err)
		}
	})
}

func TestRequestOnBehalfOfAnotherServerIsRejected(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, fastPromotion)
	x := c.follower()
	leader := c.leader()
	_, err := x.group.sendAdmin(context.Background(), leader.group.Self(), adminRequest{Op: opLeave, Server: leader.group.Self()})
	if !errors.As(err, &remoteError{}) {
		t.Errorf("leave request on behalf of the leader = %v, want a remoteError", err)
	}
}
