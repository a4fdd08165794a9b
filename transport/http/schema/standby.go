package schema

// SiteState is the state of the cluster's sites.
type SiteState struct {
	ActiveSite string        `json:"active_site"`           // the site that serves clients
	VotersMax  int           `json:"voters_max"`            // the highest number of voters
	Switch     *Switch       `json:"switch,omitempty"`      // the switch in progress
	LastSwitch *SwitchResult `json:"last_switch,omitempty"` // the last switch that ended
	Forks      []Fork        `json:"forks,omitempty"`       // the clusters that promotions have superseded
	Fence      *Fence        `json:"fence,omitempty"`       // present if the cluster is fenced
}

// StandbyStatus is the state of the sites as one node sees it.
type StandbyStatus struct {
	Cluster string `json:"cluster"` // the cluster's ID
	Asked   string `json:"asked"`   // the node that answered
	Site    string `json:"site"`    // that node's site
	Role    string `json:"role"`    // that node's role
	Serving bool   `json:"serving"` // whether that node accepts clients
	// For a standby, the time since it last heard from a leader.
	LeaderContactMillis *int64 `json:"leader_contact_ms,omitempty"`
	Leader              string `json:"leader"` // the leader, or an empty string if there is none
	SiteState
	Nodes []NodeStatus `json:"nodes" api:"null"` // the members
	// The warnings and notices of the cluster's status, and `no_standby` if the cluster has no
	// standby.
	Problems []Warning `json:"problems" api:"null"`
}

// StandbyLag describes the log entries that a standby has not stored.
type StandbyLag struct {
	Millis int64 `json:"ms"`    // the age of the oldest such entry
	Bytes  int64 `json:"bytes"` // their total size
	// How much more the standby can miss before it may need a snapshot.
	LogHeadroomBytes int64 `json:"log_headroom_bytes"`
	// False if the standby has not answered this leader. The figures are then lower bounds.
	Known           bool `json:"known"`
	NeedsSnapshot   bool `json:"needs_snapshot,omitempty"`   // true while it needs or receives a snapshot
	RecentSnapshots int  `json:"recent_snapshots,omitempty"` // the snapshots sent to it in the last hour
}

// Switch is a planned switch of the active site.
type Switch struct {
	To            string `json:"to"`                 // the site that becomes active
	DrainMillis   int64  `json:"drain_ms"`           // the time limit of the drain
	TimeoutMillis int64  `json:"timeout_ms"`         // the time limit of the stage before the drain
	Draining      bool   `json:"draining,omitempty"` // true once deliveries have stopped
}

// SwitchResult says how a switch ended.
type SwitchResult struct {
	From     string `json:"from"`            // the site that was active
	To       string `json:"to"`              // the site that was to become active
	AtMillis int64  `json:"at_ms"`           // when it ended, in Unix milliseconds
	Error    string `json:"error,omitempty"` // why it was undone, if it was
}

// Fork is a cluster that a promotion has superseded.
type Fork struct {
	Cluster      string   `json:"cluster"`          // its ID
	Site         string   `json:"site"`             // its active site
	PromotedSite string   `json:"promoted_site"`    // the site that replaced that one
	AtMillis     int64    `json:"at_ms"`            // the time of the promotion
	Index        uint64   `json:"index"`            // the last log entry that was taken over
	Term         uint64   `json:"term"`             // the term of that entry
	ClockMillis  int64    `json:"clock_ms"`         // the time of that entry on the cluster's clock
	Peers        []string `json:"peers" api:"null"` // the peer addresses of its other members
}

// Fence keeps a cluster from serving clients.
type Fence struct {
	AtMillis  int64      `json:"at_ms"`               // when it was raised, in Unix milliseconds
	Successor *Successor `json:"successor,omitempty"` // the promoted cluster, after a promotion
}

// Successor is the cluster that has superseded this one.
type Successor struct {
	Cluster   string    `json:"cluster"`             // its ID
	Site      string    `json:"site"`                // the site that was promoted
	Index     uint64    `json:"index"`               // the last log entry that it took over
	Join      []string  `json:"join" api:"null"`     // the gossip addresses of its nodes
	Inherited LogPrefix `json:"inherited,omitempty"` // the part of the old log that it took over
}

// LogPrefix identifies the log of a cluster up to an entry.
type LogPrefix struct {
	Cluster string `json:"cluster"` // the cluster's ID
	Term    uint64 `json:"term"`    // the term of the entry
	Index   uint64 `json:"index"`   // the index of the entry
}

// Promotion is the plan of a promotion.
type Promotion struct {
	Cluster   string        `json:"cluster"`           // the ID of the old cluster
	Site      string        `json:"site"`              // the site that becomes active
	Chosen    string        `json:"chosen"`            // the server ID of its node with the best log
	Nodes     []LogPosition `json:"nodes" api:"null"`  // the members of the old cluster
	NowMillis int64         `json:"now_ms"`            // the clock of the answering node
	Refused   string        `json:"refused,omitempty"` // the reason, if the promotion would be refused
}

// LogPosition says how much of the log a member has. The fields after `reachable` are 0 or false if
// it did not answer.
type LogPosition struct {
	Name                string `json:"name"`               // the node's name
	Server              string `json:"server"`             // its server ID
	Site                string `json:"site"`               // its site
	Voter               bool   `json:"voter"`              // whether it votes
	Reachable           bool   `json:"reachable"`          // whether it answered
	LastIndex           uint64 `json:"last_index"`         // the index of its last log entry
	LastTerm            uint64 `json:"last_term"`          // the term of that entry
	LastEntryAtMillis   int64  `json:"last_entry_at_ms"`   // when that entry was written, or 0 if unknown
	LastContactAtMillis int64  `json:"last_contact_at_ms"` // its last contact with a leader, or 0 if unknown
	HearsLeader         bool   `json:"hears_leader"`       // whether it is in contact with a leader
	// The server ID of the node whose promotion it has already agreed to, if any.
	Pledged string `json:"pledged,omitempty"`
}

// Reach lists the nodes that a fence or a rejoin was sent to.
type Reach struct {
	Reached []string `json:"reached" api:"null"` // the nodes that have stored the change
	Missed  []string `json:"missed" api:"null"`  // the nodes that did not answer
}

// SwitchRequest is a request to switch the active site.
type SwitchRequest struct {
	To string `json:"to"` // the site that becomes active
	// The time limit of the drain. The default is 10,000, and the maximum is an hour.
	DrainMillis *int64 `json:"drain_ms,omitempty"`
	// The time limit of the stage before the drain. The default is 60,000, and the maximum is an
	// hour.
	TimeoutMillis *int64 `json:"timeout_ms,omitempty"`
	// Switches even if the new site has an alarm or fewer than three nodes.
	Force bool `json:"force,omitempty"`
}

// PromotionRequest is a request to promote a site.
type PromotionRequest struct {
	// Promotes even if most nodes of the standby site do not answer.
	Force bool `json:"force,omitempty"`
}

// RejoinRequest is a request to make the old site a standby.
type RejoinRequest struct {
	// Rejoins even if a node may have messages that `triagemq standby copy` has not copied.
	AbandonMessages bool `json:"abandon_messages,omitempty"`
}
