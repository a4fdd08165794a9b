package membership

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
)

// A server's site is recorded in the layout before the server is added, because a later leader may
// have no gossip about it. The record outlasts a flag that is lost or mistyped, which could
// otherwise give a standby a vote or take one from a voter. Only the default site can be left, so
// that a running cluster can be given a name. Any other name changes only if an operator renames
// the site (rename.go).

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
		return withSiteRenamed(layout, replicated.DefaultSite, name)
	}
	return layout
}

func (s ClusterState) placementOf(x Server) replicated.Placement {
	p, recorded := s.layout.Placement(x.id)
	if x.aliveInGossip {
		p.Zone = x.zone
	}
	isMember := slices.ContainsFunc(s.Servers, func(other Server) bool { return other.id == x.id })
	inherited := s.siteOfPredecessor(x)
	switch {
	case x.voter || s.layout.Switch != nil && isMember:
	case !isMember && inherited != "" && !s.isRecordedSite(x.site):
		p.Site = inherited
	case s.isProposedName(x.site): // The server stays in the site that is about to get this name.
	case x.site != "" && (!isMember || p.Site == replicated.DefaultSite):
		p.Site = x.site
	case !isMember && !recorded && s.hasHadOtherSite():
		p.Site = replicated.DefaultSite // It could be in either site, and must not vote from afar.
	}
	return p
}

// siteOfPredecessor returns the site of the member that a joiner replaces, or "". The replacement
// of a voter must not become the only standby of a new site because of its flag.
func (s ClusterState) siteOfPredecessor(x Server) string {
	for _, other := range s.Servers {
		if other.name == x.name && other.id != x.id {
			return s.layout.SiteOf(other.id)
		}
	}
	return ""
}

// isRecordedSite reports whether a member is recorded in the site.
func (s ClusterState) isRecordedSite(site string) bool {
	return slices.ContainsFunc(s.Servers, func(x Server) bool { return s.layout.SiteOf(x.id) == site })
}

// isProposedName reports whether a voter of the active default site names a site that does not
// exist yet.
func (s ClusterState) isProposedName(site string) bool {
	if site == "" || s.layout.ActiveSite() != replicated.DefaultSite || s.isRecordedSite(site) {
		return false
	}
	return slices.ContainsFunc(s.voters(), func(x Server) bool { return x.site == site })
}

func (s ClusterState) hasHadOtherSite() bool {
	return len(s.layout.Standbys()) > 0 || len(s.layout.Forks) > 0
}

// nameForDefaultSite returns the site that a majority of the voters of the default site names, or
// "". The name of a standby site is ignored unless all voters name it, because the two sites would
// become one.
func (s ClusterState) nameForDefaultSite() string {
	if s.layout.Switch != nil || s.layout.ActiveSite() != replicated.DefaultSite {
		return ""
	}
	voters := s.voters()
	for _, x := range voters {
		if x.site == "" || x.site == replicated.DefaultSite || s.layout.IsStandby(x.id) {
			continue
		}
		needed := len(voters)/2 + 1
		if s.isRecordedSite(x.site) {
			needed = len(voters)
		}
		if len(where(voters, func(other Server) bool { return other.site == x.site })) >= needed {
			return x.site
		}
	}
	return ""
}
