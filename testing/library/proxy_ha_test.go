//go:build ha

package library

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// proxyHost is the address of a proxy. The nodes must have it as their --advertise-host, or a
// library would learn their own addresses and bypass the proxy.
const proxyHost = "127.0.0.2"

// proxy forwards the AMQP ports of a cluster.
type proxy struct {
	relays sync.WaitGroup

	mu    sync.Mutex // guards conns
	conns []*proxiedConn
}

// proxiedConn is one connection through the proxy.
type proxiedConn struct {
	client, node net.Conn
	dropsReplies atomic.Bool
}

func proxyAddr(n *harness.Node) string {
	_, port, _ := net.SplitHostPort(n.AMQP) // The addresses of a node are valid.
	return net.JoinHostPort(proxyHost, port)
}

// openProxy starts a proxy, and stops it when the test ends.
func openProxy(t *testing.T, nodes []*harness.Node) *proxy {
	p := &proxy{}
	var acceptors sync.WaitGroup
	t.Cleanup(func() { // This runs after the listeners are closed.
		acceptors.Wait()
		p.closeConnections()
		p.relays.Wait()
	})
	for _, n := range nodes {
		listener := must(net.Listen("tcp", proxyAddr(n)))(t)
		t.Cleanup(func() { listener.Close() })
		acceptors.Go(func() { p.accept(listener, n.AMQP) })
	}
	return p
}

func (p *proxy) accept(listener net.Listener, target string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		node, err := net.Dial("tcp", target)
		if err != nil {
			client.Close()
			continue
		}
		c := &proxiedConn{client: client, node: node}
		p.mu.Lock()
		p.conns = append(p.conns, c)
		p.mu.Unlock()
		p.relays.Go(func() { c.relay(node, client) })
		p.relays.Go(func() { c.relay(c, node) })
	}
}

// dropReplies makes the present connections discard everything that the nodes send.
func (p *proxy) dropReplies() {
	for _, c := range p.connections() {
		c.dropsReplies.Store(true)
	}
}

func (p *proxy) closeConnections() {
	for _, c := range p.connections() {
		c.close()
	}
}

func (p *proxy) connections() []*proxiedConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.conns
}

func (c *proxiedConn) relay(to io.Writer, from io.Reader) {
	_, _ = io.Copy(to, from) // Any error ends the connection.
	c.close()
}

// Write passes a node's data to the client, or drops it.
func (c *proxiedConn) Write(data []byte) (int, error) {
	if c.dropsReplies.Load() {
		return len(data), nil
	}
	return c.client.Write(data)
}

func (c *proxiedConn) close() {
	c.client.Close()
	c.node.Close()
}
