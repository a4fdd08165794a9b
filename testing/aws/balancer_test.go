package aws

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// The balancer removes a node after probesToRemove failed probes in a row, so its view lags by
// about a second.
const (
	probeInterval  = 100 * time.Millisecond
	probesToRemove = 10
)

// balancer is a TCP proxy for the SQS port that follows /readyz with a delay. Like a Kubernetes
// service, it does not move the connections of a node that it has removed. It prefers the node with
// the fewest connections, which is the hardest case, because a stopped node has none.
type balancer struct {
	listener net.Listener
	nodes    []*harness.Node
	// redispatch makes it try the next node if one refuses a connection, which a Kubernetes service
	// does not do.
	redispatch bool

	mu       sync.Mutex // guards the fields below
	failures map[*harness.Node]int
	carried  map[*harness.Node]int // open connections
}

// startBalancer starts a balancer that runs until the test ends.
func startBalancer(t *testing.T, nodes []*harness.Node, redispatch bool) *balancer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	b := &balancer{
		listener: listener, nodes: nodes, redispatch: redispatch,
		failures: map[*harness.Node]int{}, carried: map[*harness.Node]int{},
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		listener.Close()
		wg.Wait()
	})
	for _, n := range nodes {
		wg.Go(func() { b.probe(ctx, n) })
	}
	wg.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { b.proxy(ctx, client) })
		}
	})
	return b
}

func (b *balancer) probe(ctx context.Context, n *harness.Node) {
	ticker := time.NewTicker(probeInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		err := n.Ready(ctx)
		b.mu.Lock()
		b.failures[n]++
		if err == nil {
			b.failures[n] = 0
		}
		b.mu.Unlock()
		<-ticker.C
	}
}

// awaitAllNodes waits until the last probe of every node has succeeded.
func (b *balancer) awaitAllNodes(ctx context.Context) error {
	return harness.Poll(ctx, func() error {
		b.mu.Lock()
		defer b.mu.Unlock()
		for n, failures := range b.failures {
			if failures > 0 {
				return errors.New(n.Name + " has failed its probe")
			}
		}
		return nil
	})
}

// candidates returns the nodes to try for a new connection, in order.
func (b *balancer) candidates() []*harness.Node {
	b.mu.Lock()
	defer b.mu.Unlock()
	removed := func(n *harness.Node) bool { return b.failures[n] >= probesToRemove }
	nodes := slices.DeleteFunc(slices.Clone(b.nodes), removed)
	if len(nodes) == 0 {
		nodes = slices.Clone(b.nodes) // No node is ready during an election.
	}
	slices.SortFunc(nodes, func(m, n *harness.Node) int { return b.carried[m] - b.carried[n] })
	if !b.redispatch {
		return nodes[:1]
	}
	return nodes
}

func (b *balancer) count(n *harness.Node, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.carried[n] += change
}

func (b *balancer) proxy(ctx context.Context, client net.Conn) {
	defer client.Close()
	for _, n := range b.candidates() {
		server, err := net.Dial("tcp", n.SQS)
		if err == nil {
			b.count(n, 1)
			splice(ctx, client, server)
			b.count(n, -1)
			return
		}
	}
}

// splice copies data in both directions until one side or ctx ends, and closes both sides.
func splice(ctx context.Context, client, server net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	forward := func(to, from net.Conn) {
		io.Copy(to, from)
		cancel()
	}
	wg.Go(func() { forward(server, client) })
	wg.Go(func() { forward(client, server) })
	<-ctx.Done()
	client.Close()
	server.Close()
	wg.Wait()
}
