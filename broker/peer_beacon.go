package broker

import (
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/triagemq/triagemq/broker/internal/alarm"
	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/fsm"
)

// beaconBytesMax is the largest payload that a heartbeat can carry.
const beaconBytesMax = 4 << 10

// beacon is the payload of the heartbeats between a node and the leader. It is encoded as JSON.
// Unknown fields are ignored and missing ones are zero, so nodes of different versions can exchange
// beacons.
type beacon struct {
	alarm.NodeReport
	WallMillis int64         `json:"wall"`
	MarkIndex  uint64        `json:"mark,omitempty"`
	MarkHash   string        `json:"hash,omitempty"` // hex
	Clock      clock.Reading `json:"clock,omitzero"`
	Epoch      *epochReport  `json:"run,omitempty"`
	Waiting    bool          `json:"waiting,omitempty"` // commands wait for room in the log
	Leader     *leaderBeacon `json:"leader,omitempty"`
}

// leaderBeacon is the part of a beacon that only the leader sends. It covers all nodes, so every
// node has a reading of every voter's clock before it becomes the leader.
type leaderBeacon struct {
	alarm.LeaderReport
	// Ahead is the offset of each node's wall clock from the sender's, in milliseconds.
	Ahead map[string]int64 `json:"ahead,omitempty"`
	// Log is the load on the log during the leader's last sampling interval.
	Log logload.Totals `json:"log,omitzero"`
}

// Beacon returns the payload for this node's next heartbeat: its wall clock, alarms, digest and
// cluster epoch. The receiving node passes it to Heard.
func (n *Node) Beacon() []byte {
	wall := n.cfg.Clock.Now().UnixMilli()
	b := beacon{WallMillis: wall, NodeReport: n.alarms.NodeReport(), Epoch: n.epoch.report()}
	b.Waiting = n.stats.log.isWaiting()
	n.recentSuspension() // A follower needs it if it wins the election after a suspension.
	n.replica.view(func(s *fsm.State) {
		index, hash := s.Marked()
		if b.MarkIndex = index; index > 0 {
			b.MarkHash = hex.EncodeToString(hash[:])
		}
	})
	if n.isAttached() {
		if leader := n.leader.Load(); leader != nil {
			b.Leader, b.Clock = leader.beacon(wall), leader.clockReading()
		} else {
			b.Clock = n.clockEstimate.Now(n.medianWallMillis())
		}
	}
	encoded, err := json.Marshal(b)
	if err != nil {
		panic(err) // numbers and strings always encode
	}
	if len(encoded) > beaconBytesMax {
		// This happens only with dozens of nodes. The clocks can be fetched on request, but the
		// alarms cannot.
		b.Leader.Ahead = nil
		encoded, _ = json.Marshal(b)
	}
	return encoded
}

// Heard processes a beacon that was received from another node.
func (n *Node) Heard(node string, encoded []byte) {
	var b beacon
	if err := json.Unmarshal(encoded, &b); err != nil {
		n.logger.Debug("cannot decode a heartbeat from another node", "node", node, "error", err)
		return
	}
	n.wallClocks.Observe(node, b.WallMillis)
	if n.Layout().IsStandby(node) {
		n.alarms.ForgetNode(node) // Its alarms block nobody.
	} else {
		n.alarms.ObserveNode(node, b.NodeReport)
	}
	if b.Epoch != nil {
		n.epoch.observeTerm(b.Epoch.Term)
	}
	if hash, err := hex.DecodeString(b.MarkHash); err == nil && len(hash) == 16 {
		n.digestReports.record(node, b.MarkIndex, [16]byte(hash))
	}
	if !n.isAttached() {
		return
	}
	n.clockEstimate.Observe(b.Clock)
	if b.Leader == nil {
		n.stats.log.meter.SetWaiting(time.Now(), node, b.Waiting)
		return
	}
	if leadership, _ := n.log.Leadership(); leadership.Node != node || leadership.Term != b.Leader.Term {
		return // the sender is no longer the leader, or is not yet known to be
	}
	n.alarms.ObserveLeader(b.Leader.LeaderReport)
	n.stats.log.observeLeader(b.Leader.Log)
	for other, ahead := range b.Leader.Ahead {
		if other != n.self && other != node {
			n.wallClocks.Observe(other, b.WallMillis+ahead)
		}
	}
}
