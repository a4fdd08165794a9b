package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/transport/mux"
)

// instance is a running raft with its transport. A Group replaces it, on the same stores, when a snapshot contradicts the log.
type instance struct {
	raft      *raft.Raft
	layer     *streamLayer
	transport *guard.Transport
	large     *largeRequests

	// Raft never answers some futures when it is shut down with them in its channels: close lets those who wait for one come to their end first.
	waiting sync.WaitGroup // added to with mu held, and not after closed is set
	mu      sync.Mutex     // guards closed
	closed  bool
}

// openInstance starts raft on the group's stores.
func (g *Group) openInstance() (*instance, error) {
	l, err := g.port.Listener(mux.ProtocolRaft)
	if err != nil {
		return nil, err
	}
	large, err := g.port.Listener(mux.ProtocolBulk)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	in := &instance{layer: newStreamLayer(g, l)}
	in.layer.large = large
	in.large = newLargeRequests(in.layer)
	network := g.networkTransport(in.layer, guard.PoolMax, 10*time.Second)
	var started atomic.Pointer[raft.Raft]
	transport := guard.NewTransport(network, guard.Hooks{
		BeforeInstall: g.beforeInstall,
		Installing:    func(id raft.ServerID, index uint64) func(bool) { return g.fsm.usage.Installs.Begin(string(id), index) },
		InstallStalled: func(id raft.ServerID) {
			g.log.Warn("the leader stopped sending a snapshot in the middle: breaking its connections", "leader", string(id))
			in.layer.hangUpOn(string(id))
		},
		Heard: func(id raft.ServerID) { g.heard(string(id)) },
		Campaigns: func(term uint64) bool {
			r := started.Load()
			return r != nil && r.State() == raft.Candidate && r.CurrentTerm() < term
		},
		Replicates: func(id raft.ServerID, term uint64) bool {
			r := started.Load()
			return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && isConfigured(r, id)
		},
		Follows: func(leader raft.ServerID, term uint64) (uint64, bool) {
			r := started.Load()
			if r == nil {
				return 0, false
			}
			known, now, _ := leadership(r)
			return r.LastIndex(), known == string(leader) && now == term
		},
		Leads: func(term uint64) (uint64, bool) {
			r := started.Load()
			if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
				return 0, false
			}
			return r.LastIndex(), true
		},
		Completes: func(id raft.ServerID, term uint64) bool {
			r := started.Load() // the configuration is read first: whoever leads the term after that has read one of this term's log
			return r != nil && guard.MajorityOfTwo(servers(r), raft.ServerID(g.self), id) && r.State() == raft.Leader && r.CurrentTerm() == term
		},
		Log:   g.stores.Logs.GetLog,
		Pin:   g.stores.Logs.Pin,
		Large: in.large.send,
	})
	in.transport = transport
	g.wg.Go(func() { in.large.accept(large, transport) })
	conf, err := g.raftConfig()
	if err == nil {
		in.raft, err = raft.NewRaft(conf, g.fsm, g.stores.Logs, g.stores.Stable, g.stores.Snapshots, transport)
	}
	if err != nil {
		return nil, errors.Join(err, transport.Close())
	}
	started.Store(in.raft)
	in.raft.RegisterObserver(raft.NewObserver(g.raftEvents, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	return in, nil
}

// isConfigured tells whether a server is in the latest configuration, committed or not.
func isConfigured(r *raft.Raft, id raft.ServerID) bool {
	return slices.ContainsFunc(servers(r), func(s raft.Server) bool { return s.ID == id })
}

// servers are those of raft's latest configuration, committed or not.
func servers(r *raft.Raft) []raft.Server {
	f := r.GetConfiguration() // no question to raft's goroutine
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

func (g *Group) raftConfig() (*raft.Config, error) {
	conf := raft.DefaultConfig()
	guard.Configure(conf)
	conf.LocalID = raft.ServerID(g.self)
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = g.cfg.HeartbeatTimeout, g.cfg.ElectionTimeout, g.cfg.LeaseTimeout
	conf.CommitTimeout = g.cfg.CommitTimeout
	conf.SnapshotThreshold, conf.SnapshotInterval = 1<<62, 24*time.Hour // takeSnapshots decides, by bytes
	conf.TrailingLogs = guard.TrailingLogsMin                           // storage.Usage decides
	conf.MaxAppendEntries = g.cfg.AppendEntriesMax
	conf.NoLegacyTelemetry = true
	conf.Logger = guard.Logger(g.cfg.Logger.Named("raft"))
	return conf, guard.Validate(conf)
}

func (g *Group) networkTransport(layer raft.StreamLayer, pool int, timeout time.Duration) *raft.NetworkTransport {
	conf := &raft.NetworkTransportConfig{
		Stream: layer, MaxPool: pool, Logger: guard.Logger(g.cfg.Logger.Named("raft-net")), ServerAddressProvider: byServer{g},
	}
	guard.TransportLimits(conf)
	conf.Timeout = timeout
	network := raft.NewNetworkTransportWithConfig(conf)
	network.TimeoutScale = installScale
	return network
}

// installScale bounds a snapshot on its way, with its restore: so many bytes may take raft's patience for a response, 10 s. While it is on its way the log behind it
// is kept; with raft's own 256 KiB, a receiver that is stopped could keep 1 GiB on its way for eleven hours.
const installScale = 4 << 20

// close stops raft, waits for its goroutines and closes its connections.
func (in *instance) close() error {
	in.mu.Lock()
	already := in.closed
	in.closed = true
	in.mu.Unlock()
	if already {
		return nil
	}
	in.waiting.Wait()
	f := in.raft.Shutdown()
	in.layer.hangUp() // raft waits for its replication, and that for an answer of a server that may hang
	return f.Error()  // closes the transport too
}

// await waits for a future that raft might leave unanswered at its shutdown.
func (in *instance) await(future func(*raft.Raft) raft.Future) error {
	if !in.beginWaiting() {
		return ErrClosed
	}
	defer in.waiting.Done()
	return future(in.raft).Error()
}

func (in *instance) beginWaiting() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.closed {
		in.waiting.Add(1)
	}
	return !in.closed
}

// leadership is what raft knows. The leader is read between two looks at the term: raft forgets its leader, and leaves the state of leader, before it
// enters another term, so that equal looks mean that the leader is of that term. leads is then proof that this node led term.
func (in *instance) leadership() (leader string, term uint64, leads bool) { return leadership(in.raft) }

func leadership(r *raft.Raft) (leader string, term uint64, leads bool) {
	for {
		term = r.CurrentTerm()
		leads = r.State() == raft.Leader
		_, id := r.LeaderWithID()
		if r.CurrentTerm() == term {
			return string(id), term, leads
		}
	}
}

// beforeInstall keeps a snapshot that contradicts the log from raft, and has the instance replaced.
func (g *Group) beforeInstall(req *raft.InstallSnapshotRequest) error {
	err := guard.CheckInstall(g.stores.Logs, req.LastLogIndex, req.LastLogTerm)
	if errors.Is(err, guard.ErrInstallConflict) {
		select {
		case g.conflicts <- conflict{req.LastLogIndex, req.LastLogTerm}:
		default: // one is being dealt with; the leader asks again
		}
	}
	if err != nil {
		return err
	}
	return g.roomForInstall(req.Size)
}

// conflict is the last entry of a snapshot that contradicts the log.
type conflict struct{ index, term uint64 }

// watchConflicts replaces the raft instance when a snapshot contradicts its log. The leader's next attempt finds a log that ends before the snapshot.
func (g *Group) watchConflicts() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case c := <-g.conflicts:
			if err := g.replaceInstance(c); err != nil && g.ctx.Err() == nil {
				g.fatal(err)
			}
		}
	}
}

