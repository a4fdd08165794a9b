package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/mux"
)

// silentNet is a mux.Network that can make a node unresponsive. The node still receives requests,
// but its writes on accepted connections block. It also counts dials.
type silentNet struct {
	inner        mux.Network // nil for TCP
	dials        atomic.Int64
	writeBlocked chan struct{} // signaled when a write blocks

	mu   sync.Mutex    // guards gate
	gate chan struct{} // writes wait for it unless it is nil
}

// silence blocks the node's writes on accepted connections until end is called.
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

// Listen implements mux.Network.
func (n *silentNet) Listen(addr string) (net.Listener, error) {
	if n.inner != nil {
		l, err := n.inner.Listen(addr)
		return silentListener{l, n}, err
	}
	l, err := net.Listen("tcp", addr)
	return silentListener{l, n}, err
}

// Dial implements mux.Network.
func (n *silentNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.dials.Add(1)
	if n.inner != nil {
		return n.inner.Dial(ctx, addr)
	}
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
		case c.net.writeBlocked <- struct{}{}:
		case <-gate:
		}
		<-gate
	}
	return c.Conn.Write(b)
}

// startOnSilentNets starts three simulated nodes, and returns their networks by node name.
func startOnSilentNets(t *testing.T) (*testCluster, map[string]*silentNet) {
	t.Helper()
	nets := map[string]*silentNet{}
	return newSimulatedCluster(t, 3, useSilentNet(nets)).start(), nets
}

// useSilentNet returns a function that gives a node a silentNet, and records it in nets.
func useSilentNet(nets map[string]*silentNet) func(*Config) {
	return func(cfg *Config) {
		nets[cfg.NodeID] = &silentNet{inner: cfg.Network, writeBlocked: make(chan struct{})}
		cfg.Network = nets[cfg.NodeID]
	}
}

// TestReadsWithASilentFollower checks that reads succeed with one follower, and that the
// unresponsive one causes only a few dials.
func TestReadsWithASilentFollower(t *testing.T) {
	t.Parallel()
	nets := map[string]*silentNet{}
	c := startWithFixedLeader(t, useSilentNet(nets))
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
		t.Errorf("the leader dialed %d times for %d reads, want at most one dial per 20 reads", dials, reads)
	}
	end()
}

// TestRequestsToTheOldLeaderAreCanceled checks that requests to an unresponsive leader end as soon
// as the next leader is known, instead of timing out.
func TestRequestsToTheOldLeaderAreCanceled(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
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
			<-nets[leader.name].writeBlocked
		}
		g.mu.Lock()
		g.leaderCtx.update(g.ctx, replicated.Leadership{Node: "the next"})
		g.mu.Unlock()
		for range 2 {
			if err := <-ended; !errors.Is(err, ErrNoLeader) {
				t.Errorf("request to the old leader = %v, want ErrNoLeader", err)
			}
		}
	})
}

// TestAdminRequestMovesToTheNextLeader sends a request to a leader that does not respond. Only the
// leader change can end that call before adminTimeout.
func TestAdminRequestMovesToTheNextLeader(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, nets := startOnSilentNets(t)
		leader, g := c.leader(), c.follower().group
		request := func() error { return g.RemoveServer(t.Context(), "nobody", false) }
		// This first request leaves a connection in the pool.
		if err := request(); !errors.Is(err, replicated.ErrNoSuchServer) {
			t.Fatalf("RemoveServer(unknown server) = %v, want ErrNoSuchServer", err)
		}
		t.Cleanup(nets[leader.name].silence())
		ended := make(chan error, 1)
		go func() { ended <- request() }()
		synctest.Wait()
		if len(ended) > 0 {
			t.Fatalf("the request to the silent leader returned %v", <-ended)
		}
		began := time.Now()
		mustSucceed(t, leader.group.TransferLeadership(t.Context()))
		if err := <-ended; !errors.Is(err, replicated.ErrNoSuchServer) {
			t.Errorf("RemoveServer(unknown server) = %v, want ErrNoSuchServer from the next leader", err)
		}
		if took := time.Since(began); took >= adminTimeout {
			t.Errorf("the request took %v, so it has waited for its timeout", took)
		}
	})
}
