package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/membership"
	"github.com/triagemq/triagemq/cluster/sites"
)

// An operator changes only the layout, which says what the roles should be. The autopilot of
// whichever node leads then changes the Raft configuration to match.

// layoutTimeout is how long a change of the layout may take to be applied.
const layoutTimeout = 5 * time.Second

// SetVoters implements replicated.Sites.
func (g *Group) SetVoters(ctx context.Context, count int) error {
	if err := replicated.CheckVotersMax(count); err != nil {
		return sites.Refusal("%v", err)
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opSetVoters, Voters: count})
	return publicAdminError(err)
}

// BeginSwitch implements replicated.Sites.
func (g *Group) BeginSwitch(ctx context.Context, request replicated.SwitchRequest) error {
	if request.Drain < 0 || request.Timeout <= 0 {
		return sites.Refusal("the timeout of a switch must be positive, and its drain time must not be negative")
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opSwitch, Switch: request})
	return publicAdminError(err)
}

// AbortSwitch implements replicated.Sites.
func (g *Group) AbortSwitch(ctx context.Context) error {
	_, err := g.runAdmin(ctx, adminRequest{Op: opAbortSwitch})
	return publicAdminError(err)
}

func (g *Group) checkLayoutLevel() error {
	if level := g.machine.FeatureLevel(); level < replicated.LayoutLevel {
		return sites.Refusal("sites and the cap on voters need feature level %d, but the cluster is at level %d; upgrade "+
			"all nodes first",
			replicated.LayoutLevel, level)
	}
	return nil
}

// site returns the site that this node claims to be in, or "". The layout may record another one.
func (g *Group) site() string {
	id, _ := g.dir.Identity()
	return sites.NamedSite(g.cfg.Site, id.Site, g.dir.Level())
}

// ownSite returns the site that this node is in.
func (g *Group) ownSite() string { return sites.OwnSite(g.machine.Layout(), g.self, g.site()) }

// isInOtherSite reports whether the link to a member leads to another site, whatever the roles are.
// A switch depends on that link most of all.
func (g *Group) isInOtherSite(id raft.ServerID) bool {
	layout := g.machine.Layout()
	return layout.SiteOf(string(id)) != layout.SiteOf(g.self)
}

// isPassiveStandby reports whether isPassive holds for a member.
func (g *Group) isPassiveStandby(id raft.ServerID) bool {
	layout := g.machine.Layout()
	return layout.IsStandby(string(id)) &&
		slices.ContainsFunc(g.configuration(), func(s raft.Server) bool { return s.ID == id && isPassive(layout, s) })
}

// isPassive reports whether a server is a standby on which nothing in the active site depends.
func isPassive(layout *replicated.Layout, s raft.Server) bool {
	return sites.IsPassive(layout, string(s.ID), s.Suffrage == raft.Voter)
}

// checkMayJoin returns a refusal if this node is new and must not join through the given leader.
func (g *Group) checkMayJoin(leader string) error {
	if g.hasState() {
		return nil
	}
	meta, _, _ := g.gossip.Member(leader)
	return sites.CheckJoin(g.site(), meta.Site, meta.Level)
}

// changeLayout executes an operator's request about the layout.
func (ls *leaderState) changeLayout(ctx context.Context, req adminRequest) error {
	if err := ls.g.checkLayoutLevel(); err != nil {
		return err
	}
	release, err := ls.lockConfig(ctx)
	if err != nil {
		return err
	}
	defer release()
	var next *replicated.Layout
	switch view := ls.layoutView(); req.Op {
	case opSetVoters:
		next, err = view.SetVoters(req.Voters)
	case opSwitch:
		next, err = view.BeginSwitch(req.Switch)
	case opAbortSwitch:
		next, err = view.AbortSwitch(time.Now())
	case opRenameSite:
		next, err = view.RenameSite(req.Rename.From, req.Rename.To)
	}
	if next == nil {
		return err
	}
	if err := ls.setLayout(ctx, *next); err != nil {
		return err
	}
	if req.Op == opRenameSite {
		ls.g.log.Info("renamed a site", "from", req.Rename.From, "to", req.Rename.To)
	}
	return nil
}

// layoutView gathers the facts for a change of the layout. The caller must hold the lock from
// lockConfig.
func (ls *leaderState) layoutView() sites.LeaderView {
	view := sites.LeaderView{
		Layout:      *ls.g.machine.Layout(),
		Members:     ls.g.Members(),
		Silent:      map[string]bool{},
		JustElected: time.Since(ls.startedAt) < membership.GoneAfter,
	}
	for _, m := range view.Members {
		view.Silent[m.Node] = m.Node != ls.g.self && time.Since(ls.lastContactWith(m.Node)) >= membership.GoneAfter
	}
	return view
}

// setLayout replaces the layout, and waits until this node has applied the change.
func (ls *leaderState) setLayout(ctx context.Context, layout replicated.Layout) error {
	ctx, cancel := context.WithTimeout(ctx, layoutTimeout)
	defer cancel()
	defer context.AfterFunc(ls.ctx, cancel)()
	before := ls.g.machine.Layout()
	if err := ls.g.machine.SetLayout(ctx, layout); err != nil {
		if !ls.isReady() {
			return fmt.Errorf("%w: %v", ErrNotLeader, err)
		}
		return wrapNotNow(err)
	}
	ls.logLayout(before, &layout)
	return nil
}

func (ls *leaderState) logLayout(before, after *replicated.Layout) {
	log := ls.g.log
	switch {
	case after.Switch != nil:
		log.Info("switching the active site",
			"from", after.ActiveSite(), "to", after.Switch.To, "draining", after.Switch.Draining)
	case before.Switch == nil:
		log.Info("recorded the roles of the nodes",
			"active_site", after.ActiveSite(), "standbys", after.Standbys(), "voters_max", after.Cap())
	case after.LastSwitch.Error != "":
		log.Warn("undoing the switch of the active site", "to", before.Switch.To, "reason", after.LastSwitch.Error)
	default:
		log.Info("switched the active site", "from", before.ActiveSite(), "to", after.ActiveSite())
	}
}
