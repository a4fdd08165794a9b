package sites

import (
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// Before a node is promoted, a majority of its site stores a pledge to it. Otherwise, one site
// could become two clusters:
//  1. W1 is chosen, and stops answering while it loads its data.
//  2. The operator repeats the command. W2 and W3 are a majority, and choose W2.

// Pledge is a node's agreement to the promotion of a server.
type Pledge struct {
	Server string `json:"server"`
	// Index is the last index of the node's log at the time. If the log has grown since, the old
	// cluster has recovered, and the pledge must not decide a later promotion.
	Index uint64 `json:"index"`
}

// ServerAt returns the server to which a node with the given last index is pledged, or "".
func (p Pledge) ServerAt(lastIndex uint64) string {
	if p.Index != lastIndex {
		return ""
	}
	return p.Server
}

// WithPledge returns the record after a node with the given last index has agreed to the promotion
// of a server. Unless force is set, the node agrees to only one server.
func (r Record) WithPledge(server string, lastIndex uint64, force bool) (Record, error) {
	earlier := r.Pledge.ServerAt(lastIndex)
	if earlier != "" && earlier != server && !force {
		return r, Refusal("this node has already agreed to the promotion of %s", datadir.NameOf(earlier))
	}
	r.Pledge = Pledge{Server: server, Index: lastIndex}
	return r, nil
}

// Pledgers returns the members that are asked for a pledge, which are those of the promoted site.
func Pledgers(plan *replicated.Promotion, members []replicated.Member) []replicated.Member {
	inSite := func(m replicated.Member) bool {
		return slices.ContainsFunc(plan.Nodes, func(p replicated.Position) bool {
			return p.Server == m.Node && p.Site == plan.Site
		})
	}
	return slices.DeleteFunc(slices.Clone(members), func(m replicated.Member) bool { return !inSite(m) })
}

// CheckPledges returns a refusal unless force is set or a majority of the site has agreed.
func CheckPledges(site string, agreed, asked int, force bool) error {
	if force || agreed > asked/2 {
		return nil
	}
	return Refusal("only %d of the %d nodes of the site %s agreed to the promotion; "+
		"run the command again, and use --force only if no other promotion is in progress",
		agreed, asked, site)
}

// pledgedIn returns the node to which most nodes of the site are pledged, or the zero Position.
func pledgedIn(plan *replicated.Promotion) (pledged replicated.Position) {
	pledges := map[string]int{}
	for _, p := range plan.Nodes {
		if p.Site == plan.Site {
			pledges[p.Pledged]++
		}
	}
	most := 0
	for _, p := range plan.Nodes {
		if pledges[p.Server] > most {
			pledged, most = p, pledges[p.Server]
		}
	}
	return pledged
}
