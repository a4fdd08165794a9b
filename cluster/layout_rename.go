package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/membership"
)

// siteRename is the argument of opRenameSite.
type siteRename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// RenameSite implements replicated.Sites.
func (g *Group) RenameSite(ctx context.Context, from, to string) error {
	if !datadir.ValidName(to) {
		return refusal("the name of a site must be 1 to 40 letters, digits, dots, underscores or hyphens, not %q", to)
	}
	if to == replicated.DefaultSite {
		return refusal("the name %s is reserved for nodes without --site", to)
	}
	if level := g.machine.FeatureLevel(); level < replicated.RenameLevel {
		return refusal("renaming a site needs feature level %d, but the cluster is at level %d; upgrade all nodes first",
			replicated.RenameLevel, level)
	}
	// The leader cannot tell a misspelled site from a request that it has already executed.
	if err := g.checkSiteExists(from); err != nil || from == to {
		return err
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opRenameSite, Rename: siteRename{From: from, To: to}})
	return publicAdminError(err)
}

// renameSite executes opRenameSite. The caller must hold the lock from lockConfig.
func (ls *leaderState) renameSite(ctx context.Context, layout replicated.Layout, rename siteRename) error {
	if ls.g.checkSiteExists(rename.From) != nil {
		return ls.g.checkSiteExists(rename.To) // An earlier attempt has probably renamed it.
	}
	var members []membership.SiteMember
	for _, m := range ls.g.Members() {
		isRunning := m.Node == ls.g.self || time.Since(ls.lastContactWith(m.Node)) < membership.GoneAfter
		if !isRunning && time.Since(ls.startedAt) < membership.GoneAfter {
			return fmt.Errorf("%w: the leader was just elected and has not heard from all nodes yet", replicated.ErrNotNow)
		}
		members = append(members, membership.SiteMember{Name: m.Name, Site: m.Site, Flag: m.SiteFlag, Running: isRunning})
	}
	renamed, err := membership.RenameSite(layout, members, rename.From, rename.To)
	if err != nil {
		return refusal("%v", err)
	}
	if err := ls.setLayout(ctx, renamed); err != nil {
		return err
	}
	ls.g.log.Info("renamed a site", "from", rename.From, "to", rename.To)
	return nil
}
