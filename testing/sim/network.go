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

// network connects hosts as TCP does: what is sent over a connection arrives in order or not at all, while connections overtake one another. A link can be cut in one
// direction: what is sent then waits, and is sent again when the cut has healed, or the kernel at either end gives up on the connection.
//
// One lock guards hosts, links and connections: everything under it is quick, and whoever has to wait waits on channels.
type network struct {
	mu      sync.Mutex // guards what follows, and all that connections consist of
	rng     *rand.Rand
	latency time.Duration // one way, between any two hosts
	hosts   map[string]*host
	cuts    map[link]int  // by how many faults a direction is cut
	refuse  map[link]bool // what is sent there is answered at once: there is no way
	cutAt   map[link]time.Time
	slow    map[*host]time.Duration // how much more latency there is, at most
	conns   map[*conn]struct{}      // both ends of each
	opened  chan struct{}           // closed, and replaced, when a link or host may have become reachable
}

// link is one direction between two hosts.
type link struct{ from, to *host }

func (l link) back() link { return link{l.to, l.from} }

// host is a machine. A process on it has a station.
type host struct {
	ip        string
	station   *station  // of the process that runs; nil: none does, and the host refuses connections
	off       bool      // without power the host is silent
	frozen    bool      // its process is stopped: the kernel goes on, and nothing is read or said
	rate      int       // bytes a second that its cable carries each way, in the order in which they come; 0: any number
	out, in   time.Time // when the cable has carried what there is so far
	listeners map[int]*listener
	ports     int // the last that a dialler had
}

// What Linux does with the settings of transport/mux: a connection ends where what was sent is not acknowledged for 8 s, or nothing came for 5 s and 5 probes. What
// was lost is sent again within a second.
const (
	giveUpMin      = 8 * time.Second
	giveUpMax      = 10 * time.Second
	retransmission = time.Second
	keepAlive      = 5 * time.Second
	firstPort      = 32768
	acceptsMax     = 128
	windowBytes    = 4 << 20 // sent and not read
	networkName    = "simulated"
)

func newNetwork(rng *rand.Rand, latency time.Duration) *network {
	return &network{
		rng: rng, latency: latency, hosts: map[string]*host{}, cuts: map[link]int{}, refuse: map[link]bool{}, cutAt: map[link]time.Time{}, slow: map[*host]time.Duration{},
		conns: map[*conn]struct{}{}, opened: make(chan struct{}),
	}
}

func (n *network) addHost(ip string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &host{ip: ip, listeners: map[int]*listener{}, ports: firstPort}
	n.hosts[ip] = h
	return h
}

// boot gives a process its station, and the host its power.
func (n *network) boot(h *host) *station {
	n.mu.Lock()
	defer n.mu.Unlock()
	h.station = &station{network: n, host: h}
	if h.off {
		h.off = false
		n.healLocked()
	}
	return h.station
}

// shut ends a process's part in the network. Its kernel tells the others, unless the power is gone.
func (n *network) shut(s *station, power bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	if s.host.station == s {
		s.host.station, s.host.listeners, s.host.off = nil, map[int]*listener{}, !power
	}
	for c := range n.conns {
		if c.station == s && power {
			c.closeLocked()
		} else if c.station == s {
			c.breakLocked(net.ErrClosed)
		}
	}
	for _, other := range n.hosts {
		if !power && other != s.host {
			n.giveUpLaterLocked(link{other, s.host}, time.Now())
		}
	}
}

// cut cuts one direction of a link, in silence or as a router that tells; heal takes that back.
func (n *network) cut(l link, told bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refuse[l] = told
	if n.cuts[l]++; n.cuts[l] > 1 {
		return
	}
	now := time.Now()
	n.cutAt[l] = now
	n.giveUpLaterLocked(l, now)
	n.giveUpLaterLocked(l.back(), now)
}

func (n *network) heal(l link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[l]--; n.cuts[l] == 0 {
		delete(n.cuts, l)
		delete(n.cutAt, l)
		delete(n.refuse, l)
		n.healLocked()
	}
}

// freeze stops a process, or lets it go on: what it says and what it is told waits meanwhile.
func (n *network) freeze(h *host, frozen bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h.frozen = frozen
	if !frozen {
		n.healLocked()
	}
}

// slowDown adds up to so much to the latency of a host; 0 ends that.
func (n *network) slowDown(h *host, by time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[h] = by
}

// passesLocked tells whether what is sent now arrives.
func (n *network) passesLocked(l link) bool {
	return n.cuts[l] == 0 && !l.from.off && !l.to.off && !l.from.frozen && !l.to.frozen
}

