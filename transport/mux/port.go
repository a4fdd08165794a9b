package mux

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	handshakeTimeout = 5 * time.Second
	maxHandshakes    = 128
	// maxHandshakesPerHost limits the handshakes from one non-loopback address, so that idle
	// connections from one host cannot lock out the real peers.
	maxHandshakesPerHost = 32
	maxConns             = 1024
)

// Port is an open peer port: the TCP listener through which a node accepts all protocols from other
// nodes, together with the connections that it has accepted or dialed.
type Port struct {
	cfg     Config
	session *sessionKey
	tcp     net.Listener
	warned  Cooldown

	ctx           context.Context // canceled by Close
	cancel        context.CancelFunc
	wg            sync.WaitGroup
	stopFollowing func()        // stops the notifications from cfg.Trust
	slots         chan struct{} // semaphore for incoming handshakes

	mu          sync.Mutex // guards the fields below
	closed      bool
	listeners   map[Protocol]*Listener
	conns       map[*Conn]struct{}
	handshaking map[net.Conn]struct{} // accepted connections that are still in the handshake
}

// Open binds the port and starts accepting. Connections for a protocol are refused until Listener
// has been called for it.
func Open(cfg Config) (*Port, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	session, err := newSessionKey()
	if err != nil {
		return nil, err
	}
	tcp, err := cfg.network().Listen(cfg.Addr)
	if err != nil {
		return nil, err
	}
	p := &Port{
		cfg: cfg, session: session, tcp: tcp, slots: make(chan struct{}, maxHandshakes),
		listeners: map[Protocol]*Listener{}, conns: map[*Conn]struct{}{}, handshaking: map[net.Conn]struct{}{},
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.stopFollowing = cfg.Trust.Follow(p.closeUntrusted)
	p.wg.Add(1)
	go p.accept()
	return p, nil
}

// Addr returns the address that the port is bound to.
func (p *Port) Addr() net.Addr { return p.tcp.Addr() }

// Listener starts serving a protocol. Each protocol can have only one open Listener.
func (p *Port) Listener(protocol Protocol) (*Listener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if p.listeners[protocol] != nil {
		return nil, fmt.Errorf("mux: protocol %d already has a listener", protocol)
	}
	l := &Listener{port: p, protocol: protocol, queue: make(chan *Conn, backlog), done: make(chan struct{})}
	p.listeners[protocol] = l
	return l, nil
}

// Dial connects to a peer and performs the handshake. If expect is not empty, the peer must have
// that server ID. Dial gives up when ctx ends, or after 5 seconds.
func (p *Port) Dial(ctx context.Context, addr string, protocol Protocol, expect string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(p.ctx, cancel)
	defer stop()
	c, err := p.cfg.network().Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	setSocketOptions(c)
	result, err := p.dialHandshakeWithDeadline(ctx, c, protocol, expect)
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("peer %s: %w", addr, err)
	}
	if err := p.adopt(result.peer); err != nil {
		c.Close()
		return nil, fmt.Errorf("peer %s: %w", addr, err)
	}
	return p.track(result)
}

func (p *Port) dialHandshakeWithDeadline(ctx context.Context, c net.Conn, protocol Protocol, expect string) (handshakeResult, error) {
	deadline, _ := ctx.Deadline()
	if err := c.SetDeadline(deadline); err != nil {
		return handshakeResult{}, err
	}
	interrupted := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	result, err := p.dialHandshake(ctx, c, protocol, expect)
	if !interrupted() {
		return result, errors.Join(context.Cause(ctx), err)
	}
	if err != nil {
		return result, err
	}
	return result, c.SetDeadline(time.Time{})
}

// Close stops accepting, closes every listener and connection, and waits for the port's goroutines.
func (p *Port) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		p.wg.Wait()
		return nil
	}
	p.closed = true
	listeners, conns, handshaking := p.listeners, p.conns, p.handshaking
	p.listeners, p.conns, p.handshaking = map[Protocol]*Listener{}, map[*Conn]struct{}{}, map[net.Conn]struct{}{}
	p.mu.Unlock()

	p.stopFollowing()
	p.cancel()
	err := p.tcp.Close()
	for c := range handshaking {
		c.Close()
	}
	for c := range conns {
		c.Close()
	}
	p.wg.Wait()
	for _, l := range listeners {
		l.Close()
	}
	return err
}

func (p *Port) accept() {
	defer p.wg.Done()
	for {
		c, err := p.tcp.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		// The process is probably out of file descriptors. Wait for some to be closed.
		if err != nil {
			p.cfg.Logger.Warn("cannot accept a connection on the peer port", "error", err)
			select {
			case <-time.After(100 * time.Millisecond):
				continue
			case <-p.ctx.Done():
				return
			}
		}
		p.admit(c)
	}
}

// admit starts the handshake of an accepted connection, or closes the connection if a limit has
// been reached.
func (p *Port) admit(c net.Conn) {
	p.mu.Lock()
	full := p.closed || len(p.conns)+len(p.handshaking) >= maxConns || p.hostAtLimitLocked(c)
	if !full {
		select {
		case p.slots <- struct{}{}:
			p.handshaking[c] = struct{}{}
			p.wg.Add(1)
		default:
			full = true
		}
	}
	p.mu.Unlock()
	if full {
		c.Close()
		return
	}
	go p.handleAccepted(c)
}

