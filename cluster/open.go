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
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/failover"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/handover"
	"github.com/triagemq/triagemq/cluster/readindex"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/transport/mux"
)

// Open starts a group on its data folder: the folder, the port, the stores, the state from snapshot and log, raft, gossip. When it returns, everything runs;
// Leadership tells when a leader is known. On error nothing is left behind. A folder that is damaged is set aside where Config.OnDamage says so and a leader of
// the cluster answers, and the node begins anew; else the error wraps ErrDamaged.
func Open(cfg Config, m replicated.Machine) (*Group, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	g, err := open(cfg, m)
	if err == nil {
		return g, nil
	}
	if err := recoverFromDamage(&cfg, err); err != nil {
		return nil, err
	}
	return open(cfg, m)
}

func open(cfg Config, m replicated.Machine) (g *Group, err error) {
	g = newGroup(cfg, m)
	defer func() {
		if err != nil {
			err = errors.Join(g.explainFull(err), g.Close(context.Background()))
			g = nil
		}
	}()
	if g.dir, err = datadir.Open(cfg.DataDir, cfg.NodeID); err != nil {
		return g, err
	}
	if err := g.fitsFolder(); err != nil {
		return g, err
	}
	g.dir.WarnOfSetAside(g.log)
	g.makeRoom()
	id, _ := g.dir.Identity()
	g.self = id.Server
	if err := g.openPort(); err != nil {
		return g, err
	}
	if g.stores, err = storage.Open(g.storesConfig()); err != nil {
		return g, err
	}
	// Gossip before raft, which dials by it; nobody is told of a cluster, or of raft state, before raft is open.
	if g.gossip, err = gossip.Open(g.gossipConfig(), g.introduction()); err != nil {
		return g, err
	}
	in, err := g.openInstance()
	if err != nil {
		return g, fmt.Errorf("starting raft: %w", errors.Join(g.fsm.ahead, err, g.stores.Snapshots.Damage()))
	}
	g.stores.Snapshots.RemoveUndescribed()
	g.fsm.live.Store(true)
	g.current.Store(in)
	return g, g.start()
}

func newGroup(cfg Config, m replicated.Machine) *Group {
	g := &Group{
		cfg: cfg, machine: m, log: cfg.Logger, free: datadir.Free,
		leadChanged: make(chan struct{}), raftEvents: make(chan raft.Observation, 1), poked: make(chan struct{}, 1), conflicts: make(chan conflict, 1),
		departed: make(chan struct{}), changes: make(chan struct{}, 1), replacing: make(chan struct{}, 1),
		ended: make(chan struct{}), ahead: make(chan struct{}, aheadMax),
	}
	g.cfg.Fatal = func(err error) { cfg.Fatal(g.explainFull(err)) }
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.reads = readindex.Rounds{Ask: g.askIndex, Go: g.spawn}
	g.confirms = readindex.Rounds{Ask: g.leaderIndex, Go: g.spawn}
	probe := filepath.Join(cfg.DataDir, "probe")
	if cfg.Stores != nil {
		probe = ""
	}
	g.disk = handover.NewDisk(probe, g.spawn)
	g.handover = handover.New(g.leading(), g.disk, g.log)
	g.posts.of = map[string]*outbox{}
	g.calls.idle = map[string][]*mux.Conn{}
	g.suspects, g.nonce = make(chan string, 64), 1+rand.Uint64N(math.MaxUint64)
	g.failovers.nonces, g.failovers.convictions = map[string]uint64{}, failover.Convictions{}
	g.fsm = &machineFSM{machine: m, contents: &g.contents, fatal: g.fatal, ctx: g.ctx, usage: storage.NewUsage(cfg.SnapshotBytes, cfg.TrailingBytes, cfg.TrailingTime)}
	return g
}

func (g *Group) openPort() (err error) {
	g.port, err = mux.Open(mux.Config{
		Addr: g.cfg.PeerAddr, Network: g.cfg.Network, Trust: g.cfg.Trust, Logger: g.cfg.Logger.Named("peer"),
		Local: func() mux.Identity {
			id, boot := g.dir.Identity()
			return mux.Identity{Cluster: id.Cluster, Server: id.Server, Name: id.Name, Boot: boot}
		},
		Adopt:  func(cluster string, from mux.Identity) error { return g.adopt(cluster, from.Server) },
		Sought: g.sought,
	})
	if err != nil {
		return fmt.Errorf("peer-addr: %w", err)
	}
	g.peerAddr = g.cfg.advertised(g.port.Addr())
	g.noticeTransport = g.networkTransport(newStreamLayer(g, nil), 2, noticeTimeout) // a notice and a heartbeat of ReadIndex may be under way to a server at once
	return nil
}

func (g *Group) storesConfig() storage.Config {
	return storage.Config{
		Dir: g.dir, Kind: g.cfg.LogStore, Elsewhere: g.cfg.Stores, WriteBound: g.cfg.LogWriteBound, CacheBytes: g.cfg.LogCacheBytes, SegmentBytes: g.cfg.LogSegmentBytes,
		Measured: g.disk.Measure, Applied: g.fsm.applied.Load,
		Usage: g.fsm.usage, Free: func(path string) (int64, error) { return g.free(path) }, Logger: g.cfg.Logger, Fatal: g.fatal,
	}
}

