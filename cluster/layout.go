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
	"github.com/triagemq/triagemq/cluster/membership"
)

// An operator changes only the layout, which says what the roles should be. The autopilot of
// whichever node leads then changes the Raft configuration to match.

// layoutTimeout is how long a change of the layout may take to be applied.
const layoutTimeout = 5 * time.Second

// SetVoters implements replicated.Sites.
func (g *Group) SetVoters(ctx context.Context, count int) error {
	if err := replicated.CheckVotersMax(count); err != nil {
		return refusal("%v", err)
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opSetVoters, Voters: count})
	return publicAdminError(err)
}

// BeginSwitch implements replicated.Sites.
func (g *Group) BeginSwitch(ctx context.Context, request replicated.SwitchRequest) error {
	if request.Drain < 0 || request.Timeout <= 0 {
		return refusal("the timeout of a switch must be positive, and its drain time must not be negative")
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opSwitch, Switch: request})
	return publicAdminError(err)
}

// AbortSwitch implements replicated.Sites.
func (g *Group) AbortSwitch(ctx context.Context) error {
	_, err := g.runAdmin(ctx, adminRequest{Op: opAbortSwitch})
	return publicAdminError(err)
}

// refusal returns an error that matches replicated.ErrRefused.
func refusal(format string, a ...any) error {
	return adminError{replicated.ErrRefused, fmt.Sprintf(format, a...)}
}

func (g *Group) checkLayoutLevel() error {
	if level := g.machine.FeatureLevel(); level < replicated.LayoutLevel {
		return refusal("sites and the cap on voters need feature level %d, but the cluster is at level %d; upgrade "+
			"all nodes first",
			replicated.LayoutLevel, level)
	}
	return nil
}

// site returns the site that this node names, or "". A node that rejoins stays in the site that its
// old cluster had recorded, and only the default site can be given a name. Once the node has the
// new cluster's state, its flag counts again, because the site may have been renamed.
func (g *Group) site() string {
	id, _ := g.dir.Identity()
	isJoining := g.dir.Level() < replicated.LayoutLevel
	if isJoining && id.Site != "" && id.Site != replicated.DefaultSite {
		return id.Site
	}
	return cmp.Or(g.cfg.Site, id.Site)
}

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
// That excludes the nodes of a site that a switch is about to make active, and a standby that still
// has a vote after a switch.
func isPassive(layout *replicated.Layout, s raft.Server) bool {
	if s.Suffrage == raft.Voter {
		return false
	}
	site := layout.SiteOf(string(s.ID))
	return site != layout.ActiveSite() && site != layout.VotingSite()
}

// checkMayJoin keeps this node from being added by a leader that would give it a vote although it
// is in another site. Such a leader may run an older version, so the joining node has to refuse.
func (g *Group) checkMayJoin(leader string) error {
	if g.site() == "" || g.hasState() {
		return nil
	}
	meta, _, _ := g.gossip.Member(leader)
	if meta.Level >= replicated.LayoutLevel || meta.Site == g.site() {
		return nil
	}
	return refusal("a node of the site %s can join only when the cluster has reached feature level %d",
		g.site(), replicated.LayoutLevel)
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
	layout := *ls.g.machine.Layout()
	switch {
	case req.Op == opSwitch:
		return ls.beginSwitch(ctx, layout, req.Switch)
	case req.Op == opRenameSite:
		return ls.renameSite(ctx, layout, req.Rename)
	case req.Op == opSetVoters && layout.Switch != nil:
		return refusal("a switch to the site %s is in progress; wait until it has ended", layout.Switch.To)
	case req.Op == opSetVoters:
		layout.VotersMax = req.Voters
	case layout.Switch == nil:
		return nil
	case layout.Switch.Draining:
		return refusal("the site %s already has the votes; wait until the switch has finished, and then switch back",
			layout.Switch.To)
	default:
		layout = membership.EndSwitch(layout, time.Now(), "an operator aborted it")
	}
	return ls.setLayout(ctx, layout)
}

func (ls *leaderState) beginSwitch(ctx context.Context, layout replicated.Layout, request replicated.SwitchRequest) error {
	if layout.VotingSite() == request.To {
		return nil
	}
	if layout.Switch != nil {
		return refusal("a switch to the site %s is in progress; wait for it or abort it", layout.Switch.To)
	}
	if err := ls.checkSwitchTarget(&layout, request); err != nil {
		return err
	}
	layout.Switch = &replicated.Switch{
		To: request.To, DrainMillis: request.Drain.Milliseconds(), TimeoutMillis: request.Timeout.Milliseconds(),
	}
	return ls.setLayout(ctx, layout)
}

// checkSwitchTarget returns the reason why a site cannot take over now, or nil.
func (ls *leaderState) checkSwitchTarget(layout *replicated.Layout, request replicated.SwitchRequest) error {
	if err := ls.g.checkSiteExists(request.To); err != nil {
		return err
	}
	var silent []string
	members := 0
	for _, m := range ls.g.Members() {
		if m.Site != request.To {
			continue
		}
		members++
		if m.Node != ls.g.self && time.Since(ls.lastContactWith(m.Node)) >= membership.GoneAfter {
			silent = append(silent, m.Name)
		}
	}
	wanted := membership.VotersOf(members, layout.Cap())
	switch {
	case members-len(silent) < wanted && time.Since(ls.startedAt) < membership.GoneAfter:
		return fmt.Errorf("%w: the leader was just elected and has not heard from all nodes yet", replicated.ErrNotNow)
	case members-len(silent) < wanted: // A request that waited for them could not be aborted.
		return refusal("the site %s cannot take over, because these nodes do not respond: %s",
			request.To, strings.Join(silent, ", "))
	case wanted == 1 && len(ls.g.voters()) > 1 && !request.Force:
		return refusal("the site %s has fewer than three nodes, so it would tolerate no failure; add nodes, or use "+
			"--force", request.To)
	}
	return nil
}

// checkSiteExists returns a refusal unless a member is in the site.
func (g *Group) checkSiteExists(site string) error {
	var sites []string
	for _, m := range g.Members() {
		sites = append(sites, m.Site)
	}
	if slices.Contains(sites, site) {
		return nil
	}
	slices.Sort(sites)
	return refusal("no node is in the site %q; the sites are %s", site, strings.Join(slices.Compact(sites), ", "))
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
