package sites

import (
	"cmp"

	"github.com/triagemq/triagemq/broker/replicated"
)

// NamedSite returns the site that a node claims to be in, or "". flag is its --site, rejoinedAs is
// its site in a superseded cluster, and level is the feature level of its data directory.
//
// While a node rejoins, the site that its old cluster recorded overrides the flag, unless that was
// the default site. Once the node has the new cluster's state, the flag takes precedence again,
// because the site may have been renamed.
func NamedSite(flag, rejoinedAs string, level uint32) string {
	isJoining := level < replicated.LayoutLevel
	if isJoining && rejoinedAs != "" && rejoinedAs != replicated.DefaultSite {
		return rejoinedAs
	}
	return cmp.Or(flag, rejoinedAs)
}

// OwnSite returns the site of a server. named is the result of NamedSite, and is used only if the
// layout has no record of the server.
func OwnSite(layout *replicated.Layout, server, named string) string {
	p, recorded := layout.Placement(server)
	if recorded {
		return p.Site
	}
	return cmp.Or(named, p.Site)
}

// CheckJoin returns a refusal if a new node is in another site than the leader, and the leader's
// feature level does not support sites. That leader would give the node a vote. It may run an older
// version, so the joining node has to make this check.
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