func (g *Group) replaceInstance(c conflict) error {
	g.replacing <- struct{}{}
	defer func() { <-g.replacing }()
	if g.ctx.Err() != nil {
		return nil
	}
	g.log.Warn("a snapshot contradicts this node's log: dropping what was never committed and starting raft again", "index", c.index, "term", c.term)
	defer g.resume()
	if err := g.halt(g.ctx); err != nil {
		return err
	}
	if err := g.instance().close(); err != nil {
		return err
	}
	if err := guard.TruncateConflict(g.stores.Logs, c.index, c.term); err != nil {
		return err
	}
	in, err := g.openInstance()
	if err != nil {
		return err
	}
	g.current.Store(in)
	return nil
}

// instance is the raft instance of the moment.
func (g *Group) instance() *instance { return g.current.Load() }

// configuration is raft's latest, committed or not.
func (g *Group) configuration() []raft.Server {
	in := g.instance()
	if in == nil {
		return nil
	}
	return servers(in.raft)
}

// hasState reports whether raft has a term or a log: this node has been part of a cluster.
func (g *Group) hasState() bool {
	in := g.instance()
	return in.raft.CurrentTerm() > 0 || in.raft.LastIndex() > 0
}

// byServer makes raft dial servers, not addresses: a server that moved is found where gossip says, and nobody else is taken for it.
type byServer struct{ g *Group }

// ServerAddr is raft.ServerAddressProvider.
func (b byServer) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == b.g.self {
		return raft.ServerAddress(b.g.peerAddr), nil
	}
	return raft.ServerAddress(id), nil
}

// address is where a server's peer port is: what it gossips while it lives, else what the configuration has, else what it gossiped last.
func (g *Group) address(server string) (string, error) {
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
	addr, err := g.address(server)
	if err != nil {
		return nil, err
	}
	return g.port.Dial(ctx, addr, protocol, server)
}

