package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cluster/sites"
)

// A promotion recovers the standby with the best log as the first node of a new cluster (see
// package refound). The new cluster then fences the old one, whose nodes in the promoted site
// rejoin it (fence_exchange.go, rejoin.go). Package sites makes the decisions.

// PlanPromotion implements replicated.Sites.
func (g *Group) PlanPromotion(ctx context.Context, force bool) (replicated.Promotion, error) {
	if !g.hasState() {
		return replicated.Promotion{}, sites.Refusal("this node has not joined a cluster, so it has no data to promote")
	}
	g.exchangeWithMembers(ctx) // Another node may have been promoted already.
	plan := replicated.Promotion{Cluster: g.Cluster(), Site: g.ownSite(), Nodes: g.fetchPositions(ctx)}
	own := g.ownPosition()
	own.Server = g.self
	plan.Chosen = sites.ChooseNode(&plan, own, force)
	return plan, sites.CheckPromotion(&plan, g.fenceRecord(), force)
}

// fetchPositions asks all members in parallel how much of the log they have.
func (g *Group) fetchPositions(ctx context.Context) []replicated.Position {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	members := g.Members()
	positions := make([]replicated.Position, len(members))
	forEachMember(members, func(m replicated.Member) error {
		p := &positions[slices.Index(members, m)]
		if m.Node == g.self {
			*p = g.ownPosition()
		} else if resp, err := g.sendAdmin(ctx, m.Node, adminRequest{Op: opLogPosition}); err == nil {
			*p = resp.Position
		}
		p.Name, p.Server, p.Voter = m.Name, m.Node, m.Voter
		p.Site = cmp.Or(p.Site, m.Site)
		return nil
	})
	return positions
}

// ownPosition returns the fields of this node's Position that only this node knows.
func (g *Group) ownPosition() replicated.Position {
	p := replicated.Position{Site: g.ownSite(), Reachable: true}
	p.Term, p.Index = g.lastEntry(g.instance().raft)
	var last raft.Log
	if g.stores.Logs.GetLog(p.Index, &last) == nil && !last.AppendedAt.IsZero() {
		p.EntryAtMillis = last.AppendedAt.UnixMilli()
	}
	contact := g.LeaderContact()
	if !contact.IsZero() {
		p.ContactAtMillis = contact.UnixMilli()
	}
	p.Pledged = g.fenceRecord().Pledge.ServerAt(p.Index)
	p.HearsLeader = time.Since(contact) < leaderSilenceLimit
	return p
}

// Promote implements replicated.Sites.
func (g *Group) Promote(ctx context.Context, force bool) (replicated.Promotion, error) {
	plan, err := g.PlanPromotion(ctx, force)
	if err != nil {
		return plan, err
	}
	if err := g.collectPledges(ctx, &plan, force); err != nil {
		return plan, err
	}
	if plan.Chosen == g.self {
		return plan, g.beginPromotion()
	}
	if _, err := g.sendAdmin(ctx, plan.Chosen, adminRequest{Op: opPromote}); err != nil {
		return plan, fmt.Errorf("%w: the promotion may or may not have begun: %w", replicated.ErrNotNow, err)
	}
	return plan, nil
}

// collectPledges returns an error unless force is set or a majority of the site has agreed.
func (g *Group) collectPledges(ctx context.Context, plan *replicated.Promotion, force bool) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	members := sites.Pledgers(plan, g.Members())
	reach := forEachMember(members, func(m replicated.Member) error {
		if m.Node == g.self {
			return g.storePledge(plan.Chosen, force)
		}
		_, err := g.sendAdmin(ctx, m.Node, adminRequest{Op: opPledge, Server: plan.Chosen, Force: force})
		return err
	})
	return sites.CheckPledges(plan.Site, len(reach.Reached), len(members), force)
}

func (g *Group) storePledge(server string, force bool) error {
	lastIndex := g.instance().raft.LastIndex()
	return g.changeFence(func(record sites.Record) (sites.Record, error) {
		return record.WithPledge(server, lastIndex, force)
	})
}

// beginPromotion stores the decision to promote this node, and asks for the restart that does it.
func (g *Group) beginPromotion() error {
	if g.dir.Level() < replicated.LayoutLevel {
		return sites.Refusal("a promotion needs feature level %d; use triagemq recover instead", replicated.LayoutLevel)
	}
	fork := replicated.Fork{Cluster: g.Cluster(), AtMillis: time.Now().UnixMilli()}
	fork.Term, fork.Index = g.lastEntry(g.instance().raft)
	for _, m := range g.Members() {
		if m.Node != g.self {
			fork.Peers = append(fork.Peers, m.Peer)
		}
	}
	promotion := refound.Promotion{Site: g.ownSite(), PeerAddr: g.peerAddr, Fork: fork}
	if err := refound.BeginPromotion(g.cfg.DataDir, promotion); err != nil {
		return fmt.Errorf("cannot store the promotion in the data directory: %w", err)
	}
	g.log.Warn("promoting this node's site; the node restarts as the first member of a new cluster",
		"site", promotion.Site, "last_index", fork.Index)
	g.requestRestart()
	return nil
}
