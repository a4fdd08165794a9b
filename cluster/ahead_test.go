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

// meteredNet is this machine's TCP, which counts what is written.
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

// TestLargeCommandsGoAhead: a large command crosses the network once for each other node, whoever has it, and whoever leads.
func TestLargeCommandsGoAhead(t *testing.T) {
	t.Parallel()
	written := new(atomic.Int64)
	c := newCluster(t, 3, func(cfg *Config) { cfg.Network = meteredNet{written} }).start()
	for _, x := range []*testNode{c.leader(), c.follower()} {
		command := x.name + strings.Repeat("x", 8<<20)
		s := x.stream()
		before := written.Load()
		x.group.SendAhead(t.Context(), nil, []byte(command))
		if !x.keeps(command) {
			t.Errorf("%s would have to be sent its own command by the next leader", x.name)
		}
		x.sendItem(s, 1, command)
		for _, y := range c.nodes {
			y.applied(command)
			eventually(t, y.name+" lets go of what it has applied", func() bool { return !y.keeps(command) })
		}
		if sent := written.Load() - before; sent > int64(5*len(command)/2) && !isClosed(s.Done()) { // else it was sent again
			t.Errorf("%d bytes were written for a command of %d to two other nodes", sent, len(command))
		}
	}
}

func (x *testNode) keeps(command string) bool {
	contents := &x.group.contents
	return contents.Join(contents.Find([]byte(command)), nil) != nil
}

// TestLargeCommandsReachEarlierVersions: these do not know the protocol for them.
func TestLargeCommandsReachEarlierVersions(t *testing.T) {
	t.Parallel()
	for name, old := range map[string]func(c *testCluster) *testNode{"leader": (*testCluster).leader, "follower": (*testCluster).follower} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, nil).start()
			if err := old(c).group.instance().layer.large.Close(); err != nil {
				t.Fatal(err)
			}
			for _, x := range c.nodes {
				command := x.name + strings.Repeat("x", 1<<20)
				x.group.SendAhead(t.Context(), nil, []byte(command))
				x.sendItem(x.stream(), 1, command)
				for _, y := range c.nodes {
					y.applied(command)
				}
			}
		})
	}
}

// TestWhoIsWaitedForAhead: a sends to b and c, a command after the other.
func TestWhoIsWaitedForAhead(t *testing.T) {
	const ms, never, refuses = time.Millisecond, time.Hour, -1
	type command struct {
		after, b, c time.Duration // since the last; until each has it
		leader      string
		took        time.Duration
		got         string
	}
	hangs := command{b: ms, c: never, took: 102 * ms, got: "b"}
	for name, commands := range map[string][]command{
		"one is slower":        {{b: ms, c: 90 * ms, took: 90 * ms, got: "bc"}, {b: ms, c: 90 * ms, took: 90 * ms, got: "bc"}},
		"one stands still":     {hangs, {b: ms, c: never, took: ms, got: "b"}, {after: 1990 * ms, b: ms, c: never, took: ms, got: "b"}, {after: 10 * ms, b: ms, c: 2 * ms, took: 2 * ms, got: "bc"}},
		"then the other does":  {hangs, {b: never, c: ms, took: 302 * ms, got: "c"}, {b: never, c: ms, took: 302 * ms, got: "c"}},
		"then the other ends":  {hangs, {b: refuses, c: ms, took: 101 * ms, got: "c"}},
		"then it leads":        {hangs, {leader: "c", b: ms, c: 2 * ms, took: 2 * ms, got: "bc"}},
		"then links are thin":  {hangs, {b: 9000 * ms, c: 9000 * ms, took: 9100 * ms, got: "bc"}},
		"both cannot take any": {{b: refuses, c: refuses}},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				var late latecomers
				for i, x := range commands {
					time.Sleep(x.after)
					a := aheadTransfer{late: &late}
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
						if !a.lacking[id] {
							got += string(id)
						}
					}
					if took := time.Since(began); took != x.took || got != x.got {
						t.Errorf("command %d: %q got it in %v, want %q in %v", i, got, took, x.got, x.took)
					}
				}
			})
		})
	}
}
