package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/failover"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/handover"
	"github.com/triagemq/triagemq/cluster/readindex"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/transport/mux"
)

// Open starts a Group. It opens the data directory, the peer port (the listener for other nodes),
// the stores, gossip and Raft, and restores the state machine m from the newest snapshot. When it
// returns, everything is running, and Leadership reports when there is a leader. If Open fails, it
// leaves nothing running.
//
// If the data directory is corrupt, Config.OnDamage is DamageRejoin and a leader is reachable, Open
// quarantines the data by moving it aside, and starts as a new server. Otherwise, corruption causes
// an error that wraps datadir.ErrDamaged. The same goes for a node whose cluster was rolled back,
// with an error that wraps guard.ErrRolledBack.
func Open(cfg Config, m replicated.Machine) (*Group, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := finishRejoin(&cfg); err != nil {
		return nil, err
	}
	g, err := open(cfg, m)
	if err == nil {
		return g, nil
	}
	if err := quarantineIfUnusable(&cfg, err); err != nil {
		return nil, err
	}
	return open(cfg, m)
}

func open(cfg Config, m replicated.Machine) (g *Group, err error) {
	g = newGroup(cfg, m)
	g.fsm.applying = m.Applying()
	defer func() {
		if err != nil {
			err = errors.Join(g.explainDiskFull(err), g.Close(context.Background()))
			g = nil
		}
	}()
	if g.dir, err = datadir.Open(cfg.DataDir, cfg.NodeID); err != nil {
		return g, err
	}
	if err := g.checkDataDirLevel(); err != nil {
		return g, err
	}
	g.dir.WarnOfSetAside(g.log)
	g.releaseReserveIfFull()
	id, _ := g.dir.Identity()
	g.self = id.Server
	if err := g.checkRollbackRecord(); err != nil {
		return g, err
	}
	if err := g.loadFence(); err != nil {
		return g, err
	}
	if err := g.openPort(); err != nil {
		return g, err
	}
	if g.stores, err = storage.Open(g.storesConfig()); err != nil {
		return g, err
	}
	g.loadCommitRecord()
	// Gossip starts before Raft, which needs it to find addresses. The initial metadata claims to
	// have Raft state, so that no server bootstraps with this one before Raft is open.
	if g.gossip, err = gossip.Open(g.gossipConfig(), g.initialGossipMeta()); err != nil {
		return g, err
	}
	in, err := g.openInstance()
	if err != nil {
		return g, fmt.Errorf("starting raft: %w", errors.Join(g.fsm.levelErr, err, g.stores.Snapshots.Damage()))
	}
	g.stores.Snapshots.RemoveUndescribed()
	g.fsm.started.Store(true)
	g.current.Store(in)
	return g, g.start()
}

func newGroup(cfg Config, m replicated.Machine) *Group {
	g := &Group{
		cfg:               cfg,
		machine:           m,
		log:               cfg.Logger,
		freeBytes:         datadir.Free,
		leadershipChanged: make(chan struct{}),
		raftEvents:        make(chan raft.Observation, 1),
		recheck:           make(chan struct{}, 1),
		conflicts:         make(chan snapshotConflict, 1),
		departed:          make(chan struct{}),
		restarts:          make(chan struct{}),
		fence:             fenceState{changed: make(chan struct{}, 1), saving: make(chan struct{}, 1)},
		configLock:        make(chan struct{}, 1),
		instanceLock:      make(chan struct{}, 1),
		closed:            make(chan struct{}),
		stalls:            make(chan struct{}, 1),
		proposing:         stall.Task{Name: "proposing a log entry", Urgent: true},
		sendAheadSlots:    make(chan struct{}, maxConcurrentSendAheads),
	}
	g.cfg.Fatal = func(err error) { cfg.Fatal(g.explainDiskFull(err)) }
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.reads = readindex.Rounds{Ask: g.requestReadIndex, Go: g.spawn}
	g.leaderReads = readindex.Rounds{Ask: g.leaderReadIndex, Go: g.spawn}
	probe := filepath.Join(cfg.DataDir, "probe")
	if cfg.Stores != nil {
		probe = ""
	}
	g.disk = handover.NewDisk(probe, g.spawn)
	g.handover = handover.New(g.handoverNode(), g.disk, g.log)
	g.datagrams.byServer = map[string]*sendQueue{}
	g.calls.idle = map[string][]idleCallConn{}
	g.suspicions, g.nonce = make(chan string, 64), 1+rand.Uint64N(math.MaxUint64)
	g.failover.nonces, g.failover.backoff = map[string]uint64{}, failover.Backoff{}
	g.fsm = &machineFSM{machine: m, aheadCache: &g.aheadCache, fatal: g.fatal, ctx: g.ctx, usage: storage.NewUsage(cfg.SnapshotBytes, cfg.TrailingBytes, cfg.TrailingTime)}
	g.lastSample.Store(new(stall.Report))
	g.fsm.usage.KeepForStandbys(g.standbyLogBytes)
	return g
}

