package cluster

import (
	"context"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
)

// siteRename is the argument of opRenameSite.
type siteRename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// RenameSite implements replicated.Sites.
func (g *Group) RenameSite(ctx context.Context, from, to string) error {
	if !datadir.ValidName(to) {
		return sites.Refusal("the name of a site must be 1 to 40 letters, digits, dots, underscores or hyphens, not %q", to)
	}
	if to == replicated.DefaultSite {
		return sites.Refusal("the name %s is reserved for nodes without --site", to)
	}
	if level := g.machine.FeatureLevel(); level < replicated.RenameLevel {
		return sites.Refusal("renaming a site needs feature level %d, but the cluster is at level %d; upgrade all nodes first",
			replicated.RenameLevel, level)
	}
	// The leader cannot tell a misspelled site from a request that it has already executed.
	if err := sites.CheckExists(g.Members(), from); err != nil || from == to {
		return err
	}
	_, err := g.runAdmin(ctx, adminRequest{Op: opRenameSite, Rename: siteRename{From: from, To: to}})
	return publicAdminError(err)
}
