package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/transport/mux"
)

// network simulates TCP between hosts. Data on one connection arrives in order or not at all, but
// different connections can overtake each other. A link can be cut in one direction. Data on it
// then waits, and is retransmitted after the heal, unless either end has timed out.
//
// One lock guards hosts, links and connections. Nothing blocks while holding it, and all waiting is
// done on channels.
type network struct {
	mu        sync.Mutex // guards the fields below and all connections
	rng       *rand.Rand
	latency   time.Duration // one way, between any two hosts
	hosts     map[string]*host
	cuts      map[link]int  // number of active faults that cut each link
	rejecting map[link]bool // cut links on which sending fails at once
	cutAt     map[link]time.Time
	slow      map[*host]time.Duration // maximum extra latency
	conns     map[*conn]struct{}      // both ends of each connection
	// reachable is closed and replaced whenever a link or host may have become reachable.
	reachable chan struct{}
}

// link is one direction between two hosts.
type link struct{ from, to *host }

func (l link) reverse() link { return link{l.to, l.from} }

// siteDistance is the extra one-way latency between two sites.
const siteDistance = 40 * time.Millisecond

func (l link) distance() time.Duration {
	if l.from.site == l.to.site {
		return 0
	}
	return siteDistance
}

// host is the network side of a machine. Each process on it has its own endpoint.
type host struct {
	ip         string
	site       string
	endpoint   *endpoint // of the running process; if nil, connections are refused
	poweredOff bool      // the host does not respond at all
	frozen     bool      // the process neither sends nor receives
	// rate is the bandwidth in each direction, in bytes per second. 0 means unlimited.
	rate                  int
	sendIdle, receiveIdle time.Time // when each direction has transmitted its queued data
	listeners             map[int]*listener
	lastPort              int // last ephemeral port in use
}

// These constants model Linux with the socket options of transport/mux. A connection times out if
// sent data is not acknowledged for 8 s, or after 5 s of idleness and 5 keep-alive probes. Lost
// data is retransmitted within a second.
const (
	connTimeoutMin = 8 * time.Second
	connTimeoutMax = 10 * time.Second
	retransmission = time.Second
	keepAlive      = 5 * time.Second
	firstPort      = 32768
	backlogMax     = 128
	windowBytes    = 4 << 20 // maximum of sent and unread data
	networkName    = "simulated"
)

func newNetwork(rng *rand.Rand, latency time.Duration) *network {
	return &network{
		rng: rng, latency: latency, hosts: map[string]*host{}, cuts: map[link]int{}, rejecting: map[link]bool{}, cutAt: map[link]time.Time{}, slow: map[*host]time.Duration{},
		conns: map[*conn]struct{}{}, reachable: make(chan struct{}),
	}
}

func (n *network) addHost(ip string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{ip: ip, listeners: map[int]*listener{}, lastPort: firstPort}
	n.hosts[ip] = h
	return h
}

// boot powers a host on, and returns the endpoint for a new process.
func (n *network) boot(h *host) *endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	h.endpoint = &endpoint{network: n, host: h}
	if h.poweredOff {
		h.poweredOff = false
		n.healLocked()
	}
	return h.endpoint
}

// shutdown disconnects a process from the network. If power is true, the host stays powered on, and
// its kernel closes the connections. Otherwise, the peers time out.
func (n *network) shutdown(s *endpoint, power bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	if s.host.endpoint == s {
		s.host.endpoint, s.host.listeners, s.host.poweredOff = nil, map[int]*listener{}, !power
	}
	for c := range n.conns {
		if c.endpoint == s && power {
			c.closeLocked()
		} else if c.endpoint == s {
			c.breakLocked(net.ErrClosed)
		}
	}
	for _, other := range n.hosts {
		if !power && other != s.host {
			n.scheduleTimeoutLocked(link{other, s.host}, time.Now())
		}
	}
}

// cut cuts one direction between two hosts until heal is called. If reject is set, senders get an
// error at once. Otherwise, their data is silently held back.
func (n *network) cut(l link, reject bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rejecting[l] = reject
	if n.cuts[l]++; n.cuts[l] > 1 {
		return
	}
	now := time.Now()
	n.cutAt[l] = now
	n.scheduleTimeoutLocked(l, now)
	n.scheduleTimeoutLocked(l.reverse(), now)
}

func (n *network) heal(l link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[l]--; n.cuts[l] == 0 {
		delete(n.cuts, l)
		delete(n.cutAt, l)
		delete(n.rejecting, l)
		n.healLocked()
	}
}

// freeze blocks or unblocks all traffic of a host. Blocked data waits.
func (n *network) freeze(h *host, frozen bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h.frozen = frozen
	if !frozen {
		n.healLocked()
	}
}

// slowDown adds a random latency of up to by to a host's traffic. A value of 0 ends the fault.
func (n *network) slowDown(h *host, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[h] = by
}

// isOpenLocked reports whether data that is sent on l now will arrive.
func (n *network) isOpenLocked(l link) bool {
	return n.cuts[l] == 0 && !l.from.poweredOff && !l.to.poweredOff && !l.from.frozen && !l.to.frozen
}

// healLocked retransmits the data that was held back on links that are open again. It also resets
// connections whose other end has timed out.
func (n *network) healLocked() {
	for c := range n.conns {
		if c.broken != nil || !n.isOpenLocked(link{c.remote, c.local}) {
			continue
		}
		c.in.releaseLocked(time.Now().Add(n.randomDurationLocked(retransmission)))
		if c.peer.broken != nil && !c.in.hasEOFLocked() {
			c.in.addLocked(segment{err: syscall.ECONNRESET, at: time.Now().Add(n.randomDurationLocked(keepAlive))})
		}
	}
	close(n.reachable)
	n.reachable = make(chan struct{})
}

