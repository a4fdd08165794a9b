package cluster

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/handover"
	"github.com/triagemq/triagemq/cluster/readindex"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/transport/mux"
)

// Errors that callers can test for with errors.Is.
var (
	ErrNoLeader   = errors.New("the cluster has no leader, or this node cannot reach it")
	ErrNotLeader  = errors.New("this node is not the leader")
	ErrClosed     = errors.New("this node is shutting down")
	ErrStreamOver = errors.New("the stream to the leader closed")
	ErrStuck      = errors.New("this node is stuck")
)

// Group is this node's part of a Raft group: the Raft instance with its data directory, transport,
// membership and forwarding. A process can have several Groups.
type Group struct {
	cfg      Config
	machine  replicated.Machine
	log      hclog.Logger
	self     string // this node's Raft server ID
	peerAddr string // advertised address of the peer port, which other nodes dial

	// freeBytes returns the available space on the file system of path. Tests replace it.
	freeBytes    func(path string) (int64, error)
	warnCooldown mux.Cooldown

	dir         *datadir.Dir
	port        *mux.Port
	stores      *storage.Stores
	gossip      *gossip.Members
	fsm         *machineFSM
	calls       callPool
	datagrams   sendQueues
	reads       readindex.Rounds // this node's ReadIndex calls
	leaderReads readindex.Rounds // on the leader, the read index requests of all nodes
	disk        *handover.Disk
	handover    *handover.Handover

	aheadCache     bulk.Cache    // large commands; see SendAhead
	sendAheadSlots chan struct{} // semaphore for SendAhead calls
	slowPeers      slowPeers
	progress       progressTracker

	lastAutopilot termAutopilot

	proposing  stall.Task                   // the proposer's calls of the Machine
	lastSample atomic.Pointer[stall.Report] // see stall.go
	stalls     chan struct{}                // wakes respondToStalls; capacity 1

	failover   failoverState
	nonce      uint64      // random identifier of this process; see failover.Reply
	suspicions chan string // servers whose process may have exited

	buffers sync.Pool // of *[]byte, for received proposals and datagrams

	current atomic.Pointer[raftInstance]
	// instanceLock is held while the Raft instance is replaced or closed. Its capacity is 1.
	instanceLock chan struct{}

	// directTransport sends requests that bypass the local Raft instance, such as commit notices
	// (see commitnotice.go). It has its own connections and accepts none.
	directTransport *raft.NetworkTransport

	leaving     atomic.Bool   // this node has asked to leave the cluster
	departed    chan struct{} // see Departed
	departOnce  sync.Once
	restarts    chan struct{} // see Restarts
	restartOnce sync.Once
	fence       fenceState
	commit      commitState
	terms       termHistory
	rollback    rollbackState
	clones      atomic.Pointer[[]replicated.Clone] // see watchClones

	ctx          context.Context // canceled by Close
	cancel       context.CancelFunc
	wg           sync.WaitGroup
	raftEvents   chan raft.Observation
	recheck      chan struct{} // wakes watchLeadership; capacity 1
	conflicts    chan snapshotConflict
	openStreamMu sync.Mutex    // serializes openStream
	configLock   chan struct{} // held during a configuration change; capacity 1
	closed       chan struct{} // closed when shutdown has finished
	closeErr     error         // result of shutdown

	// refusedInstall is set if the last snapshot from a leader was refused for lack of disk space.
	refusedInstall atomic.Pointer[refusedInstall]

	mu                sync.Mutex // guards the fields below
	closing           bool
	leadership        replicated.Leadership
	leadershipChanged chan struct{}
	leaderCtx         leaderContext
	leader            *leaderState
	// pauses counts the pauseLeading calls in effect. No leaderState starts while it is positive.
	pauses int
	// claimedBy is the ID of the cluster that this node really belongs to, if the node bootstrapped
	// its own cluster by mistake. It then serves no clients. See bootstrap_single.go.
	claimedBy string
	stream    *Stream
}

var _ replicated.Log = (*Group)(nil)

// Self returns this node's Raft server ID.
func (g *Group) Self() string { return g.self }

