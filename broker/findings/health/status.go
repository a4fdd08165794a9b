package health

import (
	"github.com/triagemq/triagemq/broker/internal/alarm"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/broker/zonedata"
)

// ClusterStatus is the response of /api/cluster. It identifies nodes by name, not by server ID.
type ClusterStatus struct {
	Leader string       `json:"leader"` // empty if there is no leader
	Term   uint64       `json:"term"`
	Nodes  []NodeStatus `json:"nodes"` // sorted by ID

	Asked    string        `json:"asked"` // the node that produced this status
	Quorum   QuorumStatus  `json:"quorum"`
	Digests  DigestVerdict `json:"digests"`
	Warnings []Warning     `json:"warnings"` // empty if the cluster is healthy

	// FeatureLevel is the level that the answering node has applied.
	FeatureLevel uint32 `json:"feature_level"`
	// FeatureLevelMax is the highest level that operators allow (fsm.LevelHoldParameter), or 0 if
	// there is no hold.
	FeatureLevelMax uint32 `json:"feature_level_max,omitempty"`

	Clock ClockStatus `json:"clock"` // zero if there is no leader

	SiteState
	// Notices lists conditions that need attention, but leave the cluster healthy.
	Notices []Warning `json:"notices,omitempty"`
}

// NodeStatus describes one member in a ClusterStatus.
type NodeStatus struct {
	ID           string       `json:"id"`
	State        string       `json:"state"` // leader, follower, candidate or unreachable
	Voter        bool         `json:"voter"`
	AMQP         string       `json:"amqp"`
	AMQPS        string       `json:"amqps,omitempty"`
	HTTP         string       `json:"http"` // empty if it is bound to loopback
	HTTPS        string       `json:"https,omitempty"`
	SQS          string       `json:"sqs,omitempty"` // this and SQSTLS are empty if it is unreachable
	SQSTLS       string       `json:"sqs_tls,omitempty"`
	Kafka        string       `json:"kafka,omitempty"` // like SQS
	KafkaTLS     string       `json:"kafka_tls,omitempty"`
	Peer         string       `json:"peer"`
	AppliedIndex uint64       `json:"applied_index"`
	Digest       DigestStatus `json:"digest"`
	FeatureLevel uint32       `json:"feature_level,omitempty"` // of the node's state
	// Supported is the highest feature level that the node can apply, or 0 if that is unknown.
	Supported uint32 `json:"feature_level_supported"`
	Version   string `json:"version,omitempty"`
	// ZoneData describes the node's time zone data. Earlier versions do not report it.
	ZoneData zonedata.Status `json:"zone_data,omitzero"`

	// Server is the Raft server ID, which is the name plus a random suffix that is chosen when the
	// data directory is created.
	Server string `json:"server"`
	// Boot is the node's boot (incarnation) number, or 0 if it is unknown.
	Boot uint64 `json:"boot"`
	// Behind is the number of entries that the leader has applied and this node has not. It is 0 if
	// either of them did not answer.
	Behind uint64 `json:"behind"`
	// Alarms lists the node's active alarms ("memory", "disk"), which block publishers on all
	// nodes unless it is a standby.
	Alarms []string `json:"alarms"`
	// AlarmDetails explains the alarms. Earlier versions do not report it.
	AlarmDetails []alarm.Detail `json:"alarm_details,omitempty"`
	// DamagedMessages counts the corrupt messages on the node's disk that it could not fetch from
	// other nodes.
	DamagedMessages int64 `json:"damaged_messages,omitempty"`
	// DamagedSegments counts the corrupt segments of streams that the node could not repair.
	DamagedSegments int `json:"damaged_segments,omitempty"`
	// ClaimedBy and NoRoom are described at replicated.Trouble.
	ClaimedBy string `json:"claimed_by,omitempty"`
	NoRoom    string `json:"no_room,omitempty"`
	// PeerCertificateExpired is replicated.Trouble.CertificateExpired.
	PeerCertificateExpired bool `json:"peer_certificate_expired,omitempty"`
	RepairMode             bool `json:"repair_mode,omitempty"` // it runs with --repair-mode
	// Clones lists the members that this node has found to be running more than once.
	Clones []replicated.Clone `json:"clones,omitempty"`
	// NotInGossip is set if the gossip of the node that was asked does not list this one as alive.
	// That is normal for a moment after a start, so it is not a warning. A finding reports it if
	// it persists.
	NotInGossip bool `json:"-"`
	// ClockAheadMillis is the offset of the node's wall clock from the median of the nodes that
	// answered. It is only as accurate as the request was fast.
	ClockAheadMillis int64 `json:"clock_ahead_ms"`
	// LastContactMillis is the time since the leader last had contact with the node. It is nil for
	// the leader itself and if there is no leader.
	LastContactMillis *int64 `json:"last_contact_ms,omitempty"`

	Site string `json:"site"`
	Zone string `json:"zone,omitempty"`
	Role Role   `json:"role"`
	// SiteFlag is the node's --site flag if that differs from Site.
	SiteFlag string `json:"site_flag,omitempty"`
	// Lag is nil unless the node is a standby and the leader has answered.
	Lag *StandbyLag `json:"lag,omitempty"`
	// LeaderContactMillis is the time since a standby last heard from a leader, by its own account.
	// It is nil if that is unknown.
	LeaderContactMillis *int64 `json:"leader_contact_ms,omitempty"`
}

// DigestStatus is the digest of a replica's state at the last Mark that it applied. A Mark is the
// log item at which all nodes compute one.
type DigestStatus struct {
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
}

// Own returns the status of the node that was asked, or the zero value if it is not a member.
func (c *ClusterStatus) Own() NodeStatus {
	for _, s := range c.Nodes {
		if s.ID == c.Asked && s.State != "unreachable" {
			return s
		}
	}
	return NodeStatus{}
}