func (g *Group) openPort() (err error) {
	g.port, err = mux.Open(mux.Config{
		Addr: g.cfg.PeerAddr, Network: g.cfg.Network, Trust: g.cfg.Trust, Logger: g.cfg.Logger.Named("peer"),
		Local: func() mux.Identity {
			id, boot := g.dir.Identity()
			return mux.Identity{Cluster: id.Cluster, Server: id.Server, Name: id.Name, Boot: boot}
		},
		Adopt:  func(cluster string, from mux.Identity) error { return g.adoptCluster(cluster, from.Server) },
		Sought: g.onMisdirectedDial,
	})
	if err != nil {
		return fmt.Errorf("peer-addr: %w", err)
	}
	g.peerAddr = g.cfg.advertisedAddr(g.port.Addr())
	// The pool has two connections per server, because a commit notice and a ReadIndex heartbeat
	// can be in flight at the same time.
	g.directTransport = g.networkTransport(newStreamLayer(g, nil), 2, noticeTimeout)
	return nil
}

func (g *Group) storesConfig() storage.Config {
	return storage.Config{
		Dir:           g.dir,
		Kind:          g.cfg.LogStore,
		Elsewhere:     g.cfg.Stores,
		WriteBound:    g.cfg.LogWriteBound,
		CacheBytes:    g.cfg.LogCacheBytes,
		SegmentBytes:  g.cfg.LogSegmentBytes,
		Measured:      g.disk.Measure,
		NeedsFollower: func() bool { return len(g.otherVoters()) > 0 },
		Usage:         g.fsm.usage,
		Free:          func(path string) (int64, error) { return g.freeBytes(path) },
		Logger:        g.cfg.Logger,
		Fatal:         g.fatal,
	}
}

func (g *Group) gossipConfig() gossip.Config {
	return gossip.Config{
		Addr:          g.cfg.GossipAddr,
		AdvertiseHost: g.cfg.AdvertiseHost,
		Join:          g.joinAddresses(),
		Network:       g.cfg.Network,
		Trust:         g.cfg.Trust,
		Logger:        g.cfg.Logger.Named("gossip"),
	}
}

// initialGossipMeta returns the metadata that this node gossips until Raft is open.
func (g *Group) initialGossipMeta() gossip.Meta {
	id, boot := g.dir.Identity()
	return gossip.Meta{
		Server: id.Server, Name: id.Name, Cluster: id.Cluster, Peer: g.peerAddr, AMQP: g.cfg.AMQPAddr, AMQPS: g.cfg.AMQPSAddr, HTTP: g.cfg.HTTPAddr, HTTPS: g.cfg.HTTPSAddr,
		Version: g.cfg.Version, Boot: boot, Expect: uint64(g.effectiveExpect()), LevelKnown: g.cfg.FeatureLevel, Level: g.dir.Level(),
		Site: g.site(), Zone: g.cfg.Zone,
		HasState: true, // corrected once Raft is open
	}
}

// effectiveExpect returns BootstrapExpect, or 0 if this node must join an existing cluster. The
// node must join one if it has a join list and BootstrapExpect has its default value of 1, or if it
// is rejoining after a quarantine.
func (g *Group) effectiveExpect() int {
	if g.cfg.BootstrapExpect == 1 && len(g.cfg.Join) > 0 {
		return 0
	}
	if id, _ := g.dir.Identity(); id.Rejoins {
		return 0
	}
	return g.cfg.BootstrapExpect
}

