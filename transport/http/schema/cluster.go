package schema

// The server encodes the types of package broker for these responses, and the CLI decodes into
// those. A test in package http holds the types in this file and in standby.go equal to them.

// ClusterStatus is the state of the cluster. Later versions may add fields, but will not rename
// any.
type ClusterStatus struct {
	// The Raft leader, or an empty string if there is none.
	Leader string       `json:"leader"`
	Term   uint64       `json:"term"`             // the Raft term
	Nodes  []NodeStatus `json:"nodes" api:"null"` // one object for each node
	Asked  string       `json:"asked"`            // the node that answered
	Quorum Quorum       `json:"quorum"`           // how many nodes can fail
	// The result of comparing the replicas: `equal`, `pending`, `none` (not compared yet) or
	// `different` (they have diverged).
	Digests string `json:"digests"`
	// The current warnings, most severe first. See docs/reference/findings.md.
	Warnings []Warning `json:"warnings" api:"null"`
	// The level of the features that the cluster uses. See docs/operations/upgrades.md.
	FeatureLevel    uint32 `json:"feature_level"`
	FeatureLevelMax uint32 `json:"feature_level_max,omitempty"` // the level at which the cluster is held, if any
	Clock           Clock  `json:"clock"`                       // the cluster's clock; all zero if there is no leader
	SiteState
	// Conditions that leave the cluster healthy. It is omitted if there are none.
	Notices []Warning `json:"notices,omitempty"`
}

// Clock compares the cluster's clock with the nodes' clocks. See docs/operations/clock.md.
type Clock struct {
	// How far the cluster's clock is ahead of the median of the voters' clocks. It is negative if
	// the cluster's clock is behind.
	AheadMillis int64 `json:"ahead_ms"`
	// How much longer overdue messages and schedules wait after a start of the cluster, or 0.
	PausedMillis int64 `json:"paused_ms"`
	// The number of streams and partitions whose last message has a time in the future.
	StreamsAhead int `json:"streams_ahead"`
}

// Quorum counts the voters.
type Quorum struct {
	Voters    int `json:"voters"`    // the number of voters
	Needed    int `json:"needed"`    // how many are needed for a majority
	Reachable int `json:"reachable"` // how many are reachable
	MayFail   int `json:"may_fail"`  // how many more can fail before writes stop
}

// Warning is a problem of the cluster or of one node.
type Warning struct {
	Code  string `json:"code"`           // the kind of problem
	Node  string `json:"node,omitempty"` // the node that it is about, if any
	Text  string `json:"text"`           // what is wrong
	Means string `json:"means"`          // the effect on messages
	Do    string `json:"do"`             // what to do about it
	Docs  string `json:"docs,omitempty"` // the section of the manual about the code
}

