package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/refound"
)

// A promotion recovers the standby with the best log as the first node of a new cluster (see
// package refound). The new cluster then fences the old one, whose nodes in the promoted site
// rejoin it (fence_exchange.go, rejoin.go).

// PlanPromotion implements replicated.Sites.
func (g *Group) PlanPromotion(ctx context.Context, force bool) (replicated.Promotion, error) {
	if !g.hasState() {
		return replicated.Promotion{}, refusal("this node has not joined a cluster, so it has no data to promote")
	}
	g.exchangeWithMembers(ctx) // Another node may have been promoted already.
	plan := replicated.Promotion{Cluster: g.Cluster(), Site: g.ownSite(), Nodes: g.fetchPositions(ctx)}
	own := g.ownPosition()
	best := replicated.Position{Server: g.self, Term: own.Term, Index: own.Index}
	for _, p := range plan.Nodes {
		if p.Site == plan.Site && cmp.Or(cmp.Compare(p.Term, best.Term), cmp.Compare(p.Index, best.Index)) > 0 {
			best = p
		}
	}
	plan.Chosen = best.Server
	if pledged := pledgedIn(&plan); pledged.Reachable && !force {
		plan.Chosen = pledged.Server
	}
	return plan, checkPromotion(&plan, g.fenceRecord(), force)
}

// checkPromotion returns the reason why a promotion must not be made, or nil.
func checkPromotion(plan *replicated.Promotion, fence fenceRecord, force bool) error {
	var voters, ownVoters, members int
	var silent, connected []string
	for _, p := range plan.Nodes {
		if p.Voter {
			voters++
		}
		if p.HearsLeader {
			connected = append(connected, p.Name)
		}
		if p.Site != plan.Site {
			continue
		}
		members++
		if p.Voter {
			ownVoters++
		}
		if !p.Reachable {
			silent = append(silent, p.Name)
		}
	}
	pledged := pledgedIn(plan)
	switch {
	case fence.successor() != nil:
		return refusal("the site %s has already been promoted", fence.successor().Site)
	case ownVoters > voters/2:
		return refusal("the site %s already has the majority of the votes, so it is active or has been promoted already; "+
			"to promote another site, run the command against one of its standbys. "+
			"If this site has no leader, start its other nodes or use triagemq recover", plan.Site)
	case len(connected) > 0 && fence.Fence == nil:
		return refusal("the cluster still has a leader, which %s can reach; use triagemq standby switch, which "+
			"loses nothing",
			strings.Join(connected, ", "))
	case pledged.Server != "" && !pledged.Reachable && !force:
		return refusal("%s is already being promoted, and answers again when it has loaded its data; "+
			"wait for it or start it, or use --force if it is lost", pledged.Name)
	case len(silent) >= (members+1)/2 && !force:
		return refusal("too few nodes of the site %s answer, and the others (%s) may have more data or be promoted too; "+
			"start them, or use --force", plan.Site, strings.Join(silent, ", "))
	}
	return nil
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
	p.Pledged = g.fenceRecord().Pledge.serverAt(p.Index)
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

// beginPromotion stores the decision to promote this node, and asks for the restart that does it.
func (g *Group) beginPromotion() error {
	if g.dir.Level() < replicated.LayoutLevel {
		return refusal("a promotion needs feature level %d; use triagemq recover instead", replicated.LayoutLevel)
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
