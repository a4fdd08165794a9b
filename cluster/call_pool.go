package cluster

import (
	"sync"
	"time"

	"github.com/triagemq/triagemq/transport/mux"
)

const (
	// maxIdleCallConns is the number of idle connections to one server that are kept. Several
	// background polls and a status request can coincide.
	maxIdleCallConns = 4
	// callReuseMax is how long a connection may be idle and still be reused. It is well below
	// callIdleTimeout, so that the peer does not close a connection just as a call begins.
	callReuseMax = callIdleTimeout / 2
)

// callPool keeps idle call connections for reuse.
type callPool struct {
	mu     sync.Mutex // guards the fields below
	idle   map[string][]idleCallConn
	closed bool
}

type idleCallConn struct {
	*mux.Conn
	since time.Time
}

// get returns an idle connection that the peer has not closed, or nil if there is none.
func (p *callPool) get(server string) (*mux.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	for idle := p.idle[server]; len(idle) > 0; idle = p.idle[server] {
		c := idle[len(idle)-1]
		p.idle[server] = idle[:len(idle)-1]
		if time.Since(c.since) < callReuseMax && c.Quiet() {
			return c.Conn, nil
		}
		c.Close()
	}
	return nil, nil
}

func (p *callPool) put(server string, c *mux.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[server]) >= maxIdleCallConns {
		c.Close()
		return
	}
	p.idle[server] = append(p.idle[server], idleCallConn{c, time.Now()})
}

// discard closes the idle connections to a server.
func (p *callPool) discard(server string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle[server] {
		c.Close()
	}
	delete(p.idle, server)
}

func (p *callPool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, idle := range p.idle {
		for _, c := range idle {
			c.Close()
		}
	}
}
