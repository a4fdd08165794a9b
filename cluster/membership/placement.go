package membership

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
)

// A server's site is recorded in the layout before the server is added, because a later leader may
// have no gossip about it. The record outlasts a flag that is lost or mistyped, which could
// otherwise give a standby a vote or take one from a voter. Only the default site can be left, so
// that a running cluster can be given a name.

// place returns the layout with a record of every member and joiner, and of no other server. It
// leaves the zero layout alone for as long as that describes the cluster.
func (s ClusterState) place() replicated.Layout {
	layout := *s.layout
	servers := slices.Concat(s.Servers, where(s.joiners, func(x Server) bool { return s.add(x).Do == DoAdd }))
	namesPlace := slices.ContainsFunc(servers, func(x Server) bool { return x.site != "" || x.zone != "" })
	if layout.Version == 0 && !namesPlace && len(s.voters()) <= replicated.DefaultVotersMax {
		return layout
	}
	if layout.VotersMax == 0 {
		layout.VotersMax = max(replicated.DefaultVotersMax, len(s.voters()))
	}
	layout.Members = nil
	for _, x := range servers {
		layout.Members = append(layout.Members, s.placementOf(x))
	}
	slices.SortFunc(layout.Members, func(a, b replicated.Placement) int { return cmp.Compare(a.Server, b.Server) })
	if name := s.nameForDefaultSite(); name != "" {
		renameDefaultSite(&layout, name)
	}
	return layout
}

func (s ClusterState) placementOf(x Server) replicated.Placement {
	p, recorded := s.layout.Placement(x.id)
	if x.aliveInGossip {
		p.Zone = x.zone
	}
	isMember := slices.ContainsFunc(s.Servers, func(other Server) bool { return other.id == x.id })
	switch {
	case x.voter || s.layout.Switch != nil && isMember:
	case x.site != "" && (!isMember || p.Site == replicated.DefaultSite):
		p.Site = x.site
	case !isMember && !recorded && s.hasHadOtherSite():
		p.Site = replicated.DefaultSite // It could be in either site, and must not vote from afar.
	}
	return p
}

func (s ClusterState) hasHadOtherSite() bool {
	return len(s.layout.Standbys()) > 0 || len(s.layout.Forks) > 0
}

// nameForDefaultSite returns the site that a voter of the default site names, or "". The name of a
// standby site is ignored unless all voters name it, because the two sites would become one.
func (s ClusterState) nameForDefaultSite() string {
	if s.layout.Switch != nil || s.layout.ActiveSite() != replicated.DefaultSite {
		return ""
	}
	voters := s.voters()
	for _, x := range voters {
		if x.site == "" || x.site == replicated.DefaultSite || s.layout.IsStandby(x.id) {
			continue
		}
		isTaken := slices.ContainsFunc(s.layout.Members, func(p replicated.Placement) bool { return p.Site == x.site })
		isAgreed := !slices.ContainsFunc(voters, func(other Server) bool { return other.site != x.site })
		if !isTaken || isAgreed {
			return x.site
		}
	}
	return ""
}

// renameDefaultSite renames the active default site in a layout that owns its Members.
func renameDefaultSite(layout *replicated.Layout, name string) {
	layout.Active = name
	for i := range layout.Members {
		if layout.Members[i].Site == replicated.DefaultSite {
			layout.Members[i].Site = name
		}
	}
}
