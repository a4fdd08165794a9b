package workload

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// proxy is a TCP proxy to a broker, whose connections can be cut and stalled.
type proxy struct {
	listener net.Listener
	broker   string
	accepts  sync.WaitGroup
	copiers  sync.WaitGroup
	passed   atomic.Int64 // bytes in both directions
	gate     sync.RWMutex // write-locked during a stall
	hold     atomic.Pointer[hold]

	mu   sync.Mutex // guards open
	open map[net.Conn]struct{}
}

func newProxy(t testing.TB, broker string) *proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{listener: listener, broker: broker, open: map[net.Conn]struct{}{}}
	p.accepts.Go(p.accept)
	t.Cleanup(func() {
		_ = listener.Close()
		p.accepts.Wait()
		p.cut()
		p.copiers.Wait()
	})
	return p
}

func (p *proxy) url() string { return "amqp://guest:guest@" + p.listener.Addr().String() }

// cut closes all connections.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		_ = c.Close()
	}
}

// stall blocks the traffic of existing and new connections until resume is called.
func (p *proxy) stall() (resume func()) {
	p.gate.Lock()
	return p.gate.Unlock
}

// hold keeps back the data that contains a text, and everything behind it on its connection.
type hold struct {
	text      []byte
	isReached atomic.Bool // some data is being kept back
	released  chan struct{}
}

// holdAt starts a hold. The caller must release it.
func (p *proxy) holdAt(text string) *hold {
	h := &hold{text: []byte(text), released: make(chan struct{})}
	p.hold.Store(h)
	return h
}

func (h *hold) release() { close(h.released) }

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
		p.mu.Lock()
		p.open[client], p.open[broker] = struct{}{}, struct{}{}
		p.mu.Unlock()
		p.copiers.Go(func() { p.forward(client, broker) })
		p.copiers.Go(func() { p.forward(broker, client) })
	}
}

func (p *proxy) forward(from, to net.Conn) {
	for b := make([]byte, 32<<10); ; {
		n, err := from.Read(b)
		if h := p.hold.Load(); h != nil && bytes.Contains(b[:n], h.text) {
			h.isReached.Store(true)
			<-h.released
		}
		p.gate.RLock()
		_, _ = to.Write(b[:n])
		p.gate.RUnlock()
		p.passed.Add(int64(n))
		if err != nil {
			break
		}
	}
	_, _ = from.Close(), to.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, from)
}