// healLocked sends again what waited on links that are open now, and ends connections whose other end has given up.
func (n *network) healLocked() {
	for c := range n.conns {
		if c.broken != nil || !n.passesLocked(link{c.remote, c.local}) {
			continue
		}
		c.in.releaseLocked(time.Now().Add(n.drawLocked(retransmission)))
		if c.peer.broken != nil && !c.in.endsLocked() {
			c.in.addLocked(segment{err: syscall.ECONNRESET, at: time.Now().Add(n.drawLocked(keepAlive))})
		}
	}
	close(n.opened)
	n.opened = make(chan struct{})
}

// giveUpLaterLocked has the kernel of l.from end its connections to l.to, unless the link heals before: a connection needs both directions.
func (n *network) giveUpLaterLocked(l link, cutAt time.Time) {
	time.AfterFunc(giveUpMin+n.drawLocked(giveUpMax-giveUpMin), func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.cutAt[l] != cutAt && n.cutAt[l.back()] != cutAt && !l.to.off {
			return
		}
		for c := range n.conns {
			if c.local == l.from && c.remote == l.to && !c.made.After(cutAt) && c.broken == nil {
				c.breakLocked(syscall.ETIMEDOUT)
			}
		}
	})
}

func (n *network) drawLocked(most time.Duration) time.Duration {
	if most <= 0 {
		return 0
	}
	return time.Duration(n.rng.Int64N(int64(most)))
}

// arrivalLocked is when a segment of so many bytes that is sent now arrives.
func (n *network) arrivalLocked(l link, bytes int) time.Time {
	at := l.from.carry(&l.from.out, time.Now(), bytes)
	at = at.Add(n.latency + n.drawLocked(n.slow[l.from]) + n.drawLocked(n.slow[l.to]))
	return l.to.carry(&l.to.in, at, bytes)
}

// carry is when a cable has carried some bytes more, which come at a time; idle is when it has carried those before.
func (h *host) carry(idle *time.Time, at time.Time, bytes int) time.Time {
	if h.rate == 0 {
		return at
	}
	if idle.Before(at) {
		*idle = at
	}
	*idle = idle.Add(time.Duration(bytes) * time.Second / time.Duration(h.rate))
	return *idle
}

// station is the network as one process sees it: mux.Network. After its process has ended it reaches nobody.
type station struct {
	network *network
	host    *host
	closed  bool // guarded by network.mu
}

var _ mux.Network = (*station)(nil)

func failure(op string, err error) error {
	return &net.OpError{Op: op, Net: networkName, Err: os.NewSyscallError(op, err)}
}

func parse(addr string) (ip string, port int, err error) {
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return "", 0, err
	}
	return a.IP.String(), a.Port, nil
}

// Listen implements mux.Network.
func (s *station) Listen(addr string) (net.Listener, error) {
	ip, port, err := parse(addr)
	if err != nil {
		return nil, err
	}
	n := s.network
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case s.closed || ip != s.host.ip:
		return nil, failure("bind", syscall.EADDRNOTAVAIL)
	case s.host.listeners[port] != nil:
		return nil, failure("bind", syscall.EADDRINUSE)
	}
	l := &listener{station: s, port: port, queue: make(chan *conn, acceptsMax), done: make(chan struct{})}
	s.host.listeners[port] = l
	return l, nil
}

// Dial implements mux.Network.
func (s *station) Dial(ctx context.Context, addr string) (net.Conn, error) {
	ip, port, err := parse(addr)
	if err != nil {
		return nil, err
	}
	n := s.network
	for {
		n.mu.Lock()
		c, err := s.connectLocked(ip, port)
		opened, delay := n.opened, 2*n.latency
		if c == nil && err == nil {
			delay = n.drawLocked(retransmission)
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

// connectLocked makes a connection. It returns nothing where the other host does not answer.
func (s *station) connectLocked(ip string, port int) (*conn, error) {
	n, to := s.network, s.network.hosts[ip]
	switch {
	case s.closed:
		return nil, failure("connect", syscall.ENETDOWN)
	case to == nil:
		return nil, failure("connect", syscall.EHOSTUNREACH)
	case n.refuse[link{s.host, to}]:
		return nil, failure("connect", syscall.EHOSTUNREACH)
	case !n.passesLocked(link{s.host, to}) || !n.passesLocked(link{to, s.host}):
		return nil, nil
	}
	l := to.listeners[port]
	if l == nil || len(l.queue) == cap(l.queue) {
		return nil, failure("connect", syscall.ECONNREFUSED)
	}
	here, there := newConns(s, l.station, port)
	l.queue <- there // there is room, and this lock keeps it
	return here, nil
}

func await(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

// pause waits; false where ctx ends first.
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

// listener is a net.Listener.
type listener struct {
	station *station
	port    int
	queue   chan *conn // sent to with network.mu held
	done    chan struct{}
	once    sync.Once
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
		n := l.station.network
		n.mu.Lock()
		if l.station.host.listeners[l.port] == l {
			delete(l.station.host.listeners, l.port)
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
func (l *listener) Addr() net.Addr { return address(l.station.host, l.port) }

func address(h *host, port int) net.Addr { return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: port} }