// NodeStatus describes one member of the cluster.
type NodeStatus struct {
	ID string `json:"id"` // the node's name
	// `leader`, `follower`, `candidate` or `unreachable`.
	State string `json:"state"`
	Voter bool   `json:"voter"`           // whether the node votes
	AMQP  string `json:"amqp"`            // its address for AMQP
	AMQPS string `json:"amqps,omitempty"` // its address for AMQP over TLS, if configured
	// Its management address. It is empty if plain HTTP listens on loopback only and HTTPS listens
	// on the network.
	HTTP  string `json:"http"`
	HTTPS string `json:"https,omitempty"` // its address for HTTPS, if configured
	// Its address for SQS and SNS. It is omitted if it is not configured, and for an unreachable
	// node.
	SQS    string `json:"sqs,omitempty"`
	SQSTLS string `json:"sqs_tls,omitempty"` // the same with TLS
	// Its address for Kafka. It is omitted if it is not configured, and for an unreachable node.
	Kafka                 string `json:"kafka,omitempty"`
	KafkaTLS              string `json:"kafka_tls,omitempty"`     // the same with TLS
	Peer                  string `json:"peer"`                    // its address for the other nodes
	AppliedIndex          uint64 `json:"applied_index"`           // the last log entry that it has applied
	Digest                Digest `json:"digest"`                  // the digest of its state
	FeatureLevel          uint32 `json:"feature_level,omitempty"` // the level that it applies
	FeatureLevelSupported uint32 `json:"feature_level_supported"` // the highest level that it supports
	Version               string `json:"version,omitempty"`       // its version
	// Its time zone data. An unreachable node omits it.
	ZoneData ZoneData `json:"zone_data,omitempty"`
	// Its Raft server ID: the name plus a random suffix that was generated with the data directory.
	Server          string        `json:"server"`
	Boot            uint64        `json:"boot"`                       // a number that increases when it restarts
	Behind          uint64        `json:"behind"`                     // how many log entries it lags
	Alarms          []string      `json:"alarms" api:"null"`          // its resource alarms: `memory` and `disk`
	AlarmDetails    []AlarmDetail `json:"alarm_details,omitempty"`    // the figures behind those alarms
	DamagedMessages int64         `json:"damaged_messages,omitempty"` // the corrupt messages that it could not repair
	// The corrupt segments of streams that it could not repair.
	DamagedSegments int `json:"damaged_segments,omitempty"`
	// The ID of another cluster that has a member with this node's name and address.
	ClaimedBy string `json:"claimed_by,omitempty"`
	// The free and needed disk space, if the node has refused a snapshot for lack of space.
	NoRoom string `json:"no_room,omitempty"`
	// Whether its peer certificate, or the CA that issued it, has expired.
	PeerCertificateExpired bool `json:"peer_certificate_expired,omitempty"`
	RepairMode             bool `json:"repair_mode,omitempty"` // whether it runs with `--repair-mode`
	// The members that this node has found to be running more than once.
	Clones           []Clone `json:"clones,omitempty"`
	ClockAheadMillis int64   `json:"clock_ahead_ms"` // how far its clock is ahead of the others
	// The time since the leader's last contact with it.
	LastContactMillis *int64 `json:"last_contact_ms,omitempty"`
	// Its site, which is `default` if the node names none.
	Site string `json:"site"`
	Zone string `json:"zone,omitempty"` // its zone
	// `voter`, `spare` (serves clients without a vote) or `standby`. A standby keeps the role
	// `standby` even while it votes during a switch.
	Role string `json:"role"`
	// The node's `--site`, if that differs from its recorded site.
	SiteFlag string `json:"site_flag,omitempty"`
	// For a standby, the log entries that it has not stored, as measured by the leader.
	Lag *StandbyLag `json:"lag,omitempty"`
	// For a standby, the time since it last heard from a leader, as reported by the standby itself.
	LeaderContactMillis *int64 `json:"leader_contact_ms,omitempty"`
}

// Clone is a member that runs as several processes, on copies of one data directory.
type Clone struct {
	Name  string   `json:"name"`  // the member's name
	Peers []string `json:"peers"` // the peer address of each process
}

// Digest is a hash of a node's state.
type Digest struct {
	Index uint64 `json:"index"` // the log entry at which it was computed
	Hash  string `json:"hash"`  // the hash
}

// ZoneData describes the time zone data of a node.
type ZoneData struct {
	Release string `json:"release"`        // its release, such as `2026f`
	Source  string `json:"source"`         // where it comes from
	Path    string `json:"path,omitempty"` // its path, unless it is the built-in copy
	// The release of a newer source, which `ZONEINFO` hides.
	NewerRelease string `json:"newer_release,omitempty"`
	Error        string `json:"error,omitempty"` // why `ZONEINFO` is set but not used
}

// AlarmDetail explains a resource alarm.
type AlarmDetail struct {
	Resource    string `json:"resource"`     // `memory` or `disk`
	FreeBytes   int64  `json:"free_bytes"`   // how much is free
	NeededBytes int64  `json:"needed_bytes"` // how much must be free for publishers to resume
}

// LeaderTransfer is a request to transfer leadership.
type LeaderTransfer struct {
	// The new leader. If you omit it, any node is chosen.
	To string `json:"to,omitempty"`
}

// NodeRemoval is a request to remove a node from the cluster.
type NodeRemoval struct {
	Node string `json:"node"` // the node's name or server ID
	// Removes it even if it is alive, or if the remaining live nodes would not form a majority.
	Force bool `json:"force,omitempty"`
}

// VotersUpdate is a request to set the highest number of voters.
type VotersUpdate struct {
	Voters int `json:"voters"` // 3, 5 or 7
}

// SiteRenaming is a request to rename a site.
type SiteRenaming struct {
	From string `json:"from"` // the site's present name
	To   string `json:"to"`   // its new name
}
