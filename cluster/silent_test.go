package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// silentNet is this machine's TCP for a node that can fall silent: it takes everything, and nothing that it says leaves it. It counts who is dialled.
type silentNet struct {
	dials atomic.Int64
	held  chan struct{} // is told of a write that waits, if somebody listens

	mu   sync.Mutex    // guards gate
	gate chan struct{} // nil: it speaks
}

func (n *silentNet) silence() (end func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gate = make(chan struct{})
	return sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		close(n.gate)
		n.gate = nil
	})
}

// Listen is mux.Network.
func (n *silentNet) Listen(addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	return silentListener{l, n}, err
}

// Dial is mux.Network.
func (n *silentNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.dials.Add(1)
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

type silentListener struct {
	net.Listener
	net *silentNet
}

func (l silentListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return silentConn{c, l.net}, nil
}

type silentConn struct {
	net.Conn
	net *silentNet
}

func (c silentConn) Write(b []byte) (int, error) {
	c.net.mu.Lock()
	gate := c.net.gate
	c.net.mu.Unlock()
	if gate != nil {
		select {
		case c.net.held <- struct{}{}:
		case <-gate:
		}
		<-gate
	}
	return c.Conn.Write(b)
}

// startOnSilentNets starts three nodes, and returns the network of each by its name.
func startOnSilentNets(t *testing.T) (*testCluster, map[string]*silentNet) {
	t.Helper()
	nets := map[string]*silentNet{}
	return newCluster(t, 3, func(cfg *Config) {
		nets[cfg.NodeID] = &silentNet{held: make(chan struct{})}
		cfg.Network = nets[cfg.NodeID]
	}).start(), nets
}

// TestReadsBesideASilentFollower: reads go on with the other one, and the silent one costs a few connections, however many reads there are.
func TestReadsBesideASilentFollower(t *testing.T) {
	t.Parallel()
	c, nets := startOnSilentNets(t)
	leader, silent := c.leader(), c.follower()
	end := nets[silent.name].silence()
	t.Cleanup(end)
	before := nets[leader.name].dials.Load()
	const reads = 2000
	for range reads {
		if _, err := leader.group.ReadIndex(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if dials := nets[leader.name].dials.Load() - before; dials > reads/20 {
		t.Errorf("%d dials for %d reads", dials, reads)
	}
	end()
}

// TestNobodyWaitsForTheLastLeader: what a leader does not answer ends when the next one is known, not by its time-out.
func TestNobodyWaitsForTheLastLeader(t *testing.T) {
	t.Parallel()
	c, nets := startOnSilentNets(t)
	leader, g := c.leader(), c.follower().group
	awaitLeadership(t, g, func(l replicated.Leadership) bool { return l.Node == leader.group.self })
	t.Cleanup(nets[leader.name].silence())
	ended := make(chan error, 2)
	for _, ask := range []func() error{
		func() error { _, err := g.OpenStream(t.Context()); return err },
		func() error { _, err := g.ReadIndex(t.Context()); return err },
	} {
		go func() { ended <- ask() }()
		<-nets[leader.name].held
	}
	g.mu.Lock()
	g.tenure.follow(g.ctx, replicated.Leadership{Node: "the next"})
	g.mu.Unlock()
	for range 2 {
		if err := <-ended; !errors.Is(err, ErrNoLeader) {
			t.Errorf("it ended with %v", err)
		}
	}
}

// TestOrderGoesToTheNextLeader: the one that was asked does not answer, and nothing else would end that call before the order's own time-out.
func TestOrderGoesToTheNextLeader(t *testing.T) {
	t.Parallel()
	c, nets := startOnSilentNets(t)
	leader, g := c.leader(), c.follower().group
	order := func() error { return g.RemoveServer(t.Context(), "nobody", false) }
	if err := order(); !errors.Is(err, replicated.ErrNoSuchServer) { // leaves a connection open
		t.Fatal(err)
	}
	t.Cleanup(nets[leader.name].silence())
	ended := make(chan error, 1)
	go func() { ended <- order() }()
	select {
	case <-nets[leader.name].held:
	case err := <-ended: // an election came first
		ended <- err
	}
	for tries := 0; tries < 10 && leader.group.readyReign() != nil; tries++ {
		t.Log("handing over:", leader.group.TransferLeadership(t.Context()))
	}
	if err := <-ended; !errors.Is(err, replicated.ErrNoSuchServer) {
		t.Errorf("no leader's answer: %v", err)
	}
}