func (g *Group) gossipConfig() gossip.Config {
	return gossip.Config{
		Addr: g.cfg.GossipAddr, AdvertiseHost: g.cfg.AdvertiseHost, Join: g.cfg.Join, Network: g.cfg.Network, Trust: g.cfg.Trust, Logger: g.cfg.Logger.Named("gossip"),
	}
}

// introduction is the first word in the gossip.
func (g *Group) introduction() gossip.Meta {
	id, boot := g.dir.Identity()
	return gossip.Meta{
		Server: id.Server, Name: id.Name, Cluster: id.Cluster, Peer: g.peerAddr, AMQP: g.cfg.AMQPAddr, AMQPS: g.cfg.AMQPSAddr, HTTP: g.cfg.HTTPAddr, Version: g.cfg.Version,
		Boot: boot, Expect: uint64(g.expect()), LevelKnown: g.cfg.FeatureLevel, Level: g.dir.Level(),
		HasState: true, // until raft is open and says otherwise
	}
}

// expect is BootstrapExpect as it is meant: a join list without a number of founders is for a cluster that exists, and so is a node that lost its data.
func (g *Group) expect() int {
	if g.cfg.BootstrapExpect == 1 && len(g.cfg.Join) > 0 {
		return 0
	}
	if id, _ := g.dir.Identity(); id.Rejoins {
		return 0
	}
	return g.cfg.BootstrapExpect
}

// start starts the group's goroutines; Close joins them.
func (g *Group) start() error {
	streams, err := g.port.Listener(mux.ProtocolForward)
	if err != nil {
		return err
	}
	calls, err := g.port.Listener(mux.ProtocolCall)
	if err != nil {
		return err
	}
	posts, err := g.port.Listener(mux.ProtocolPost)
	if err != nil {
		return err
	}
	for _, run := range []func(){
		g.foundAlone, g.watchLeadership, g.watchLeader, g.watchConflicts, g.watchGossip, g.watchStanding, g.takeSnapshots, g.watchSpace,
		func() { g.acceptStreams(streams) },
		func() { g.acceptCalls(calls) },
		func() { g.acceptPosts(posts) },
		func() { g.gossip.Run(g.ctx) },
	} {
		g.wg.Go(run)
	}
	return nil
}

// spawn starts a goroutine that Close joins, on behalf of a caller from outside; ErrClosed when Close has begun.
func (g *Group) spawn(run func()) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing {
		return ErrClosed
	}
	g.wg.Go(run)
	return nil
}

// Close stops in the reverse order: no more items, streams or calls; out of the gossip; no more leading; raft; the stores; the port; the folder. It waits for
// every goroutine of the group. A leader that wants a successor at once calls TransferLeadership before. When ctx ends, Close returns its error, and what still waits
// for a disk or for other nodes goes on stopping, to the end of the process if need be: nothing that is durable depends on it.
func (g *Group) Close(ctx context.Context) error {
	g.mu.Lock()
	already := g.closing
	g.closing = true
	s := g.stream
	g.stream = nil
	g.mu.Unlock()
	if !already {
		if s != nil {
			s.end("closing")
		}
		go func() {
			defer close(g.ended)
			g.endErr = g.shut()
		}()
	}
	select {
	case <-g.ended:
		return g.endErr
	case <-ctx.Done():
		return fmt.Errorf("the node does not stop in time, something waits for a disk or for another node: %w", ctx.Err())
	}
}

// shut ends everything in order.
func (g *Group) shut() error {
	if g.gossip != nil {
		g.gossip.Leave()
	}
	ctx, cancel := context.WithTimeout(g.ctx, handover.HaltBound)
	defer cancel()
	if err := g.halt(ctx); err != nil {
		g.log.Debug("stopping raft with an entry on its way", "error", err) // it fails then, and may commit under the next leader
	}
	g.cancel()
	errs := []error{g.closeRaft()}
	g.calls.close()
	if g.noticeTransport != nil {
		errs = append(errs, g.noticeTransport.Close())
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
	g.publishClosed()
	return errors.Join(errs...)
}

func (g *Group) closeRaft() error {
	g.replacing <- struct{}{} // a replacement under way comes to its end first
	defer func() { <-g.replacing }()
	if in := g.instance(); in != nil {
		return in.close()
	}
	return nil
}

func (g *Group) publishClosed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.publishLocked(replicated.Leadership{})
}

// fatal reports what this node must not survive. It writes no log line: where the disk hangs, the file of the log may be on it, and the write would never return.
func (g *Group) fatal(err error) {
	if !storage.IsFull(err) { // else explainFull says what is the matter
		err = fmt.Errorf("this node's log or state can no longer be trusted: %w", err)
	}
	g.cfg.Fatal(err)
}
