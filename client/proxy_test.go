package client_test

import (
	"bytes"
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/client/clienttest"
)

// proxy is a TCP proxy in front of the broker that injects network faults.
type proxy struct {
	listener net.Listener
	broker   string
	all      sync.WaitGroup

	mu        sync.Mutex // guards the fields below and those of each proxiedConn
	changed   *sync.Cond // broadcast on every change
	stalled   bool
	held      []byte   // see Holds
	swallow   string   // see Swallow
	swallowed int      // connections that Swallow has silenced
	masks     []string // see Mask
	hides     bool     // see HideConsumerCancel
	returns   int      // see Returns
	conns     map[*proxiedConn]bool
	accepted  int // connections accepted so far
}

// proxiedConn is one connection through the proxy.
type proxiedConn struct {
	client, broker net.Conn
	cut            bool
	stranded       bool // only the client's side has been closed
}

func newProxy(t testing.TB, b *clienttest.Broker) *proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// Mask the capability triagemq.known_hosts, or the client would learn the broker's address and
	// bypass the proxy.
	p := &proxy{listener: listener, broker: b.URL[strings.Index(b.URL, "@")+1:], conns: map[*proxiedConn]bool{}, masks: []string{"triagemq.known_hosts"}}
	p.changed = sync.NewCond(&p.mu)
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		p.accept()
	}()
	t.Cleanup(func() {
		_ = listener.Close()
		<-accepting
		p.Cut()
		p.all.Wait()
	})
	return p
}

func (p *proxy) URL() string { return "amqp://guest:guest@" + p.listener.Addr().String() }

// Stall holds back all data on current and future connections until Resume, like a firewall that
// drops packets.
func (p *proxy) Stall()  { p.change(func() { p.stalled = true }) }
func (p *proxy) Resume() { p.change(func() { p.stalled = false }) }

// Holds reports whether a stall has held back data that contains text.
func (p *proxy) Holds(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Contains(p.held, []byte(text))
}

// Cut closes all connections.
func (p *proxy) Cut() {
	p.change(func() {
		for x := range p.conns {
			x.cut = true
			_, _ = x.client.Close(), x.broker.Close()
		}
	})
}

// Strand closes the client's side of all connections. The broker's side stays open and idle.
func (p *proxy) Strand() {
	p.change(func() {
		for x := range p.conns {
			x.stranded = true
			_ = x.client.Close()
		}
	})
}

// Swallow makes a connection discard all data in one direction once text appears in it. An empty
// text turns that off.
func (p *proxy) Swallow(text string) { p.change(func() { p.swallow = text }) }

// Swallowed returns how many connections Swallow has silenced.
func (p *proxy) Swallowed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.swallowed
}

// Mask corrupts the first byte of text wherever it passes through, on current and future
// connections. Tests use it to hide a capability or a header from the client.
func (p *proxy) Mask(text string) { p.change(func() { p.masks = append(p.masks, text) }) }

// Unmask reverses Mask.
func (p *proxy) Unmask(text string) {
	p.change(func() { p.masks = slices.DeleteFunc(p.masks, func(m string) bool { return m == text }) })
}

// HideConsumerCancel drops the basic.cancel frames that the broker sends.
func (p *proxy) HideConsumerCancel() { p.change(func() { p.hides = true }) }

// withoutConsumerCancel removes a basic.cancel frame from b.
func withoutConsumerCancel(b []byte) []byte {
	const headerBytes, basicCancel = 7, "\x00\x3c\x00\x1e"
	i := bytes.Index(b, []byte(basicCancel))
	if i < headerBytes {
		return b
	}
	end := i + int(binary.BigEndian.Uint32(b[i-4:])) + 1
	return slices.Delete(b, i-headerBytes, end)
}

// Returns returns how many publishes the broker has returned.
func (p *proxy) Returns() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.returns
}

// Open returns the number of open connections.
func (p *proxy) Open() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// Accepted returns the number of connections accepted so far.
func (p *proxy) Accepted() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// change calls what with p.mu held, and then wakes the stalled connections.
func (p *proxy) change(what func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	what()
	p.changed.Broadcast()
}

func (p *proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		broker, err := net.Dial("tcp", p.broker)
		if err != nil {
			_ = client.Close()
			continue
		}
		x := &proxiedConn{client: client, broker: broker}
		p.change(func() {
			p.accepted++
			p.conns[x] = true
		})
		p.all.Go(func() { p.serve(x) })
	}
}

func (p *proxy) serve(x *proxiedConn) {
	var up sync.WaitGroup
	up.Go(func() {
		p.forward(x, x.client, x.broker)
		p.change(func() {
			if !x.stranded {
				_ = x.broker.Close()
			}
		})
	})
	p.forward(x, x.broker, x.client)
	_, _ = x.client.Close(), x.broker.Close()
	up.Wait()
	p.change(func() { delete(p.conns, x) })
}

// forward copies data until reading from the source fails. It ignores write errors.
func (p *proxy) forward(x *proxiedConn, from, to net.Conn) {
	b, swallowing := make([]byte, 32<<10), false
	for {
		n, err := from.Read(b)
		p.mu.Lock()
		if !swallowing && p.swallow != "" && bytes.Contains(b[:n], []byte(p.swallow)) {
			swallowing = true
			p.swallowed++
		}
		for _, text := range p.masks {
			if i := bytes.Index(b[:n], []byte(text)); i >= 0 {
				b[i] = '?'
			}
		}
		p.returns += bytes.Count(b[:n], []byte("NO_ROUTE"))
		if p.hides && from == x.broker {
			n = len(withoutConsumerCancel(b[:n]))
		}
		if p.stalled {
			p.held = append(p.held, b[:n]...)
		}
		for p.stalled && !x.cut {
			p.changed.Wait()
		}
		p.mu.Unlock()
		if !swallowing {
			_, _ = to.Write(b[:n])
		}
		if err != nil {
			return
		}
	}
}
