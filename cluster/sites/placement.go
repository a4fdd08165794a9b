package sites

import (
	"cmp"

	"github.com/triagemq/triagemq/broker/replicated"
)

// NamedSite returns the site that a node names, or "". flag is its --site, rejoinedAs is the site
// that it had in a superseded cluster, and level is the feature level of its data directory.
//
// A node that rejoins stays in the site that its old cluster had recorded, and only the default
// site can be given a name. Once the node has the new cluster's state, its flag counts again,
// because the site may have been renamed.
func NamedSite(flag, rejoinedAs string, level uint32) string {
	isJoining := level < replicated.LayoutLevel
	if isJoining && rejoinedAs != "" && rejoinedAs != replicated.DefaultSite {
		return rejoinedAs
	}
	return cmp.Or(flag, rejoinedAs)
}

// OwnSite returns the site of a server. The site that it names counts only if the layout has no
// record of it.
func OwnSite(layout *replicated.Layout, server, named string) string {
	p, recorded := layout.Placement(server)
	if recorded {
		return p.Site
	}
	return cmp.Or(named, p.Site)
}

// CheckJoin keeps a new node from being added by a leader that would give it a vote although it is
// in another site. Such a leader may run an older version, so the joining node has to refuse.
func CheckJoin(site, leaderSite string, leaderLevel uint32) error {
	if site == "" || site == leaderSite || leaderLevel >= replicated.LayoutLevel {
		return nil
	}
	return Refusal("a node of the site %s can join only when the cluster has reached feature level %d",
		site, replicated.LayoutLevel)
}

// IsPassive reports whether a server is a standby on which nothing in the active site depends.
// That excludes the nodes of a site that a switch is about to make active, and a standby that still
// has a vote after a switch.
func IsPassive(layout *replicated.Layout, server string, isVoter bool) bool {
	if isVoter {
		return false
	}
	site := layout.SiteOf(server)
	return site != layout.ActiveSite() && site != layout.VotingSite()
}
