package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/internal/alarm"
)

// QuorumStatus summarizes the availability of the voters.
type QuorumStatus struct {
	Voters    int `json:"voters"`
	Needed    int `json:"needed"` // size of a quorum
	Reachable int `json:"reachable"`
	MayFail   int `json:"may_fail"` // further failures that the cluster tolerates
}

// DigestVerdict is the result of comparing the latest state digests of the reachable nodes.
type DigestVerdict string

// The possible results of a digest comparison.
const (
	DigestsEqual     DigestVerdict = "equal"
	DigestsPending   DigestVerdict = "pending"   // the digests are from different log indexes
	DigestsDifferent DigestVerdict = "different" // the replicas differ at the same index
	DigestsNone      DigestVerdict = "none"      // no node has computed a digest yet
)

// WarningCode identifies the kind of a Warning for scripts. Codes are only ever added.
type WarningCode string

// The warning codes, from the most to the least severe.
const (
	WarnDiverged WarningCode = "diverged" // replicas have different states
	WarnCloned   WarningCode = "cloned"   // several processes run as one member
	// WarnPeerCertificate means that a node can open no new connections to other nodes.
	WarnPeerCertificate WarningCode = "peer_certificate_expired"
	// WarnClaimed means that the node started a new cluster but belongs to another.
	WarnClaimed       WarningCode = "other_cluster"
	WarnStarting      WarningCode = "starting"       // the node has no list of members yet
	WarnNoQuorum      WarningCode = "no_quorum"      // fewer than a quorum of voters answer
	WarnNoLeader      WarningCode = "no_leader"      // writes are stalled
	WarnRepairMode    WarningCode = "repair_mode"    // a node serves no clients on purpose
	WarnUnreachable   WarningCode = "unreachable"    // a node does not answer
	WarnNoReserve     WarningCode = "no_reserve"     // one more failure would stop writes
	WarnAlarm         WarningCode = "alarm"          // a node is low on memory or disk space
	WarnDamaged       WarningCode = "damaged"        // a node cannot repair its corrupt messages
	WarnDamagedStream WarningCode = "damaged_stream" // a node cannot repair a stream's segment
	WarnNoRoom        WarningCode = "no_room"        // a node has no space for the leader's snapshot
	WarnBehind        WarningCode = "behind"         // a replica is far behind the leader
	WarnClock         WarningCode = "clock"          // a node's wall clock is wrong
	WarnName          WarningCode = "name_twice"     // two servers have the same name
)

// Warning describes a problem that needs an operator's attention.
type Warning struct {
	Code  WarningCode `json:"code"`
	Node  string      `json:"node,omitempty"` // empty if the warning is about the cluster
	Text  string      `json:"text"`
	Means string      `json:"means"` // the impact on clients and messages
	// Do is the action that the operator should take.
	Do string `json:"do"`
	// Docs is the section of the manual about the code. Nodes before version 0.6.0 do not send it.
	Docs string `json:"docs,omitempty"`
}

const (
	// LagWarningEntries is the largest tolerated distance from the leader, which is several seconds
	// at full load.
	LagWarningEntries = 5000
	// ClockWarningOffset is the largest tolerated distance from the median clock. It allows for a
	// request that takes 500 ms. A leader that is off by 10 s transfers leadership.
	ClockWarningOffset = 2 * time.Second
)

// Assess derives the status's Quorum, Digests, Warnings and Notices from its other fields.
func Assess(c *ClusterStatus, now time.Time) {
	c.assessHealth()
	c.addNotices(now)
}

// assessHealth derives Quorum, Digests and Warnings from Nodes.
func (c *ClusterStatus) assessHealth() {
	c.countVoters()
	c.Digests = digestVerdict(c.Nodes)
	c.Warnings = []Warning{}
	c.addClusterWarnings()
	c.checkClock()
	c.checkVotesDivided()
	c.checkSiteFlags()
	for i := range c.Nodes {
		c.addNodeWarnings(&c.Nodes[i])
	}
}

func (c *ClusterStatus) countVoters() {
	for _, s := range c.Nodes {
		if s.Voter {
			c.Quorum.Voters++
			if s.State != "unreachable" {
				c.Quorum.Reachable++
			}
		}
	}
	c.Quorum.Needed = c.Quorum.Voters/2 + 1
	c.Quorum.MayFail = max(0, c.Quorum.Reachable-c.Quorum.Needed)
}

func digestVerdict(nodes []NodeStatus) DigestVerdict {
	at := map[uint64]string{}
	var taken []NodeStatus
	for _, s := range nodes {
		if s.State == "unreachable" || s.Digest.Index == 0 {
			continue
		}
		if hash, seen := at[s.Digest.Index]; seen && hash != s.Digest.Hash {
			return DigestsDifferent
		}
		at[s.Digest.Index] = s.Digest.Hash
		taken = append(taken, s)
	}
	switch {
	case len(taken) == 0:
		return DigestsNone
	case len(at) > 1:
		return DigestsPending
	}
	return DigestsEqual
}

func (c *ClusterStatus) warn(code WarningCode, node, format string, args ...any) {
	c.Warnings = append(c.Warnings, newWarning(code, node, format, args...))
}

