package cluster

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/guard"
)

// noCommitTimeout leaves notices as the only way in which followers learn of the latest commit.
func noCommitTimeout(cfg *Config) { cfg.CommitTimeout = time.Hour }

// sendOneByOne sends proposals, and waits until all nodes have applied each before it sends the
// next. before is called before each proposal.
func sendOneByOne(c *testCluster, before func()) {
	leader := c.leader()
	s := leader.openStream()
	for n := uint64(1); n <= 20; n++ {
		before()
		sent := leader.send(s, n, n)
		for _, x := range c.nodes {
			x.awaitApplied(sent...)
		}
	}
}

// TestOldFollowersLearnOfACommitPromptly makes the followers refuse the protocol of package bulk,
// as version 0.2 does.
func TestOldFollowersLearnOfACommitPromptly(t *testing.T) {
	t.Parallel()
	c := startWithFixedLeader(t, noCommitTimeout)
	leader := c.leader()
	transport := leader.group.instance().bulk
	for _, x := range c.nodes {
		if x != leader {
			_ = x.group.instance().layer.bulkListener.Close()
		}
	}
	sendOneByOne(c, func() {
		for _, x := range c.nodes {
			id := raft.ServerID(x.group.Self())
			for s := transport.takeIdle(id); s != nil; s = transport.takeIdle(id) {
				s.c.Close()
			}
		}
	})
	if transport.takesNotices(raft.ServerID(c.follower().group.Self())) {
		t.Error("the leader assumes that a follower without the protocol takes notices")
	}
}

// TestStoppingServerIsNotTakenForAnOldOne closes both of a follower's listeners for Raft, as a
// shutdown does before it closes the port.
func TestStoppingServerIsNotTakenForAnOldOne(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, noCommitTimeout).start()
	leader, follower := c.leader(), c.follower()
	layer := follower.group.instance().layer
	_ = layer.listener.Close()
	_ = layer.bulkListener.Close()
	transport := newBulkTransport(leader.group.instance().layer)
	_, err := transport.get(t.Context(), raft.ServerID(follower.group.Self()))
	if err == nil || errors.Is(err, guard.ErrUnsupported) {
		t.Errorf("get() = %v, want an error other than ErrUnsupported", err)
	}
}

// checkedConn is a connection with a fixed answer to whether it is still open.
type checkedConn struct {
	net.Conn
	isOpen bool
}

func (c checkedConn) Quiet() bool { return c.isOpen }

func TestIdleConnectionIsReusedOnlyIfItIsLikelyOpen(t *testing.T) {
	withPipeCluster(t, "E1 w1 w2", func(t *testing.T, c *pipeCluster) {
		c.prepare("w2").open()
		transport := c.prepare("w1").open().group.instance().bulk
		for name, test := range map[string]struct {
			idle           time.Duration
			isOpen, reused bool
		}{
			"a connection that was just used is not checked": {0, false, true},
			"an open connection":                             {bulkTrustedIdle, true, true},
			"a closed connection":                            {bulkTrustedIdle, false, false},
			"a connection that the peer is about to close":   {bulk.IdleMax - time.Second, true, false},
		} {
			first, err := transport.get(t.Context(), "w2-id")
			mustSucceed(t, err)
			first.c.Conn.Conn = checkedConn{first.c.Conn.Conn, test.isOpen}
			transport.put("w2-id", first)
			first.lastUsed = first.lastUsed.Add(-test.idle)
			second, err := transport.get(t.Context(), "w2-id")
			mustSucceed(t, err)
			second.c.Close()
			if reused := second == first; reused != test.reused {
				t.Errorf("%s: reused = %t, want %t", name, reused, test.reused)
			}
		}
	})
}
