package cluster

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/transport/mux"
)

// raftInstance is a running raft.Raft with its transport. When a snapshot conflicts with the log,
// the Group replaces the instance with a new one on the same stores.
type raftInstance struct {
	raft      *raft.Raft
	fsm       *instanceFSM
	layer     *streamLayer
	transport *guard.Transport
	bulk      *bulkTransport

	// waiters counts the calls of await in progress. Raft never completes some futures that are
	// still queued when it shuts down, so close waits for these calls first.
	waiters sync.WaitGroup // Add is called with mu held, and only before closed is set
	mu      sync.Mutex     // guards closed
	closed  bool
}

// openInstance starts Raft on the Group's stores.
func (g *Group) openInstance() (*raftInstance, error) {
	// This order matters to bulkTransport.handleRefusal.
	bulkListener, err := g.port.Listener(mux.ProtocolBulk)
	if err != nil {
		return nil, err
	}
	l, err := g.port.Listener(mux.ProtocolRaft)
	if err != nil {
		return nil, errors.Join(err, bulkListener.Close())
	}
	in := &raftInstance{fsm: &instanceFSM{machine: g.fsm}, layer: newStreamLayer(g, l)}
	in.layer.bulkListener = bulkListener
	in.bulk = newBulkTransport(in.layer)
	network := g.networkTransport(in.layer, guard.PoolMax, 10*time.Second)
	var started atomic.Pointer[raft.Raft]
	replicates := func(id raft.ServerID, term uint64) bool {
		r := started.Load()
		return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term && isConfigured(r, id)
	}
	// Raft accepts requests before NewRaft has returned, so the checks of those wait for it.
	opened := make(chan struct{})
	withRaft := func(check func(*raft.Raft) error) error {
		<-opened
		if r := started.Load(); r != nil {
			return check(r)
		}
		return ErrClosed
	}
	transport := guard.NewTransport(network, guard.Hooks{
		BeforeAppend: func(req *raft.AppendEntriesRequest) error {
			return withRaft(func(r *raft.Raft) error { return g.checkAppend(r, req) })
		},
		BeforeInstall: func(req *raft.InstallSnapshotRequest) error {
			return withRaft(func(r *raft.Raft) error { return g.beforeInstall(r, req) })
		},
		Installing: g.beginInstall,
		Install:    (&installer{g: g, layer: in.layer, plain: network, replicates: replicates}).install,
		InstallStalled: func(id raft.ServerID) {
			g.log.Warn("closing the connections from the leader because its snapshot transfer has stalled", "leader", string(id))
			in.layer.closeInboundFrom(string(id))
		},
		Ballot: func(request any) any {
			r := started.Load()
			if r == nil {
				return request
			}
			request = guard.RefuseShortCandidate(request, g.lastCommittedIndex(r))
			return guard.VouchForCandidate(request, latestServers(r), func() (term, index uint64) { return g.lastEntry(r) })
		},
		Heard:   func(id raft.ServerID) { g.recordContact(string(id)) },
		Stored:  g.progress.recordStored,
		Distant: g.isInOtherSite,
		Campaigns: func(term uint64) bool {
			r := started.Load()
			return r != nil && r.State() == raft.Candidate && r.CurrentTerm() < term
		},
		Replicates: replicates,
		Lease:      g.lease(&started),
		Follows: func(leader raft.ServerID, term uint64) (uint64, bool) {
			r := started.Load()
			if r == nil {
				return 0, false
			}
			known, currentTerm, _ := leadership(r)
			return r.LastIndex(), known == string(leader) && currentTerm == term
		},
		Leads: func(term uint64) (uint64, bool) {
			r := started.Load()
			if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
				return 0, false
			}
			return r.LastIndex(), true
		},
		Completes: func(id raft.ServerID, term uint64) bool {
			// The configuration is read before the term is checked. If this node still leads the
			// term afterward, the configuration came from that term's log.
			r := started.Load()
			return r != nil && guard.MajorityOfTwo(latestServers(r), raft.ServerID(g.self), id) && r.State() == raft.Leader && r.CurrentTerm() == term
		},
		Log:        g.stores.Logs.GetLog,
		Durability: g.stores.Logs,
		Send: func(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice guard.Notice) error {
			if r := started.Load(); r != nil {
				if err := guard.AwaitDemotion(r, id, req); err != nil {
					return err
				}
			}
			return in.bulk.send(id, req, resp, notice)
		},
	})
	in.transport = transport
	g.wg.Go(func() { in.bulk.accept(bulkListener, transport) })
	conf, err := g.raftConfig()
	if err == nil {
		in.raft, err = raft.NewRaft(conf, in.fsm, g.stores.Logs, g.stores.Stable, g.stores.Snapshots, transport)
	}
	started.Store(in.raft)
	close(opened)
	if err != nil {
		return nil, errors.Join(err, transport.Close())
	}
	in.raft.RegisterObserver(raft.NewObserver(g.raftEvents, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	}))
	return in, nil
}

// isConfigured reports whether a server is in the latest configuration, which may be uncommitted.
func isConfigured(r *raft.Raft, id raft.ServerID) bool {
	return slices.ContainsFunc(latestServers(r), func(s raft.Server) bool { return s.ID == id })
}

