package membership

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
)

// SiteMember is what RenameSite needs to know about a member.
type SiteMember struct {
	Name    string
	Site    string // as recorded in the layout
	Flag    string // the site that the member names itself
	Running bool
}

// RenameSite returns the layout in which the site from is called to, or the reason why that is not
// safe. If a site called to exists, the two become one. That can give votes to a distant node, so
// all running nodes of from must already name that site.
func RenameSite(layout replicated.Layout, members []SiteMember, from, to string) (replicated.Layout, error) {
	if layout.Switch != nil {
		return layout, fmt.Errorf("a switch to the site %s is in progress; wait until it has ended", layout.Switch.To)
	}
	isActive := from == layout.ActiveSite()
	merges := slices.ContainsFunc(members, func(m SiteMember) bool { return m.Site == to })
	for _, m := range members {
		switch {
		case m.Site != from:
		case !m.Running && !isActive:
			// In a promotion, the nodes of a site recognize each other by its name.
			return layout, fmt.Errorf("the standby %s does not respond, and would keep the old name; start or remove it first", m.Name)
		case m.Running && merges && m.Flag != to:
			return layout, fmt.Errorf("the site %s already exists; to make the two sites one, first restart %s and the other "+
				"nodes of the site %s with --site %s", to, m.Name, from, to)
		}
	}
	if last := len(layout.Forks) - 1; last >= 0 && layout.Forks[last].Site == to && !merges {
		return layout, fmt.Errorf("the nodes of the site that the last promotion replaced will rejoin as %s; choose another name", to)
	}
	return withSiteRenamed(layout, from, to), nil
}

// withSiteRenamed returns a copy of the layout in which the site from is called to.
//
// Fork.PromotedSite stays, because the nodes of the superseded cluster compare it with their own
// layout.
func withSiteRenamed(layout replicated.Layout, from, to string) replicated.Layout {
	layout.Members, layout.Forks = slices.Clone(layout.Members), slices.Clone(layout.Forks)
	for i := range layout.Members {
		if layout.Members[i].Site == from {
			layout.Members[i].Site = to
		}
	}
	if last := len(layout.Forks) - 1; layout.ActiveSite() == from {
		layout.Active = to
	} else if last >= 0 && layout.Forks[last].Site == from {
		layout.Forks[last].Site = to // The old site still counts as having rejoined.
	}
	return layout
}