// scheduleTimeoutLocked makes the connections from l.from to l.to time out, unless the fault that
// began at cutAt is healed first. A cut in either direction breaks a connection.
func (n *network) scheduleTimeoutLocked(l link, cutAt time.Time) {
	time.AfterFunc(connTimeoutMin+n.randomDurationLocked(connTimeoutMax-connTimeoutMin), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cutAt[l] != cutAt && n.cutAt[l.reverse()] != cutAt && !l.to.poweredOff {
			return
		}
		for c := range n.conns {
			if c.local == l.from && c.remote == l.to && !c.created.After(cutAt) && c.broken == nil {
				c.breakLocked(syscall.ETIMEDOUT)
			}
		}
	})
}

func (n *network) randomDurationLocked(limit time.Duration) time.Duration {
	if limit <= 0 {
		return 0
	}
	return time.Duration(n.rng.Int64N(int64(limit)))
}

// arrivalLocked returns the arrival time of a segment of the given size that is sent now.
func (n *network) arrivalLocked(l link, bytes int) time.Time {
	at := l.from.transmit(&l.from.sendIdle, time.Now(), bytes)
	at = at.Add(n.latency + l.distance() + n.randomDurationLocked(n.slow[l.from]) + n.randomDurationLocked(n.slow[l.to]))
	return l.to.transmit(&l.to.receiveIdle, at, bytes)
}

// transmit returns the time at which a host has finished transmitting bytes that were queued at the
// given time. idle holds the time at which the earlier data is finished, and is updated.
func (h *host) transmit(idle *time.Time, at time.Time, bytes int) time.Time {
	if h.rate == 0 {
		return at
	}
	if idle.Before(at) {
		*idle = at
	}
	*idle = idle.Add(time.Duration(bytes) * time.Second / time.Duration(h.rate))
	return *idle
}

// endpoint is one process's view of the network, and implements mux.Network. It can reach nothing
// after its process has ended.
type endpoint struct {
	network *network
	host    *host
	closed  bool // guarded by network.mu
}

var _ mux.Network = (*endpoint)(nil)

func opError(op string, err error) error {
	return &net.OpError{Op: op, Net: networkName, Err: os.NewSyscallError(op, err)}
}

func parseAddr(addr string) (ip string, port int, err error) {
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return "", 0, err
	}
	return a.IP.String(), a.Port, nil
}

// Listen implements mux.Network.
func (e *endpoint) Listen(addr string) (net.Listener, error) {
	ip, port, err := parseAddr(addr)
	if err != nil {
		return nil, err
	}
	n := e.network
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case e.closed || ip != e.host.ip:
		return nil, opError("bind", syscall.EADDRNOTAVAIL)
	case e.host.listeners[port] != nil:
		return nil, opError("bind", syscall.EADDRINUSE)
	}
	l := &listener{endpoint: e, port: port, queue: make(chan *conn, backlogMax), done: make(chan struct{})}
	e.host.listeners[port] = l
	return l, nil
}

// Dial implements mux.Network.
func (e *endpoint) Dial(ctx context.Context, addr string) (net.Conn, error) {
	ip, port, err := parseAddr(addr)
	if err != nil {
		return nil, err
	}
	n := e.network
	for {
		n.mu.Lock()
		c, err := e.connectLocked(ip, port)
		opened, delay := n.reachable, 2*n.latency
		if c != nil {
			delay += 2 * link{e.host, c.remote}.distance()
		}
		if c == nil && err == nil {
			delay = n.randomDurationLocked(retransmission)
		}
		n.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if c == nil && !await(ctx, opened) || !pause(ctx, delay) {
			if c != nil {
				c.Close()
			}
			return nil, &net.OpError{Op: "dial", Net: networkName, Err: ctx.Err()}
		}
		if c != nil {
			return c, nil
		}
	}
}

// connectLocked opens a connection. It returns nil and no error if the other host does not respond.
func (e *endpoint) connectLocked(ip string, port int) (*conn, error) {
	n, to := e.network, e.network.hosts[ip]
	switch {
	case e.closed:
		return nil, opError("connect", syscall.ENETDOWN)
	case to == nil:
		return nil, opError("connect", syscall.EHOSTUNREACH)
	case n.rejecting[link{e.host, to}]:
		return nil, opError("connect", syscall.EHOSTUNREACH)
	case !n.isOpenLocked(link{e.host, to}) || !n.isOpenLocked(link{to, e.host}):
		return nil, nil
	}
	l := to.listeners[port]
	if l == nil || len(l.queue) == cap(l.queue) {
		return nil, opError("connect", syscall.ECONNREFUSED)
	}
	client, server := newConns(e, l.endpoint, port)
	l.queue <- server // This cannot block, because the queue has room and the lock is held.
	return client, nil
}

func await(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// pause sleeps for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// listener implements net.Listener for an endpoint.
type listener struct {
	endpoint *endpoint
	port     int
	queue    chan *conn // senders hold network.mu
	done     chan struct{}
	once     sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	err := errors.New("closed already")
	l.once.Do(func() {
		err = nil
		n := l.endpoint.network
		n.mu.Lock()
		if l.endpoint.host.listeners[l.port] == l {
			delete(l.endpoint.host.listeners, l.port)
		}
		n.mu.Unlock()
		close(l.done)
	})
	for {
		select {
		case c := <-l.queue:
			c.Close()
		default:
			return err
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return address(l.endpoint.host, l.port) }

func address(h *host, port int) net.Addr { return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: port} }
