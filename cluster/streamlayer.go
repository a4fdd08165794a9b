package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/transport/mux"
)

// streamLayer implements raft.StreamLayer on the peer port, which carries Raft and the other
// protocols between nodes. It tracks inbound and outbound connections, because Raft's transport
// does not close connections that are in use.
type streamLayer struct {
	g            *Group
	listener     *mux.Listener // nil if this layer only dials
	bulkListener *mux.Listener // for bulkTransport; nil if this layer only dials
	ctx          context.Context
	cancel       context.CancelFunc

	mu             sync.Mutex // guards the fields below
	conns          map[*trackedConn]struct{}
	closed         bool
	acceptedFrom   map[string]int // number of inbound connections by server ID
	acceptedClosed chan struct{}  // closed and replaced when an inbound connection closes
}

// trackedConn is a connection that belongs to a streamLayer.
type trackedConn struct {
	*mux.Conn
	pacer *connPacer // nil if writes are not paced
	layer *streamLayer
	from  string // the server that dialed, or "" for an outbound connection
}

func newStreamLayer(g *Group, l *mux.Listener) *streamLayer {
	s := &streamLayer{g: g, listener: l, conns: map[*trackedConn]struct{}{}, acceptedFrom: map[string]int{}, acceptedClosed: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Dial implements raft.StreamLayer. The address is a server ID (see serverAddressProvider).
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := s.dial(s.ctx, string(address), mux.ProtocolRaft, timeout)
	if err != nil {
		return nil, err // avoid returning a typed nil
	}
	c.pacer = newConnPacer(0)
	c.pacer.distant = s.g.isInOtherSite(raft.ServerID(address))
	return c, nil
}

// dial connects to a server. It gives up when ctx is done or closeOutbound is called.
func (s *streamLayer) dial(ctx context.Context, server string, protocol mux.Protocol, timeout time.Duration) (*trackedConn, error) {
	ctx, cancel := context.WithTimeout(ctx, min(timeout, dialTimeout))
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	c, err := s.g.dial(ctx, server, protocol)
	if err != nil {
		return nil, err
	}
	return s.track(c, "")
}

// dialTimeout limits a dial to an unresponsive host to less than Raft's timeout for a response.
const dialTimeout = 2 * time.Second

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	if s.listener == nil {
		<-s.ctx.Done()
		return nil, net.ErrClosed
	}
	c, err := s.listener.AcceptConn()
	if err != nil {
		return nil, err
	}
	tracked, err := s.track(c, c.Peer.Server)
	if err != nil {
		return nil, err
	}
	return tracked, nil
}

func (s *streamLayer) track(c *mux.Conn, from string) (*trackedConn, error) {
	lc := &trackedConn{Conn: c, layer: s, from: from}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || from == "" && s.ctx.Err() != nil {
		c.Close()
		return nil, net.ErrClosed
	}
	s.conns[lc] = struct{}{}
	if from != "" {
		s.acceptedFrom[from]++
	}
	return lc, nil
}

// acceptedCount returns the number of open inbound connections from server. A connection counts
// until all of its requests have been handled.
func (s *streamLayer) acceptedCount(server string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acceptedFrom[server]
}

// awaitDisconnect waits until all inbound connections from server are closed. It returns false if
// some are still open after the timeout.
func (s *streamLayer) awaitDisconnect(ctx context.Context, server string, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		s.mu.Lock()
		open, closed := s.acceptedFrom[server], s.acceptedClosed
		s.mu.Unlock()
		if open == 0 {
			return true
		}
		select {
		case <-closed:
		case <-ctx.Done():
			return false
		}
	}
}

// closeOutbound closes all outbound connections and prevents new ones.
func (s *streamLayer) closeOutbound() {
	s.mu.Lock()
	s.cancel()
	var outbound []*trackedConn
	for c := range s.conns {
		if c.from == "" {
			outbound = append(outbound, c)
		}
	}
	s.mu.Unlock()
	for _, c := range outbound {
		c.Conn.Close() // Raft untracks the connection by calling Close
	}
}

// closeInboundFrom closes all inbound connections from server.
func (s *streamLayer) closeInboundFrom(server string) {
	s.mu.Lock()
	var accepted []*trackedConn
	for c := range s.conns {
		if c.from == server {
			accepted = append(accepted, c)
		}
	}
	s.mu.Unlock()
	for _, c := range accepted {
		c.Conn.Close() // Raft untracks the connection by calling Close
	}
}

// Close implements net.Listener. It also closes all connections.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	s.cancel()
	s.closed = true
	conns := s.conns
	s.conns, s.acceptedFrom = map[*trackedConn]struct{}{}, map[string]int{}
	s.mu.Unlock()
	for c := range conns {
		c.Conn.Close()
	}
	var errs []error
	for _, l := range []*mux.Listener{s.listener, s.bulkListener} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// Addr implements net.Listener. It returns the advertised address.
func (s *streamLayer) Addr() net.Addr { return peerAddr(s.g.peerAddr) }

// Close closes the connection. If it was the last one from its server, that server's process may
// have exited, which triggers a check for fast failover.
func (c *trackedConn) Close() error {
	if c.layer.untrack(c) {
		c.layer.g.suspectExit(c.from)
	}
	return c.Conn.Close()
}

// untrack stops tracking c, and reports whether c was the last inbound connection from its server.
func (s *streamLayer) untrack(c *trackedConn) (last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, tracked := s.conns[c]; !tracked {
		return false
	}
	delete(s.conns, c)
	if c.from == "" {
		return false
	}
	if s.acceptedFrom[c.from]--; s.acceptedFrom[c.from] == 0 {
		delete(s.acceptedFrom, c.from)
		last = true
	}
	close(s.acceptedClosed)
	s.acceptedClosed = make(chan struct{})
	return last
}

type peerAddr string

func (peerAddr) Network() string { return "tcp" }

func (a peerAddr) String() string { return string(a) }

// serverAddressProvider makes Raft dial server IDs instead of addresses. A server that has moved is
// then found at the address that it gossips, and another server at its old address is not mistaken
// for it.
//
// Raft also puts this node's own result into its requests, and the receiver records a vote under
// it. It grants a repeated request for the same term without looking at the candidate's log, so a
// real address would pass the vote on to a server that inherits the address. The receiver only
// compares the value, so versions that send their address can be in the same cluster.
type serverAddressProvider struct{}

// ServerAddr implements raft.ServerAddressProvider.
func (serverAddressProvider) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// peerAddress returns the address of a server's peer port. It prefers the gossiped address of a
// live server, then the address in the Raft configuration, and then the last gossiped address.
func (g *Group) peerAddress(server string) (string, error) {
	meta, alive, known := g.gossip.Member(server)
	if alive {
		return meta.Peer, nil
	}
	for _, s := range g.configuration() {
		if string(s.ID) == server {
			return string(s.Address), nil
		}
	}
	if known {
		return meta.Peer, nil
	}
	return "", replicated.ErrNoSuchServer
}

func (g *Group) dial(ctx context.Context, server string, protocol mux.Protocol) (*mux.Conn, error) {
	addr, err := g.peerAddress(server)
	if err != nil {
		return nil, err
	}
	return g.port.Dial(ctx, addr, protocol, server)
}