// streamLayer is raft's way to the peer port. It keeps track of its connections in both directions, because raft's transport closes none that is in use.
type streamLayer struct {
	g        *Group
	listener *mux.Listener // nil: this layer only dials
	large    *mux.Listener // for large requests; nil likewise
	ctx      context.Context
	cancel   context.CancelFunc

	mu     sync.Mutex // guards what follows
	conns  map[*layerConn]struct{}
	closed bool
	from   map[string]int // accepted ones, by the server that dialled
	fewer  chan struct{}  // closed, and replaced, when one of them has ended
}

type layerConn struct {
	*mux.Conn
	flow  *flow // nil: writes go as they come
	layer *streamLayer
	from  string // the server that dialled; "" where this node did
}

func newStreamLayer(g *Group, l *mux.Listener) *streamLayer {
	s := &streamLayer{g: g, listener: l, conns: map[*layerConn]struct{}{}, from: map[string]int{}, fewer: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Dial is raft.StreamLayer; address is a server id, see byServer.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := s.dial(s.ctx, string(address), mux.ProtocolRaft, timeout)
	if err != nil {
		return nil, err // not a typed nil
	}
	c.flow = newFlow(0)
	return c, nil
}

// dial gives up when ctx ends, and when the layer hangs up.
func (s *streamLayer) dial(ctx context.Context, server string, protocol mux.Protocol, timeout time.Duration) (*layerConn, error) {
	ctx, cancel := context.WithTimeout(ctx, min(timeout, dialBound))
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	c, err := s.g.dial(ctx, server, protocol)
	if err != nil {
		return nil, err
	}
	return s.keep(c, "")
}

// dialBound keeps an attempt to reach a silent host shorter than raft's patience for a response.
const dialBound = 2 * time.Second

// Accept is net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	if s.listener == nil {
		<-s.ctx.Done()
		return nil, net.ErrClosed
	}
	c, err := s.listener.AcceptConn()
	if err != nil {
		return nil, err
	}
	kept, err := s.keep(c, c.Peer.Server)
	if err != nil {
		return nil, err
	}
	return kept, nil
}

func (s *streamLayer) keep(c *mux.Conn, from string) (*layerConn, error) {
	lc := &layerConn{Conn: c, layer: s, from: from}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || from == "" && s.ctx.Err() != nil {
		c.Close()
		return nil, net.ErrClosed
	}
	s.conns[lc] = struct{}{}
	if from != "" {
		s.from[from]++
	}
	return lc, nil
}

// accepted is how many connections that a server dialled are open. One counts until everything that came over it has been dealt with.
func (s *streamLayer) accepted(server string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.from[server]
}

// awaitNone waits until none is open; false when some still are after the bound.
func (s *streamLayer) awaitNone(ctx context.Context, server string, bound time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	for {
		s.mu.Lock()
		open, fewer := s.from[server], s.fewer
		s.mu.Unlock()
		if open == 0 {
			return true
		}
		select {
		case <-fewer:
		case <-ctx.Done():
			return false
		}
	}
}

// hangUp breaks what this node has dialled, and keeps it from dialling more.
func (s *streamLayer) hangUp() {
	s.mu.Lock()
	s.cancel()
	var dialled []*layerConn
	for c := range s.conns {
		if c.from == "" {
			dialled = append(dialled, c)
		}
	}
	s.mu.Unlock()
	for _, c := range dialled {
		c.Conn.Close() // raft gives it back by itself, to Close
	}
}

// hangUpOn breaks what a server has dialled.
func (s *streamLayer) hangUpOn(server string) {
	s.mu.Lock()
	var accepted []*layerConn
	for c := range s.conns {
		if c.from == server {
			accepted = append(accepted, c)
		}
	}
	s.mu.Unlock()
	for _, c := range accepted {
		c.Conn.Close() // raft gives it back by itself, to Close
	}
}

// Close is net.Listener; it closes every connection too.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	s.cancel()
	s.closed = true
	conns := s.conns
	s.conns, s.from = map[*layerConn]struct{}{}, map[string]int{}
	s.mu.Unlock()
	for c := range conns {
		c.Conn.Close()
	}
	var errs []error
	for _, l := range []*mux.Listener{s.listener, s.large} {
		if l != nil {
			errs = append(errs, l.Close())
		}
	}
	return errors.Join(errs...)
}

// Addr is net.Listener: the address that others dial.
func (s *streamLayer) Addr() net.Addr { return peerAddr(s.g.peerAddr) }

func (c *layerConn) Close() error {
	if c.layer.forget(c) {
		c.layer.g.suspect(c.from)
	}
	return c.Conn.Close()
}

// forget reports whether the connection was the last one that its server had dialled.
func (s *streamLayer) forget(c *layerConn) (last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, kept := s.conns[c]; !kept {
		return false
	}
	delete(s.conns, c)
	if c.from == "" {
		return false
	}
	if s.from[c.from]--; s.from[c.from] == 0 {
		delete(s.from, c.from)
		last = true
	}
	close(s.fewer)
	s.fewer = make(chan struct{})
	return last
}

type peerAddr string

func (peerAddr) Network() string  { return "tcp" }
func (a peerAddr) String() string { return string(a) }
