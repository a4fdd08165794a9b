package broker

import (
	"context"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// Role says what a member does in its cluster.
type Role string

// These are the roles. A standby keeps its role while a switch lends it a vote.
const (
	RoleVoter   Role = "voter"
	RoleSpare   Role = "spare" // serves clients and has no vote; a new node begins as one
	RoleStandby Role = "standby"
)

func roleOf(layout *replicated.Layout, m replicated.Member) Role {
	switch {
	case layout.IsStandby(m.Node):
		return RoleStandby
	case m.Voter:
		return RoleVoter
	}
	return RoleSpare
}

// SiteState is the state of a cluster's sites, as one node knows it.
type SiteState struct {
	ActiveSite string                   `json:"active_site"`
	VotersMax  int                      `json:"voters_max"`
	Switch     *replicated.Switch       `json:"switch,omitempty"`
	LastSwitch *replicated.SwitchResult `json:"last_switch,omitempty"`
	Forks      []replicated.Fork        `json:"forks,omitempty"`
	Fence      *replicated.Fence        `json:"fence,omitempty"`
}

// Successor returns the cluster that has superseded this one, or nil.
func (s *SiteState) Successor() *replicated.Successor {
	if s.Fence == nil {
		return nil
	}
	return s.Fence.Successor
}

func (r *statusReporter) siteState() SiteState {
	layout := r.link.layout.Load()
	return SiteState{
		ActiveSite: layout.ActiveSite(), VotersMax: layout.Cap(), Switch: layout.Switch,
		LastSwitch: layout.LastSwitch, Forks: layout.Forks, Fence: r.link.log.Trouble().Fence,
	}
}

// StandbyLag is the leader's measurement of what a standby has not stored yet.
type StandbyLag struct {
	Millis int64 `json:"ms"` // the age of the oldest such entry
	Bytes  int64 `json:"bytes"`
	// HeadroomBytes is how much further the standby can fall behind before it needs a snapshot.
	HeadroomBytes int64 `json:"log_headroom_bytes"`
	// Known is false if the standby has not answered this leader. It may then be further behind.
	Known bool `json:"known"`
	// NeedsSnapshot is true while the standby needs or receives a snapshot.
	NeedsSnapshot bool `json:"needs_snapshot,omitempty"`
	// RecentSnapshots counts the snapshots that this leader has sent to it in the last hour.
	RecentSnapshots int `json:"recent_snapshots,omitempty"`
}

// standbyLags returns the lag of each standby by server ID. It is nil unless this node leads.
func (r *statusReporter) standbyLags() (lags map[string]StandbyLag) {
	layout := r.link.layout.Load()
	if len(layout.Standbys()) == 0 {
		return nil
	}
	for server, lag := range r.link.log.Lags() {
		if !layout.IsStandby(server) {
			continue
		}
		if lags == nil {
			lags = map[string]StandbyLag{}
		}
		lags[server] = StandbyLag{
			Millis: lag.Age.Milliseconds(), Bytes: lag.Bytes, HeadroomBytes: lag.HeadroomBytes, Known: lag.Known,
			NeedsSnapshot: lag.NeedsSnapshot || lag.Installing, RecentSnapshots: lag.RecentSnapshots,
		}
	}
	return lags
}

// standbyLagsByName is like standbyLags, but its keys are node names. Of two members with one name,
// it reports the one that is further behind.
func (r *statusReporter) standbyLagsByName() map[string]StandbyLag {
	lags := r.standbyLags()
	if lags == nil {
		return nil
	}
	named := map[string]StandbyLag{}
	for _, m := range r.link.log.Members() {
		if lag, isStandby := lags[m.Node]; isStandby && lag.Millis >= named[m.Name].Millis {
			named[m.Name] = lag
		}
	}
	return named
}

// leaderContactMillis returns the time since this standby last heard from a leader. It returns nil
// on other nodes, and if there has been no contact since the start.
func (r *statusReporter) leaderContactMillis() *int64 {
	if !r.link.layout.Load().IsStandby(r.link.self) {
		return nil
	}
	contact := r.link.log.LeaderContact()
	if contact.IsZero() {
		return nil
	}
	return new(time.Since(contact).Milliseconds())
}

// StandbyStatus is the response of /api/standby.
type StandbyStatus struct {
	Cluster string `json:"cluster"` // its ID; empty until the node has joined one
	// Asked is the node that produced this status. The next four fields describe it.
	Asked   string `json:"asked"`
	Site    string `json:"site"`
	Role    Role   `json:"role"`
	Serving bool   `json:"serving"` // it accepts clients
	// LeaderContactMillis is described at NodeStatus.
	LeaderContactMillis *int64 `json:"leader_contact_ms,omitempty"`

	Leader string `json:"leader"` // empty if there is no leader
	SiteState
	Nodes []NodeStatus `json:"nodes"`
	// Problems lists the warnings and notices of the ClusterStatus, and the lack of a standby.
	Problems []Warning `json:"problems"`
}

// StandbyStatus describes the cluster's sites. It needs no leader, and takes at most 500 ms.
func (n *Node) StandbyStatus(ctx context.Context) StandbyStatus {
	c := n.ClusterStatus(ctx)
	status := c.standbyStatus()
	status.Serving, _ = n.Accepting()
	if n.isAttached() {
		status.Cluster = n.log.Cluster()
	}
	return status
}

func (c *ClusterStatus) standbyStatus() StandbyStatus {
	own := c.Own()
	s := StandbyStatus{
		Asked: c.Asked, Site: own.Site, Role: own.Role, LeaderContactMillis: own.LeaderContactMillis,
		Leader: c.Leader, SiteState: c.SiteState, Nodes: c.Nodes,
	}
	s.Problems = slices.Concat(c.Warnings, c.Notices, c.missingStandby())
	if s.Problems == nil {
		s.Problems = []Warning{}
	}
	return s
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

// VotingSites returns the sites that have voters, sorted by name.
func VotingSites(nodes []NodeStatus) (sites []string) {
	for _, s := range nodes {
		if s.Voter {
			sites = append(sites, s.Site)
		}
	}
	slices.Sort(sites)
	return slices.Compact(sites)
}

// IsStandby reports whether the node is outside the active site.
func (s NodeStatus) IsStandby() bool { return s.Role == RoleStandby }
