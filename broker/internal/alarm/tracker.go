package alarm

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
)

const (
	// reportAgeMax is how long the leader trusts another node's last report. An unreachable node
	// must not block all publishers indefinitely. Nodes report four times per second.
	reportAgeMax = 5 * time.Second
	// inheritFor is how long a new leader keeps the alarms that its predecessor reported.
	inheritFor = 2 * time.Second
)

// Condition is what a node's latest sample says about its resources.
type Condition struct {
	Alarms Set `json:"alarms,omitempty"`
	// CaughtUp reports that the node had caught up with the log when it took the sample.
	CaughtUp           bool   `json:"caught_up,omitempty"`
	StreamCeilingBytes uint64 `json:"stream_ceiling,omitempty"` // see ceiling.go; 0 if unknown
}

// NodeReport is a node's report of its own alarms.
type NodeReport struct {
	Condition
	Nonce uint64 `json:"life,omitempty"`  // random number that identifies the process
	Seq   uint64 `json:"count,omitempty"` // increases with each report; 0 from older versions
}

// LeaderReport is the leader's report of the alarms of all nodes. It also carries the result of the
// consistency check, in which all nodes compute a digest of their state at a log item called a
// Mark.
type LeaderReport struct {
	Term     uint64 `json:"term"`
	Seq      uint64 `json:"count,omitempty"` // increases with each report; 0 from older versions
	Alarms   Set    `json:"alarms,omitempty"`
	Verified uint64 `json:"verified,omitempty"` // index of the last Mark at which a majority agreed
}

// Tracker combines the alarms of all nodes, and decides whether publishers on this node are
// blocked. It is safe for concurrent use.
type Tracker struct {
	nonce          uint64
	publishers     *notify.Gate  // open while publishers may continue
	reasonChanged  chan struct{} // capacity 1
	reportsChanged chan struct{} // capacity 1

	resourcesChanged chan struct{} // capacity 1

	mu          sync.Mutex                // guards the following fields
	local       Condition                 // of this node
	leader      LeaderReport              // the newest report from a leader
	nodes       map[string]receivedReport // by server ID; used while this node is the leader
	undecidedAt uint64                    // last Mark at which no digest had a majority, or 0
	verifiedAt  uint64                    // last Mark at which a majority is known to agree
	announced   Set                       // the alarms for which the publishers gate was last set
	seq         uint64                    // number of reports that this node has produced
}

type receivedReport struct {
	NodeReport
	at time.Time
}

// NewTracker returns a Tracker without any alarms.
func NewTracker() *Tracker {
	return &Tracker{
		nonce:          rand.Uint64(),
		publishers:     notify.NewGate(true),
		reasonChanged:  make(chan struct{}, 1),
		reportsChanged: make(chan struct{}, 1),
		nodes:          map[string]receivedReport{},

		resourcesChanged: make(chan struct{}, 1),
	}
}

// CanPublish reports whether publishers may continue, and returns a channel that is closed once
// they may.
func (t *Tracker) CanPublish() (bool, <-chan struct{}) { return t.publishers.State() }

// Reason returns why publishers are blocked, or "" if they are not.
func (t *Tracker) Reason() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.activeLocked().String()
}

// ReasonChanged returns a channel that is signaled when Reason changes. It supports one receiver.
func (t *Tracker) ReasonChanged() <-chan struct{} { return t.reasonChanged }

// ReportsChanged returns a channel that is signaled when the alarms of this node, or those reported
// by another node, change. A new report should then be sent. It supports one receiver.
func (t *Tracker) ReportsChanged() <-chan struct{} { return t.reportsChanged }

// Local returns this node's own alarms.
func (t *Tracker) Local() Set {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.local.Alarms
}

// setLocal replaces this node's own condition.
func (t *Tracker) setLocal(c Condition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.signalChange(t.local, c)
	t.local = c
	t.announceLocked()
}

// signalChange wakes the receivers that depend on a change of a node's condition.
func (t *Tracker) signalChange(before, after Condition) {
	if before.Alarms != after.Alarms {
		notify.Signal(t.reportsChanged)
	}
	if before != after {
		notify.Signal(t.resourcesChanged)
	}
}