// latestServers returns the servers in Raft's latest configuration, which may be uncommitted.
func latestServers(r *raft.Raft) []raft.Server {
	f := r.GetConfiguration() // does not wait for Raft's main goroutine
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

func (g *Group) raftConfig() (*raft.Config, error) {
	conf := raft.DefaultConfig()
	guard.Configure(conf)
	conf.LocalID = raft.ServerID(g.self)
	conf.HeartbeatTimeout, conf.ElectionTimeout = g.cfg.HeartbeatTimeout, g.cfg.ElectionTimeout
	conf.LeaderLeaseTimeout = g.cfg.HeartbeatTimeout // guard.Lease enforces LeaseTimeout
	conf.CommitTimeout = g.cfg.CommitTimeout
	// Disable Raft's own snapshot trigger. takeSnapshots triggers snapshots by size.
	conf.SnapshotThreshold, conf.SnapshotInterval = 1<<62, 24*time.Hour
	// This is only the minimum. storage.Usage decides how much of the log is kept.
	conf.TrailingLogs = guard.TrailingLogsMin
	conf.MaxAppendEntries = g.cfg.AppendEntriesMax
	conf.NoLegacyTelemetry = true
	conf.Logger = guard.Logger(g.cfg.Logger.Named("raft"))
	return conf, guard.Validate(conf)
}

func (g *Group) networkTransport(layer raft.StreamLayer, pool int, timeout time.Duration) *raft.NetworkTransport {
	conf := &raft.NetworkTransportConfig{
		Stream: layer, MaxPool: pool, Logger: guard.Logger(g.cfg.Logger.Named("raft-net")), ServerAddressProvider: serverAddressProvider{},
	}
	guard.TransportLimits(conf)
	conf.Timeout = timeout
	network := raft.NewNetworkTransportWithConfig(conf)
	network.TimeoutScale = snapshotTimeoutScale
	return network
}

// snapshotTimeoutScale sets the timeout for a snapshot transfer. Raft allows one transport timeout
// (10 s) to send and restore each snapshotTimeoutScale bytes. The limit matters because the leader
// cannot compact the log that follows a snapshot while it sends that snapshot. With Raft's default
// of 256 KiB, a stopped receiver could keep a 1 GiB transfer open for 11 hours.
const snapshotTimeoutScale = 4 << 20

// close stops Raft, waits for its goroutines and closes its connections.
func (in *raftInstance) close() error {
	in.mu.Lock()
	already := in.closed
	in.closed = true
	in.mu.Unlock()
	if already {
		return nil
	}
	in.waiters.Wait()
	f := in.fsm.shutDown(in.raft)
	// Shutdown waits for the replication goroutines, which may be waiting for a hung server.
	in.layer.closeOutbound()
	return f.Error() // also closes the transport
}

// await starts a Raft operation and waits for its future. Use it for futures that Raft might never
// complete if it shuts down.
func (in *raftInstance) await(future func(*raft.Raft) raft.Future) error {
	if !in.addWaiter() {
		return ErrClosed
	}
	defer in.waiters.Done()
	return future(in.raft).Error()
}

func (in *raftInstance) addWaiter() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.closed {
		in.waiters.Add(1)
	}
	return !in.closed
}

// leadership returns Raft's current leader and term, and whether this node leads that term.
//
// It reads the term before and after the leader, and retries if the two differ. Raft clears its
// leader and leaves the leader state before it enters a new term, so equal terms prove that the
// leader belongs to that term.
func (in *raftInstance) leadership() (leader string, term uint64, leads bool) {
	return leadership(in.raft)
}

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

// beforeInstall rejects a snapshot that conflicts with the log or does not fit on the disk. A
// conflict also triggers the replacement of the Raft instance.
func (g *Group) beforeInstall(r *raft.Raft, req *raft.InstallSnapshotRequest) error {
	if err := g.checkSnapshot(r, req); err != nil {
		return err
	}
	err := guard.CheckInstall(g.stores.Logs, req.LastLogIndex, req.LastLogTerm)
	if errors.Is(err, guard.ErrInstallConflict) {
		select {
		case g.conflicts <- snapshotConflict{req.LastLogIndex, req.LastLogTerm}:
		default: // a conflict is already pending, and the leader will retry
		}
	}
	if err != nil {
		return err
	}
	return g.checkSpaceForInstall(req.Size)
}

// snapshotConflict identifies the last entry of a snapshot that conflicts with the log.
type snapshotConflict struct{ index, term uint64 }

// watchConflicts truncates the log and replaces the Raft instance when a snapshot conflicts with
// the log. The leader's next attempt then finds a log that ends before the snapshot.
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

func (g *Group) replaceInstance(c snapshotConflict) error {
	g.instanceLock <- struct{}{}
	defer func() { <-g.instanceLock }()
	if g.ctx.Err() != nil {
		return nil
	}
	g.log.Warn("the leader's snapshot conflicts with this node's log; discarding uncommitted entries and restarting raft", "index", c.index, "term", c.term)
	defer g.resumeLeading()
	if err := g.pauseLeading(g.ctx); err != nil {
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

// instance returns the current Raft instance, or nil before Raft has started.
func (g *Group) instance() *raftInstance { return g.current.Load() }

// configuration returns the servers in Raft's latest configuration, which may be uncommitted.
func (g *Group) configuration() []raft.Server {
	in := g.instance()
	if in == nil {
		return nil
	}
	return latestServers(in.raft)
}

// hasState reports whether Raft has a term or a log, which means that this node has been part of a
// cluster.
func (g *Group) hasState() bool {
	in := g.instance()
	return in.raft.CurrentTerm() > 0 || in.raft.LastIndex() > 0
}

// voters returns the IDs of the voters in the latest configuration.
func (g *Group) voters() (ids []string) {
	for _, s := range g.configuration() {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func (g *Group) isVoter() bool {
	for _, id := range g.voters() {
		if id == g.self {
			return true
		}
	}
	return false
}

func (g *Group) otherVoters() []string {
	return slices.DeleteFunc(g.voters(), func(id string) bool { return id == g.self })
}
