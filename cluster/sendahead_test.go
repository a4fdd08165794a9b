package cluster

import (
	"cmp"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
)

// meteredNet is a mux.Network that uses real TCP and counts the bytes written.
type meteredNet struct{ written *atomic.Int64 }

type meteredConn struct {
	net.Conn
	written *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.written.Add(int64(n))
	return n, err
}

type meteredListener struct {
	net.Listener
	written *atomic.Int64
}

func (l meteredListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return meteredConn{c, l.written}, nil
}

func (m meteredNet) Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return meteredListener{l, m.written}, nil
}

func (m meteredNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return meteredConn{c, m.written}, nil
}

// TestLargeCommandsAreSentAhead checks that a large command crosses the network once for each other
// node, whether it comes from the leader or from a follower.
func TestLargeCommandsAreSentAhead(t *testing.T) {
	t.Parallel()
	written := new(atomic.Int64)
	c := newCluster(t, 3, func(cfg *Config) { cfg.Network = meteredNet{written} }).start()
	for _, x := range []*testNode{c.leader(), c.follower()} {
		command := x.name + strings.Repeat("x", 8<<20)
		s := x.openStream()
		before := written.Load()
		x.group.SendAhead(t.Context(), nil, []byte(command))
		if !x.hasCached(command) {
			t.Errorf("%s did not cache its own command, so the next leader would have to send it back", x.name)
		}
		x.sendProposal(s, 1, command)
		for _, y := range c.nodes {
			y.awaitApplied(command)
			eventually(t, y.name+" to drop the applied command from its cache", func() bool { return !y.hasCached(command) })
		}
		// The command is resent if the stream closed or a node missed its grace period.
		resent := isClosed(s.Done()) || x.hasGivenUpOnAPeer()
		if sent := written.Load() - before; sent > int64(5*len(command)/2) && !resent {
			t.Errorf("%d bytes were written to send a command of %d bytes to two nodes, want at most 2.5 times its size", sent, len(command))
		}
	}
}

// hasGivenUpOnAPeer reports whether SendAhead has ever stopped waiting for a slow node.
func (x *testNode) hasGivenUpOnAPeer() bool {
	x.group.slowPeers.mu.Lock()
	defer x.group.slowPeers.mu.Unlock()
	return len(x.group.slowPeers.markedAt) > 0
}

// hasCached reports whether the node's cache of commands sent ahead holds command.
func (x *testNode) hasCached(command string) bool {
	contents := &x.group.aheadCache
	return contents.Join(contents.Find([]byte(command)), nil) != nil
}

// TestLargeCommandsReachEarlierVersions checks that large commands reach a node that does not
// support the bulk protocol.
func TestLargeCommandsReachEarlierVersions(t *testing.T) {
	t.Parallel()
	for name, old := range map[string]func(c *testCluster) *testNode{"leader": (*testCluster).leader, "follower": (*testCluster).follower} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, nil).start()
			if err := old(c).group.instance().layer.bulkListener.Close(); err != nil {
				t.Fatal(err)
			}
			for _, x := range c.nodes {
				command := x.name + strings.Repeat("x", 1<<20)
				x.group.SendAhead(t.Context(), nil, []byte(command))
				x.sendProposal(x.openStream(), 1, command)
				for _, y := range c.nodes {
					y.awaitApplied(command)
				}
			}
		})
	}
}

// TestSendAheadWaitsForSlowPeers sends a series of commands from node a to its peers b and c. For
// each command, took is how long the transfer must wait, and got lists the peers that must receive
// it. The leader is a unless the command names another.
func TestSendAheadWaitsForSlowPeers(t *testing.T) {
	const ms, never, refuses = time.Millisecond, time.Hour, -1
	type command struct {
		after, b, c time.Duration // pause before the command; time that b and c take
		leader      string
		took        time.Duration
		got         string
	}
	hangs := command{b: ms, c: never, took: 102 * ms, got: "b"}
	for name, commands := range map[string][]command{
		"c is slower":                       {{b: ms, c: 90 * ms, took: 90 * ms, got: "bc"}, {b: ms, c: 90 * ms, took: 90 * ms, got: "bc"}},
		"c hangs":                           {hangs, {b: ms, c: never, took: ms, got: "b"}, {after: 1990 * ms, b: ms, c: never, took: ms, got: "b"}, {after: 10 * ms, b: ms, c: 2 * ms, took: 2 * ms, got: "bc"}},
		"c hangs, then b hangs":             {hangs, {b: never, c: ms, took: 302 * ms, got: "c"}, {b: never, c: ms, took: 302 * ms, got: "c"}},
		"c hangs, then b refuses":           {hangs, {b: refuses, c: ms, took: 101 * ms, got: "c"}},
		"c hangs, then becomes the leader":  {hangs, {leader: "c", b: ms, c: 2 * ms, took: 2 * ms, got: "bc"}},
		"c hangs, then both links are slow": {hangs, {b: 9000 * ms, c: 9000 * ms, took: 9100 * ms, got: "bc"}},
		"both refuse":                       {{b: refuses, c: refuses}},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				var slow slowPeers
				for i, x := range commands {
					time.Sleep(x.after)
					a := aheadTransfer{slow: &slow}
					a.leader = func() (replicated.Leadership, <-chan struct{}) {
						return replicated.Leadership{Node: cmp.Or(x.leader, "a")}, nil
					}
					a.send = func(ctx context.Context, to raft.ServerID) error {
						takes := map[raft.ServerID]time.Duration{"b": x.b, "c": x.c}[to]
						if takes == refuses {
							return net.ErrClosed
						}
						select {
						case <-time.After(takes):
						case <-ctx.Done():
						}
						return ctx.Err()
					}
					began, got := time.Now(), ""
					a.run(t.Context(), nil, "a", []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}})
					for _, id := range []raft.ServerID{"b", "c"} {
						if !a.missing[id] {
							got += string(id)
						}
					}
					if took := time.Since(began); took != x.took || got != x.got {
						t.Errorf("command %d reached peers %q in %v, want %q in %v", i, got, took, x.got, x.took)
					}
				}
			})
		})
	}
}
