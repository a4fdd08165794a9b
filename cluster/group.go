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
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/handover"
	"github.com/triagemq/triagemq/cluster/readindex"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/transport/mux"
)

// Errors that callers branch on.
var (
	ErrNoLeader   = errors.New("cluster: no leader is known")
	ErrNotLeader  = errors.New("cluster: this node does not lead")
	ErrClosed     = errors.New("cluster: closed")
	ErrStreamOver = errors.New("cluster: the stream to the leader ended")
)

// Group is one raft instance with its data folder, transport, membership and forwarding. It is a value, never a global.
type Group struct {
	cfg      Config
	machine  replicated.Machine
	log      hclog.Logger
	self     string // raft server id
	peerAddr string // as others dial it

	free   func(path string) (int64, error) // bytes of a file system that this user may still write
	warned mux.Cooldown

	dir      *datadir.Dir
	port     *mux.Port
	stores   *storage.Stores
	gossip   *gossip.Members
	fsm      *machineFSM
	calls    callPool
	posts    outboxes
	reads    readindex.Rounds // of this node's calls
	confirms readindex.Rounds // where this node leads: of all nodes' reads
	disk     *handover.Disk
	handover *handover.Handover

	contents bulk.Contents // see SendAhead
	ahead    chan struct{} // held by each SendAhead; capacity aheadMax
	late     latecomers

	failovers failovers
	nonce     uint64      // of this process, drawn at random; see testimony
	suspects  chan string // servers whose last connection has ended

	buffers sync.Pool // of *[]byte, for items that came over the network

	current   atomic.Pointer[instance]
	replacing chan struct{} // held while the instance is replaced or closed; capacity 1

	noticeTransport *raft.NetworkTransport // dials only: commit notices have connections of their own

	leaving    atomic.Bool   // this node is on its way out, by its own wish
	departed   chan struct{} // see Departed
	departOnce sync.Once

	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	wg         sync.WaitGroup
	raftEvents chan raft.Observation
	poked      chan struct{} // watchLeadership has something to look at; capacity 1
	conflicts  chan conflict
	opening    sync.Mutex    // held while a stream is opened
	changes    chan struct{} // held while the configuration is changed; capacity 1
	ended      chan struct{} // closed when Close has ended everything
	endErr     error         // of that

	refused atomic.Pointer[refusedInstall] // the last snapshot that a leader sent, if it was

	mu          sync.Mutex // guards what follows
	closing     bool
	lead        replicated.Leadership
	leadChanged chan struct{}
	tenure      tenure
	reign       *reign
	halts       int    // no reign begins while positive
	rival       string // the cluster that this node belongs to in truth, where it founded one of its own: it serves nobody. See lone.go
	stream      *Stream
}

var _ replicated.Log = (*Group)(nil)

// Self is this node's raft server id.
func (g *Group) Self() string { return g.self }

// PeerAddr is the address of this node's peer port as others dial it.
func (g *Group) PeerAddr() string { return g.peerAddr }

// GossipAddr is the address of this node's gossip as others dial it.
func (g *Group) GossipAddr() string { return g.gossip.Addr() }

// Cluster is the cluster id, "" until known.
func (g *Group) Cluster() string {
	id, _ := g.dir.Identity()
	return id.Cluster
}

// Leadership returns the present knowledge and a channel that is closed at the next change. Self ends with the reign, not with the news of it, which on a busy
// machine may come long after:
//
//	A hands over to B and returns. Whoever asks now for the leader is told of A, asks A for a read index, and hears that there is no leader.
func (g *Group) Leadership() (replicated.Leadership, <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.lead
	l.Self = l.Self && g.reign != nil && g.reign.admits() // the next reign begins with a change, so nobody waits in vain
	return l, g.leadChanged
}

// Members lists the configuration's servers, by name.
func (g *Group) Members() []replicated.Member {
	var out []replicated.Member
	for _, s := range g.configuration() {
		meta, _, known := g.gossip.Member(string(s.ID))
		m := replicated.Member{
			Node: string(s.ID), Name: meta.Name, Voter: s.Suffrage == raft.Voter, Peer: meta.Peer, AMQP: meta.AMQP, AMQPS: meta.AMQPS, HTTP: meta.HTTP, Version: meta.Version,
			Boot: meta.Boot, FeatureLevel: meta.LevelKnown,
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

// LastHeard is when the leader last had a sign of life of a server: a stream's frame or a raft response. Zero if never in this reign, and where this node
// does not lead.
func (g *Group) LastHeard(server string) time.Time {
	g.mu.Lock()
	r := g.reign
	g.mu.Unlock()
	if r == nil {
		return time.Time{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.heardAt[server]
}

// NextBoot draws the next boot number, fsynced in the data folder before it returns, and gossips it.
func (g *Group) NextBoot() (uint64, error) {
	boot, err := g.dir.NextBoot()
	if err == nil {
		g.gossip.Poke()
	}
	return boot, g.explainFull(err)
}

// CommitIndex is the index of the last command that this node knows to be committed: Machine.Apply gets there, or a restore covers it. At start it is unknown
// how far the cluster has committed; it grows as a leader tells.
func (g *Group) CommitIndex() uint64 { return g.lastCommand(g.instance().raft.CommitIndex()) }

// AppliedIndex is the index of the last command that the Machine has applied.
func (g *Group) AppliedIndex() uint64 { return g.fsm.applied.Load() }
