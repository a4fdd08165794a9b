package cluster

import (
	"context"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// Before a node is promoted, a majority of its site stores a pledge to it. Otherwise, one site
// could become two clusters:
//  1. W1 is chosen, and stops answering while it loads its data.
//  2. The operator repeats the command. W2 and W3 are a majority, and choose W2.

// pledge is a node's agreement to the promotion of a server.
type pledge struct {
	Server string `json:"server"`
	// Index is the last index of the node's log at the time. If the log has grown since, the old
	// cluster has recovered, and the pledge must not decide a later promotion.
	Index uint64 `json:"index"`
}

// serverAt returns the server to which a node with the given last index is pledged, or "".
func (p pledge) serverAt(lastIndex uint64) string {
	if p.Index != lastIndex {
		return ""
	}
	return p.Server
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

// collectPledges returns an error unless force is set or a majority of the site has agreed.
func (g *Group) collectPledges(ctx context.Context, plan *replicated.Promotion, force bool) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	inSite := func(m replicated.Member) bool {
		return slices.ContainsFunc(plan.Nodes, func(p replicated.Position) bool {
			return p.Server == m.Node && p.Site == plan.Site
		})
	}
	members := slices.DeleteFunc(g.Members(), func(m replicated.Member) bool { return !inSite(m) })
	reach := forEachMember(members, func(m replicated.Member) error {
		if m.Node == g.self {
			return g.storePledge(plan.Chosen, force)
		}
		_, err := g.sendAdmin(ctx, m.Node, adminRequest{Op: opPledge, Server: plan.Chosen, Force: force})
		return err
	})
	if force || len(reach.Reached) > len(members)/2 {
		return nil
	}
	return refusal("only %d of the %d nodes of the site %s agreed to the promotion; "+
		"run the command again, and use --force only if no other promotion is in progress",
		len(reach.Reached), len(members), plan.Site)
}

func (g *Group) storePledge(server string, force bool) error {
	lastIndex := g.instance().raft.LastIndex()
	return g.changeFence(func(record fenceRecord) (fenceRecord, error) {
		earlier := record.Pledge.serverAt(lastIndex)
		if earlier != "" && earlier != server && !force {
			return record, refusal("this node has already agreed to the promotion of %s", datadir.NameOf(earlier))
		}
		record.Pledge = pledge{Server: server, Index: lastIndex}
		return record, nil
	})
}