// hostAtLimitLocked reports whether the remote host of c has maxHandshakesPerHost handshakes in
// progress. Loopback is exempt, because all nodes of a development cluster share it. The caller
// must hold p.mu.
func (p *Port) hostAtLimitLocked(c net.Conn) bool {
	host := hostOf(c)
	if host.IsLoopback() {
		return false
	}
	n := 0
	for other := range p.handshaking {
		if hostOf(other).Equal(host) {
			n++
		}
	}
	return n >= maxHandshakesPerHost
}

func hostOf(c net.Conn) net.IP {
	if a, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return a.IP
	}
	return nil
}

// handleAccepted performs the handshake of an accepted connection and passes it to its protocol's
// Listener.
func (p *Port) handleAccepted(c net.Conn) {
	defer p.wg.Done()
	defer func() { <-p.slots }()
	setSocketOptions(c)
	result, err := p.acceptHandshakeWithDeadline(c)
	p.mu.Lock()
	delete(p.handshaking, c)
	p.mu.Unlock()
	if err != nil {
		c.Close()
		p.logRefusal(c, err)
		return
	}
	l := p.listener(result.protocol)
	if l == nil { // the listener was closed during the handshake
		c.Close()
		return
	}
	if err := p.adopt(result.peer); err != nil {
		c.Close()
		p.logRefusal(c, err)
		return
	}
	conn, err := p.track(result)
	if err != nil {
		return
	}
	select {
	case l.queue <- conn:
		select {
		// The listener was closed concurrently, so drain its queue again.
		case <-l.done:
			l.Close()
		default:
		}
	default:
		conn.Close()
	}
}

func (p *Port) acceptHandshakeWithDeadline(c net.Conn) (handshakeResult, error) {
	ctx, cancel := context.WithTimeout(p.ctx, handshakeTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	if err := c.SetDeadline(deadline); err != nil {
		return handshakeResult{}, err
	}
	result, err := p.acceptHandshake(ctx, c)
	if err != nil {
		return handshakeResult{}, err
	}
	return result, c.SetDeadline(time.Time{})
}

// logRefusal logs a failed handshake. Configuration errors, which need an operator, are
// rate-limited warnings. Port scans and crashed peers are logged at debug level or not at all.
func (p *Port) logRefusal(c net.Conn, err error) {
	if errors.Is(err, io.EOF) {
		return
	}
	remote := c.RemoteAddr().String()
	// The key of the cooldown leaves out the error's text, which may include the remote port.
	causes := []error{ErrSecret, ErrCluster, ErrVersion, ErrTLS}
	cause := slices.IndexFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
	if cause >= 0 && p.warned.Over(causes[cause].Error()+hostOf(c).String()) {
		p.cfg.Logger.Warn("refused a peer connection; repeats are not logged for one minute", "remote", remote, "error", err)
		return
	}
	p.cfg.Logger.Debug("refused a peer connection", "remote", remote, "error", err)
}

// adopt adopts the peer's cluster ID if this server has none. It then checks again that the IDs
// match, because a concurrent handshake may have adopted a different one.
func (p *Port) adopt(peer Identity) error {
	local := p.cfg.Local()
	if peer.Cluster != "" && p.cfg.Adopt != nil && local.Cluster == "" {
		if err := p.cfg.Adopt(peer.Cluster, peer); err != nil {
			return fmt.Errorf("%w: %w", ErrCluster, err)
		}
		local = p.cfg.Local()
	}
	if st, text := checkPeer(local, peer, ""); st != statusOK {
		return statusError(st, text)
	}
	return nil
}

func (p *Port) listener(protocol Protocol) *Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listeners[protocol]
}

func (p *Port) unlisten(l *Listener) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listeners[l.protocol] == l {
		delete(p.listeners, l.protocol)
	}
}

// track registers an established connection and returns it. It fails if the port was closed or the
// connection's secret was removed during the handshake.
func (p *Port) track(result handshakeResult) (*Conn, error) {
	c := &Conn{Conn: result.conn, Peer: result.peer, keys: result.keys, port: p}
	p.mu.Lock()
	p.conns[c] = struct{}{}
	closed := p.closed
	p.mu.Unlock()
	// Check the secrets after registering the connection, so that a concurrent Trust.Replace cannot
	// miss it.
	if closed {
		c.Close()
		return nil, ErrClosed
	}
	if !p.trusts(c) {
		c.Close()
		return nil, ErrSecret
	}
	return c, nil
}

// trusts reports whether the secrets that authenticated c are still accepted.
func (p *Port) trusts(c *Conn) bool {
	current := p.cfg.Trust.keyring()
	for _, k := range c.keys {
		if !current.accepts(k) {
			return false
		}
	}
	return true
}

// closeUntrusted closes the connections that were authenticated with a secret that has been
// removed. That locks out anyone who has only the old secret. Real peers reconnect with the new
// one.
func (p *Port) closeUntrusted() {
	var dropped []*Conn
	p.mu.Lock()
	for c := range p.conns {
		if !p.trusts(c) {
			dropped = append(dropped, c)
		}
	}
	p.mu.Unlock()
	for _, c := range dropped {
		c.Close()
	}
	if len(dropped) > 0 {
		p.cfg.Logger.Info("closed the peer connections that used a cluster secret that has been removed", "connections", len(dropped))
	}
}

func (p *Port) untrack(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}
