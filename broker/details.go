package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
)

// askDetails asks a node for NodeDetails as JSON.
const askDetails = "details"

// NodeDetails is what a node says of its process and machine. A node that does not answer has Running false and little else.
type NodeDetails struct {
	Name            string // --node-id
	Node            string // id in the log: the Node of its origins
	Running         bool
	Leader          bool
	Voter           bool
	Voters          int    // of the cluster; 0 where this node does not lead
	VotersReachable int    // those that it heard of lately, itself among them
	Ready           bool   // serves clients
	Term            uint64 // of the log, as the node knows it
	Committed       uint64 // its last entry that the node knows to be committed
	Applied         uint64 // and has applied
	Version         string
	PID             int
	UptimeMillis    int64
	Processors      int
	Goroutines      int
	FDUsed          int // -1 unknown
	FDTotal         int
	MemUsed         int64 // bytes of anonymous memory that are resident, -1 unknown
	MemLimit        int64 // bytes above which publishers are held
	MemAlarm        bool
	DiskFree        int64 // bytes, -1 unknown
	DiskLimit       int64 // bytes below which publishers are held
	DiskAlarm       bool
	AlarmDetails    []AlarmDetail
	Certificates    []Certificate // of its doors
	Sessions        int           // connections of clients
	AMQPAddr        string
	AMQPSAddr       string // "" = none
	HTTPAddr        string
	PeerAddr        string
	GetsEmpty       uint64     // of its clients since it started: gets that found nothing
	RepliesDropped  uint64     // direct replies that it could not pass on; a broken link counts once
	Use             ProcessUse // zero where the node's version does not tell
}

// details is this node's word about itself.
func (n *Node) details() NodeDetails {
	now := n.meter.last.Load()
	held := n.flow.ownAlarms()
	leadership, _ := n.log.Leadership()
	use := n.use.read(n.bodiesBytes())
	d := NodeDetails{
		Name: n.cfg.Name, Node: n.self, Running: true, Leader: leadership.Self, Ready: n.Ready() == nil, Term: leadership.Term, Committed: n.log.CommitIndex(), Applied: n.applied.get(), Version: n.cfg.Version,
		PID: os.Getpid(), UptimeMillis: time.Since(n.started).Milliseconds(), Processors: runtime.NumCPU(), Goroutines: runtime.NumGoroutine(),
		FDUsed: use.Files, FDTotal: openFilesMax(),
		MemUsed: now.memory.OwnBytes, MemLimit: now.watermarkBytes, MemAlarm: held&alarmMemory != 0,
		DiskFree: now.freeBytes, DiskLimit: n.cfg.DiskFreeLowBytes + n.LiveBytes(), DiskAlarm: held&alarmDisk != 0, AlarmDetails: n.alarmDetails(),
		AMQPAddr: n.cfg.AMQPAddr, AMQPSAddr: n.cfg.AMQPSAddr, HTTPAddr: n.cfg.HTTPAddr, PeerAddr: n.cfg.PeerAddr, Use: use, GetsEmpty: n.counters.getEmpty.Load(),
		RepliesDropped: n.counters.repliesDropped.Load(),
	}
	if leadership.Self {
		d.Voters, d.VotersReachable = n.countVoters()
	}
	if n.cfg.Certificates != nil {
		d.Certificates = n.cfg.Certificates()
	}
	n.replica.view(func(s *fsm.State) { d.Sessions = s.OriginSessions(n.self) })
	return d
}

// heardLately is how long ago a voter that is there was heard of at most: heartbeats come several times a second.
const heardLately = 2 * time.Second

// countVoters counts them, and those that the leader, this node, knows to be there.
func (n *Node) countVoters() (all, reachable int) {
	voters := n.voters()
	for _, node := range voters {
		if node == n.self || time.Since(n.log.LastHeard(node)) < heardLately {
			reachable++
		}
	}
	return len(voters), reachable
}

// OwnDetails is this node's word about itself; the zero value before Run. Any goroutine.
func (n *Node) OwnDetails() NodeDetails {
	if !n.isAttached() {
		return NodeDetails{Name: n.cfg.Name, AMQPAddr: n.cfg.AMQPAddr, HTTPAddr: n.cfg.HTTPAddr, PeerAddr: n.cfg.PeerAddr}
	}
	d := n.details()
	for _, m := range n.log.Members() {
		if m.Node == n.self {
			d.Voter = m.Voter
		}
	}
	return d
}

// Details asks all members at once, by name; one that does not answer within 500 ms is not running. Any goroutine.
func (n *Node) Details(ctx context.Context) []NodeDetails {
	if !n.isAttached() {
		return []NodeDetails{n.OwnDetails()}
	}
	members := n.log.Members()
	out := make([]NodeDetails, len(members))
	ctx, cancel := context.WithTimeout(ctx, statusBound)
	defer cancel()
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { out[i] = n.askDetails(ctx, m) })
	}
	calls.Wait()
	slices.SortFunc(out, func(a, b NodeDetails) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func (n *Node) askDetails(ctx context.Context, m replicated.Member) NodeDetails {
	var d NodeDetails
	if m.Node == n.self {
		d = n.details()
	} else if answer, err := n.log.Call(ctx, m.Node, []byte(askDetails)); err != nil || json.Unmarshal(answer, &d) != nil {
		d = NodeDetails{AMQPAddr: m.AMQP, HTTPAddr: m.HTTP, PeerAddr: m.Peer}
	}
	d.Name, d.Node, d.Voter = m.Name, m.Node, m.Voter
	return d
}

// AMQPAddrs are the addresses of all members' doors for AMQP, as others dial them.
func (n *Node) AMQPAddrs() []string {
	return n.doors(func(m replicated.Member) string { return m.AMQP })
}

// AMQPSAddrs are those for AMQP over TLS, of the members that have one.
func (n *Node) AMQPSAddrs() []string {
	return n.doors(func(m replicated.Member) string { return m.AMQPS })
}

// HTTPAddrs are those of all members' doors for HTTP.
func (n *Node) HTTPAddrs() []string {
	return n.doors(func(m replicated.Member) string { return m.HTTP })
}

func (n *Node) doors(of func(replicated.Member) string) (addrs []string) {
	for _, m := range n.log.Members() {
		if addr := of(m); addr != "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
