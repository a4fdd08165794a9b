package replicated

import (
	"fmt"
	"slices"
)

const (
	// LayoutLevel is the feature level from which a cluster has a Layout.
	LayoutLevel = 5
	// RenameLevel is the feature level from which a site can be renamed. An older leader would
	// make a standby of a replaced node whose flag still has the old name.
	RenameLevel = 6
	// DefaultSite is the site of nodes that name none.
	DefaultSite = "default"
	// DefaultVotersMax is the cap on voters of a cluster that has not recorded one.
	DefaultVotersMax = 5
)

// Layout is the durable record of the members' roles. Only the leader changes it, through the log.
// It is a value that must not be modified in place, because readers share its slices and pointers.
//
// The members of the active site serve clients, and up to VotersMax of them vote. Its other
// members are spares. The members of every other site are standbys.
//
// The zero Layout has one site and the default cap, and most clusters never record another. The
// JSON encoding is part of the log format.
type Layout struct {
	Version   uint64      `json:"-"`                    // counts the changes
	VotersMax int         `json:"voters_max,omitempty"` // see Cap
	Active    string      `json:"active,omitempty"`     // see ActiveSite
	Members   []Placement `json:"members,omitempty"`    // sorted by server ID

	Switch     *Switch       `json:"switch,omitempty"` // nil unless a switch is in progress
	LastSwitch *SwitchResult `json:"last_switch,omitempty"`
	Forks      []Fork        `json:"forks,omitempty"` // the most recent promotions, oldest first
}

// Placement says where a member runs.
type Placement struct {
	Server string `json:"server"`
	Site   string `json:"site"`
	Zone   string `json:"zone,omitempty"`
}

// Switch is a planned switch of the active site. It has two stages, and the old site serves
// clients during both:
//
//  1. The votes move to the new site, one at a time. After a timeout or an abort, they move back.
//  2. Once the new site has the leader and a majority, deliveries stop and consumers finish their
//     messages. From here on, the switch can only finish.
//
// A single entry then makes the new site active.
type Switch struct {
	To            string `json:"to"`
	DrainMillis   int64  `json:"drain_ms"`   // limit of the second stage
	TimeoutMillis int64  `json:"timeout_ms"` // limit of the first stage
	Draining      bool   `json:"draining,omitempty"`
}

// SwitchResult describes how a switch ended.
type SwitchResult struct {
	From     string `json:"from"`
	To       string `json:"to"`
	AtMillis int64  `json:"at_ms"`           // Unix time on the leader
	Error    string `json:"error,omitempty"` // why it was undone; empty if it finished
}

// Fork describes a cluster that a promotion has superseded.
type Fork struct {
	Cluster      string `json:"cluster"`       // its ID
	Site         string `json:"site"`          // its active site
	PromotedSite string `json:"promoted_site"` // the site that replaced that one
	AtMillis     int64  `json:"at_ms"`         // Unix time of the promotion
	// Index and Term identify the last log entry that the new cluster took over.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// ClockMillis is the replicated clock at that entry. Stream records with a later time are new.
	ClockMillis int64    `json:"clock_ms"`
	Peers       []string `json:"peers"` // the peer addresses of its other members
}

// CheckVotersMax returns an error unless an operator may set the cap on voters to count.
func CheckVotersMax(count int) error {
	if count != 3 && count != 5 && count != 7 {
		return fmt.Errorf("the number of voters must be 3, 5 or 7, not %d", count)
	}
	return nil
}

// Cap returns the highest number of voters.
func (l *Layout) Cap() int {
	if l.VotersMax == 0 {
		return DefaultVotersMax
	}
	return l.VotersMax
}

// ActiveSite returns the site that serves clients.
func (l *Layout) ActiveSite() string {
	if l.Active == "" {
		return DefaultSite
	}
	return l.Active
}

// VotingSite returns the site whose members should have the votes.
func (l *Layout) VotingSite() string {
	if l.Switch != nil {
		return l.Switch.To
	}
	return l.ActiveSite()
}

// Placement returns where a server runs. A standby is recorded before it becomes a member, so a
// server without a record belongs to the active site.
func (l *Layout) Placement(server string) (p Placement, recorded bool) {
	i := slices.IndexFunc(l.Members, func(p Placement) bool { return p.Server == server })
	if i < 0 {
		return Placement{Server: server, Site: l.ActiveSite()}, false
	}
	return l.Members[i], true
}

// SiteOf returns the site of a server.
func (l *Layout) SiteOf(server string) string {
	p, _ := l.Placement(server)
	return p.Site
}

// IsStandby reports whether a server is outside the active site. Such a server serves no clients,
// and its alarms block nobody. It has a vote only during a switch, and afterward until a node of
// the active site can take that vote.
func (l *Layout) IsStandby(server string) bool { return l.SiteOf(server) != l.ActiveSite() }

// Standbys returns the server IDs of all standbys.
func (l *Layout) Standbys() (servers []string) {
	for _, p := range l.Members {
		if p.Site != l.ActiveSite() {
			servers = append(servers, p.Server)
		}
	}
	return servers
}
