package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/membership"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestTransferFromAnyNode(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		asked := c.follower()
		for _, to := range c.nodes {
			if err := c.withTimeout(func(ctx context.Context) error { return asked.group.TransferLeadershipTo(ctx, to.name) }); err != nil {
				t.Fatalf("TransferLeadershipTo(%s) failed: %v", to.name, err)
			}
			if l := c.leader(); l != to {
				t.Fatalf("leader after the transfer = %s, want %s", l.name, to.name)
			}
		}
		before := c.leader()
		if err := c.withTimeout(func(ctx context.Context) error { return asked.group.TransferLeadershipTo(ctx, "") }); err != nil {
			t.Fatal(err)
		}
		if c.leader() == before {
			t.Error("the leader did not change after a transfer to any voter")
		}
		if err := c.withTimeout(func(ctx context.Context) error { return asked.group.TransferLeadershipTo(ctx, "n7") }); !errors.Is(err, replicated.ErrNoSuchServer) {
			t.Errorf("TransferLeadershipTo(unknown node) = %v, want ErrNoSuchServer", err)
		}
	})
}

// TestRemove removes a dead server, and checks that removals that would lose the quorum are
// refused.
func TestRemove(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader := c.leader()
		gone, stays := c.follower(), (*testNode)(nil)
		for _, x := range c.nodes {
			if x != gone && x != leader {
				stays = x
			}
		}
		id := gone.group.Self()
		err := c.withTimeout(func(ctx context.Context) error { return stays.group.RemoveServer(ctx, gone.name, false) })
		if !errors.Is(err, replicated.ErrServerAlive) {
			t.Fatalf("RemoveServer(running server) = %v, want ErrServerAlive", err)
		}
		gone.stop()
		// Without the other follower, the leader would be the only live voter of two.
		refused := c.withTimeout(func(ctx context.Context) error { return leader.group.RemoveServer(ctx, stays.name, false) })
		if !errors.Is(refused, replicated.ErrServerAlive) {
			t.Errorf("RemoveServer(the only live follower) = %v, want ErrServerAlive", refused)
		}
		c.eventually("the leader to notice that the stopped node is down", func() bool {
			err = c.withTimeout(stays.group.MayLeave)
			return err != nil && !errors.Is(err, replicated.ErrNotNow)
		})
		if !errors.Is(err, replicated.ErrWouldLoseQuorum) {
			t.Errorf("MayLeave() on the only live follower = %v, want ErrWouldLoseQuorum", err)
		}
		if err := c.withTimeout(func(ctx context.Context) error { return removeStoppedServer(ctx, stays.group, id) }); err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(leader.machine.departedServers(), id) {
			t.Error("the server's sessions were not closed before its removal")
		}
		for _, m := range leader.group.Members() {
			if m.Node == id {
				t.Error("the server is still a member after its removal")
			}
		}
		if err := c.withTimeout(stays.group.MayLeave); err != nil {
			t.Errorf("MayLeave() with two live voters = %v, want nil", err)
		}
	})
}

// TestNewLeaderRemovesNobody checks that a new leader does not mistake a running server for a dead
// one just because that server has not responded yet.
func TestNewLeaderRemovesNobody(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader := c.leader()
		leader.group.mu.Lock()
		current := leader.group.leader
		leader.group.mu.Unlock()
		ls := newLeaderState(leader.group, current.raft, current.term)
		target := c.follower().group.Self()
		for _, x := range c.nodes {
			if id := x.group.Self(); id != target {
				ls.lastContact[id] = time.Now().Add(testTimeout) // stays recent
			}
		}
		if err := ls.checkRemoval(target, removeOptions{}); !errors.Is(err, replicated.ErrNotNow) {
			t.Errorf("checkRemoval() right after the election = %v, want ErrNotNow", err)
		}
		if err := ls.checkRemoval(target, removeOptions{leaving: true}); err != nil {
			t.Errorf("checkRemoval(leaving) = %v, want nil", err)
		}
		if err := ls.checkRemoval(target, removeOptions{force: true}); err != nil {
			t.Errorf("checkRemoval(force) = %v, want nil", err)
		}
		ls.startedAt = time.Now().Add(-membership.GoneAfter)
		if err := ls.checkRemoval(target, removeOptions{}); err != nil {
			t.Errorf("checkRemoval() after GoneAfter without contact = %v, want nil", err)
		}
	})
}

// removeStoppedServer retries the removal of a server that has just been stopped, until the leader
// considers it dead.
func removeStoppedServer(ctx context.Context, g *Group, server string) error {
	for {
		err := g.RemoveServer(ctx, server, false)
		if !errors.Is(err, replicated.ErrServerAlive) && !errors.Is(err, replicated.ErrNotNow) {
			return err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// TestLeave makes the leader of three nodes leave, and checks that it then refuses to restart.
func TestLeave(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leaver := c.leader()
	id := leaver.group.Self()
	if err := c.withTimeout(leaver.group.Leave); err != nil {
		t.Fatal(err)
	}
	select {
	case <-leaver.group.Departed():
	default:
		t.Error("Departed is not closed after Leave")
	}
	leaver.stop()
	other := c.leader()
	for _, m := range other.group.Members() {
		if m.Node == id {
			t.Error("the server is still a member after its removal")
		}
	}
	if _, err := Open(leaver.cfg, newTestMachine()); !errors.Is(err, datadir.ErrDeparted) {
		t.Errorf("Open() after Leave = %v, want ErrDeparted", err)
	}
	other.awaitApplied(other.send(other.openStream(), 1, 3)...)
}

func TestLastVoterStays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil).start()
	x := c.leader()
	if err := c.withTimeout(x.group.Leave); !errors.Is(err, replicated.ErrLastVoter) {
		t.Errorf("Leave() on the last voter = %v, want ErrLastVoter", err)
	}
	if err := c.withTimeout(func(ctx context.Context) error { return x.group.RemoveServer(ctx, "n1", true) }); !errors.Is(err, replicated.ErrLastVoter) {
		t.Errorf("forced RemoveServer(last voter) = %v, want ErrLastVoter", err)
	}
}

// TestRemovedNodeLearnsOfItsRemoval removes a server while it is down, and then starts it again.
func TestRemovedNodeLearnsOfItsRemoval(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader, gone := c.leader(), c.follower()
	id := gone.group.Self()
	gone.stop()
	if err := c.withTimeout(func(ctx context.Context) error { return removeStoppedServer(ctx, leader.group, id) }); err != nil {
		t.Fatal(err)
	}
	gone.start()
	select {
	case <-gone.group.Departed():
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for the node to learn of its removal")
	}
	if gone.group.How() != datadir.DepartedRemoved {
		t.Errorf("How() = %q, want %q", gone.group.How(), datadir.DepartedRemoved)
	}
	if leader.group.configuredServer(gone.group.Self()) != nil {
		t.Error("the removed server is a member again")
	}
}

// configuredServer returns the server with the given ID from the Raft configuration, or nil.
func (g *Group) configuredServer(server string) *raft.Server {
	for _, s := range g.configuration() {
		if string(s.ID) == server {
			return &s
		}
	}
	return nil
}