// NodeReport returns a new report of this node's own alarms.
func (t *Tracker) NodeReport() NodeReport {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seq++
	return NodeReport{Condition: t.local, Nonce: t.nonce, Seq: t.seq}
}

// ObserveNode records another node's report, unless a newer one has already arrived. Reports can be
// reordered, because they travel both in heartbeats and, when alarms change, on another connection.
func (t *Tracker) ObserveNode(node string, r NodeReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := t.nodes[node]
	if r.Nonce == last.Nonce && r.Seq < last.Seq {
		return
	}
	t.signalChange(last.Condition, r.Condition)
	t.nodes[node] = receivedReport{NodeReport: r, at: time.Now()}
}

// ForgetNode discards the report of a node that is down.
func (t *Tracker) ForgetNode(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.signalChange(t.nodes[node].Condition, Condition{})
	delete(t.nodes, node)
}

// Inherit is called on a new leader. It keeps the previous leader's alarms active until every node
// has had time to report. Otherwise blocked publishers would be released for the moment in which
// the new leader has only its own alarms.
func (t *Tracker) Inherit() {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Store the alarms under an empty server ID, backdated so that they expire after inheritFor.
	t.nodes[""] = receivedReport{
		NodeReport: NodeReport{Condition: Condition{Alarms: t.leader.Alarms}},
		at:         time.Now().Add(inheritFor - reportAgeMax),
	}
}

// LeaderReport returns a new report by this node as the leader of term. It combines this node's
// alarms with those of all nodes that have reported recently.
func (t *Tracker) LeaderReport(term uint64) LeaderReport {
	t.mu.Lock()
	defer t.mu.Unlock()
	alarms, _ := t.combineLocked()
	t.seq++
	return LeaderReport{Term: term, Seq: t.seq, Alarms: alarms, Verified: t.verifiedAt}
}

// combineLocked returns the alarms and the lowest stream ceiling of this node and of all nodes that
// have reported recently.
func (t *Tracker) combineLocked() (alarms Set, ceilingBytes uint64) {
	alarms, ceilingBytes = t.local.Alarms, t.local.StreamCeilingBytes
	for node, r := range t.nodes {
		if time.Since(r.at) > reportAgeMax {
			delete(t.nodes, node)
			continue
		}
		alarms |= r.Alarms
		ceilingBytes = lowerCeiling(ceilingBytes, r.StreamCeilingBytes)
	}
	return alarms, ceilingBytes
}

// ObserveLeader applies the leader's report, unless a newer one has already arrived (see
// ObserveNode). The leader must call it with its own reports too.
func (t *Tracker) ObserveLeader(r LeaderReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.Term == t.leader.Term && r.Seq < t.leader.Seq {
		return
	}
	t.leader = r
	t.verifiedAt = max(t.verifiedAt, r.Verified)
	t.announceLocked()
}

// SetUndecided records that no digest had a majority at a Mark, which is the log item at which all
// nodes compute one. Publishers are blocked until a majority agrees at a later Mark.
func (t *Tracker) SetUndecided(markIndex uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.undecidedAt = max(t.undecidedAt, markIndex)
	t.announceLocked()
}

// SetVerified records that a majority had the same digest at a Mark.
func (t *Tracker) SetVerified(markIndex uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.verifiedAt = max(t.verifiedAt, markIndex)
	t.announceLocked()
}

// activeLocked returns the alarms that block publishers on this node.
func (t *Tracker) activeLocked() Set {
	alarms := t.local.Alarms | t.leader.Alarms
	if t.undecidedAt > 0 && t.undecidedAt >= t.verifiedAt {
		alarms |= Diverged
	}
	return alarms
}

// announceLocked blocks or releases publishers if the active alarms have changed.
func (t *Tracker) announceLocked() {
	if alarms := t.activeLocked(); alarms != t.announced {
		t.announced = alarms
		t.publishers.Set(alarms == 0)
		notify.Signal(t.reasonChanged)
	}
}