// start starts the Group's long-running goroutines. Close waits for them.
func (g *Group) start() error {
	streams, err := g.port.Listener(mux.ProtocolForward)
	if err != nil {
		return err
	}
	calls, err := g.port.Listener(mux.ProtocolCall)
	if err != nil {
		return err
	}
	datagrams, err := g.port.Listener(mux.ProtocolPost)
	if err != nil {
		return err
	}
	notices, err := g.port.Listener(mux.ProtocolFence)
	if err != nil {
		return err
	}
	g.wg.Go(g.replayCommitted)
	g.wg.Go(g.recordCommits)
	g.wg.Go(func() { g.acceptNotices(notices) })
	g.askBeforeServing()
	for _, run := range []func(){
		g.watchFence, g.watchStalls, g.respondToStalls, g.repairGossip, g.watchSalvageDirs, g.watchClones,
		g.bootstrapSingleNode, g.watchLeadership, g.watchLeaderExit, g.watchConflicts, g.watchGossip, g.watchMemberStatus, g.takeSnapshots, g.watchDiskSpace,
		func() { g.acceptStreams(streams) },
		func() { g.acceptCalls(calls) },
		func() { g.acceptDatagrams(datagrams) },
		func() { g.gossip.Run(g.ctx) },
	} {
		g.wg.Go(run)
	}
	return nil
}

// spawn starts a goroutine that Close waits for. It returns ErrClosed once Close has been called,
// so it is safe to use from goroutines that the Group does not own.
func (g *Group) spawn(run func()) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing {
		return ErrClosed
	}
	g.wg.Go(run)
	return nil
}

// Close shuts the Group down in the reverse order of Open, and waits for all of its goroutines. It
// closes the stream, leaves the gossip, stops leading, and closes Raft, the peer port, the stores
// and the data directory. To get a new leader without an election timeout, call TransferLeadership
// first.
//
// If ctx is done first, Close returns its error. The shutdown then continues in the background,
// where it may wait for the disk or for other nodes until the process exits. No durable state
// depends on it.
func (g *Group) Close(ctx context.Context) error {
	g.mu.Lock()
	already := g.closing
	g.closing = true
	s := g.stream
	g.stream = nil
	g.mu.Unlock()
	if !already {
		if s != nil {
			s.closeWithCause("closing")
		}
		go func() {
			defer close(g.closed)
			g.closeErr = g.shutdown()
		}()
	}
	select {
	case <-g.closed:
		return g.closeErr
	case <-ctx.Done():
		return fmt.Errorf("the shutdown timed out while waiting for the disk or for another node: %w", ctx.Err())
	}
}

// shutdown stops all components in order. It also works on a partly opened Group.
func (g *Group) shutdown() error {
	if g.gossip != nil {
		g.gossip.Leave()
	}
	ctx, cancel := context.WithTimeout(g.ctx, handover.HaltBound)
	defer cancel()
	if err := g.pauseLeading(ctx); err != nil {
		// The entry fails on this node, but the next leader may still commit it.
		g.log.Debug("stopping raft while an entry is still being replicated", "error", err)
	}
	g.cancel()
	errs := []error{g.closeRaft()}
	g.calls.close()
	if g.directTransport != nil {
		errs = append(errs, g.directTransport.Close())
	}
	if g.gossip != nil {
		errs = append(errs, g.gossip.Close())
	}
	if g.port != nil {
		errs = append(errs, g.port.Close())
	}
	g.wg.Wait()
	if g.stores != nil {
		errs = append(errs, g.stores.Close())
	}
	if g.dir != nil {
		errs = append(errs, g.dir.Close())
	}
	g.clearLeadership()
	return errors.Join(errs...)
}

func (g *Group) closeRaft() error {
	g.instanceLock <- struct{}{} // wait for a replacement that is in progress
	defer func() { <-g.instanceLock }()
	if in := g.instance(); in != nil {
		return in.close()
	}
	return nil
}

func (g *Group) clearLeadership() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.setLeadershipLocked(replicated.Leadership{})
}

// fatal reports an error that must end the process. It does not log, because the log file may be on
// the disk that hangs, and the write would never return.
func (g *Group) fatal(err error) {
	if !storage.IsFull(err) { // explainDiskFull describes that case
		err = fmt.Errorf("this node's log or state can no longer be trusted: %w", err)
	}
	g.cfg.Fatal(err)
}