// PeerAddr returns the address at which other nodes reach this node's peer port.
func (g *Group) PeerAddr() string { return g.peerAddr }

// GossipAddr returns the address at which other nodes gossip with this node.
func (g *Group) GossipAddr() string { return g.gossip.Addr() }

// Cluster returns the cluster ID, or "" if the node has not joined a cluster yet.
func (g *Group) Cluster() string {
	id, _ := g.dir.Identity()
	return id.Cluster
}

// Leadership returns this node's view of the leader, and a channel that is closed when that view
// changes.
//
// The result's Self field is false as soon as this node stops accepting proposals, although on a
// busy machine the channel may be closed much later. Otherwise, a caller that has just transferred
// leadership would still find this node to be the leader, and its next request for a read index
// would fail.
func (g *Group) Leadership() (replicated.Leadership, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.leadership
	// The next leaderState publishes a change when it becomes ready, so no waiter is left blocked.
	l.Self = l.Self && g.leader != nil && g.leader.isReady()
	return l, g.leadershipChanged
}

// Members returns the servers in the Raft configuration, sorted by name.
func (g *Group) Members() []replicated.Member {
	var out []replicated.Member
	layout := g.machine.Layout()
	for _, s := range g.configuration() {
		meta, alive, known := g.gossip.Member(string(s.ID))
		placement, _ := layout.Placement(string(s.ID))
		m := replicated.Member{
			Node:         string(s.ID),
			Name:         meta.Name,
			Voter:        s.Suffrage == raft.Voter,
			Site:         placement.Site,
			Zone:         placement.Zone,
			SiteFlag:     meta.Site,
			Peer:         meta.Peer,
			AMQP:         meta.AMQP,
			AMQPS:        meta.AMQPS,
			HTTP:         meta.HTTP,
			HTTPS:        meta.HTTPS,
			Version:      meta.Version,
			Boot:         meta.Boot,
			FeatureLevel: meta.LevelKnown,
			NotInGossip:  !alive,
		}
		if !known {
			m.Name, m.Peer = datadir.NameOf(m.Node), string(s.Address)
		}
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b replicated.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
	})
	return out
}

// LastHeard returns when this leader last received a stream frame or a Raft response from server.
// It returns the zero time if that has not happened during the current leadership, or if this node
// is not the leader.
func (g *Group) LastHeard(server string) time.Time {
	g.mu.Lock()
	ls := g.leader
	g.mu.Unlock()
	if ls == nil {
		return time.Time{}
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.lastContact[server]
}

// NextBoot returns a new boot number, which is the incarnation number of this node's process. The
// number is fsynced to the data directory before NextBoot returns, and is then gossiped.
func (g *Group) NextBoot() (uint64, error) {
	boot, err := g.dir.NextBoot()
	if err == nil {
		g.gossip.Poke()
	}
	return boot, g.explainDiskFull(err)
}

// CommitIndex returns the index of the last command that this node knows to be committed. The
// Machine will eventually apply that command or restore a snapshot that includes it. After a start,
// the index is the recorded one (see committed.go) until a leader reports a later one.
func (g *Group) CommitIndex() uint64 {
	return g.lastCommandIndex(max(g.instance().raft.CommitIndex(), g.commit.atStart.index))
}

// AppliedIndex returns the index of the last command that the Machine has applied.
func (g *Group) AppliedIndex() uint64 { return g.fsm.applied.Load() }

// Trouble reports the conditions that keep this node from serving, and that may need an operator.
// It implements replicated.Log.
func (g *Group) Trouble() (t replicated.Trouble) {
	if r := g.refusedInstall.Load(); r != nil && r.applied == g.fsm.applied.Load() {
		t.NoRoom = r.err.Error()
	}
	t.Stalled = g.stallReport().Stalled
	t.CertificateExpired = g.cfg.Trust.HasExpired(time.Now())
	t.SalvageDirs, t.Clones = g.salvageDirs(), g.knownClones()
	g.mu.Lock()
	defer g.mu.Unlock()
	t.ClaimedBy, t.Fence = g.claimedBy, g.fence.record.Fence
	return t
}