func (c *ClusterStatus) addClusterWarnings() {
	q := c.Quorum
	if c.Digests == DigestsDifferent {
		c.warn(WarnDiverged, "", "the replicas have diverged: their states differ at the same log index")
	}
	c.checkClones()
	for _, s := range c.Nodes {
		if s.PeerCertificateExpired {
			c.warn(WarnPeerCertificate, s.ID, "the peer certificate of %s, or its CA, has expired", s.ID)
		}
	}
	switch {
	case len(c.Nodes) == 0:
		c.warn(WarnStarting, "", "node %s does not know the members of its cluster yet: it is starting or waiting for other nodes", c.Asked)
	case c.Nodes[0].ClaimedBy != "": // such a node is the only member of its cluster
		c.warn(WarnClaimed, c.Asked, "%s is not serving clients: it started a new cluster with an empty data directory, but its name and address belong to a member of cluster %s", c.Asked, c.Nodes[0].ClaimedBy)
	case c.Fence != nil:
		c.addFenceWarning()
	case c.isStuckBetweenSites():
		c.addStuckWarning()
	case c.isStrandedStandby(): // addStandbyWarnings reports it.
	case c.Leader != "" && c.Own().PeerCertificateExpired: // The node cannot ask the other voters.
	case q.Reachable < q.Needed:
		c.warn(WarnNoQuorum, "", "only %d of %d voters are reachable from %s, but a quorum needs %d", q.Reachable, q.Voters, c.Asked, q.Needed)
	case c.Leader == "" && !c.Own().IsStandby():
		c.warn(WarnNoLeader, "", "node %s sees no leader: an election is in progress, or the node is cut off from the others", c.Asked)
	case q.Voters > 1 && q.MayFail == 0:
		c.warn(WarnNoReserve, "", "the cluster cannot tolerate another node failure: %d of %d voters are reachable, and a quorum needs %d", q.Reachable, q.Voters, q.Needed)
	}
	names := map[string]int{}
	for _, s := range c.Nodes {
		if names[s.ID]++; names[s.ID] == 2 {
			c.warn(WarnName, s.ID, "two members are named %s: the node rejoined with an empty data directory, and the old member has not been removed yet", s.ID)
		}
	}
}

// checkClones adds one warning for each member that any node has found to be cloned.
func (c *ClusterStatus) checkClones() {
	peers := map[string][]string{}
	for _, s := range c.Nodes {
		for _, clone := range s.Clones {
			peers[clone.Name] = append(peers[clone.Name], clone.Peers...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(peers)) {
		slices.Sort(peers[name])
		c.warn(WarnCloned, name, "%s is running more than once, on copies of one data directory, with the peer addresses %s",
			name, strings.Join(slices.Compact(peers[name]), " and "))
	}
}

func (c *ClusterStatus) addNodeWarnings(s *NodeStatus) {
	switch {
	case s.State == "unreachable" && c.Own().PeerCertificateExpired: // The node cannot ask it.
	case s.IsStandby():
		c.addStandbyWarnings(s)
	case s.State == "unreachable" && !c.isStrandedStandby():
		c.warn(WarnUnreachable, s.ID, "%s is unreachable from %s", s.ID, c.Asked)
	case len(s.Alarms) > 0:
		c.warn(WarnAlarm, s.ID, "an alarm on %s is blocking publishers on all nodes: %s", s.ID, s.alarmReason())
	}
	if s.RepairMode {
		c.warn(WarnRepairMode, s.ID, "%s is in repair mode", s.ID)
	}
	if s.DamagedMessages > 0 {
		c.warn(WarnDamaged, s.ID, "%s has corrupt messages on disk (%d), and no reachable node has a copy of them", s.ID, s.DamagedMessages)
	}
	if s.DamagedSegments > 0 {
		c.warn(WarnDamagedStream, s.ID, "%s has corrupt stream segments on disk (%d), and no reachable node has a copy of them", s.ID, s.DamagedSegments)
	}
	switch {
	case s.IsStandby(): // Its lag is measured in time.
	case s.NoRoom != "":
		c.warn(WarnNoRoom, s.ID, "%s cannot catch up: %s", s.ID, s.NoRoom)
	case s.Behind > LagWarningEntries:
		c.warn(WarnBehind, s.ID, "%s is %d log entries behind the leader", s.ID, s.Behind)
	}
	if off := time.Duration(s.ClockAheadMillis) * time.Millisecond; off > ClockWarningOffset || off < -ClockWarningOffset {
		c.warn(WarnClock, s.ID, "the clock of %s is off by %v", s.ID, off.Round(100*time.Millisecond))
	}
}

func (s *NodeStatus) alarmReason() string {
	if len(s.AlarmDetails) > 0 {
		return alarmText(s.AlarmDetails)
	}
	return strings.Join(s.Alarms, ", ")
}

// alarmText formats alarm details like "disk: 1200 MB free, 3000 MB needed".
func alarmText(details []alarm.Detail) string {
	var parts []string
	for _, d := range details {
		parts = append(parts, fmt.Sprintf("%s: %d MB free, %d MB needed", d.Resource, d.FreeBytes/1e6, d.NeededBytes/1e6))
	}
	return strings.Join(parts, "; ")
}
