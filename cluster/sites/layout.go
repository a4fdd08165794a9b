package sites

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/membership"
)

// LeaderView is what the leader knows when an operator asks it to change the layout. Its methods
// return the next layout, or nil if the request needs no change. Every request may be repeated.
type LeaderView struct {
	Layout  replicated.Layout
	Members []replicated.Member
	Silent  map[string]bool // true for the server IDs that the leader has not heard from lately
	// JustElected is set while a member may be silent only because the leader is new.
	JustElected bool
}

var errJustElected = fmt.Errorf("%w: the leader was just elected and has not heard from all nodes yet",
	replicated.ErrNotNow)

// SetVoters sets the cap on voters.
func (v LeaderView) SetVoters(count int) (*replicated.Layout, error) {
	next := v.Layout
	if next.Switch != nil {
		return nil, Refusal("a switch to the site %s is in progress; wait until it has ended", next.Switch.To)
	}
	next.VotersMax = count
	return &next, nil
}

// BeginSwitch starts a planned switch.
func (v LeaderView) BeginSwitch(request replicated.SwitchRequest) (*replicated.Layout, error) {
	next := v.Layout
	if next.VotingSite() == request.To {
		return nil, nil
	}
	if next.Switch != nil {
		return nil, Refusal("a switch to the site %s is in progress; wait for it or abort it", next.Switch.To)
	}
	if err := v.checkSwitchTarget(request); err != nil {
		return nil, err
	}
	next.Switch = &replicated.Switch{
		To: request.To, DrainMillis: request.Drain.Milliseconds(), TimeoutMillis: request.Timeout.Milliseconds(),
	}
	return &next, nil
}

// checkSwitchTarget returns the reason why a site cannot take over now, or nil.
func (v LeaderView) checkSwitchTarget(request replicated.SwitchRequest) error {
	if err := CheckExists(v.Members, request.To); err != nil {
		return err
	}
	var silent []string
	var members, voters int
	for _, m := range v.Members {
		if m.Voter {
			voters++
		}
		if m.Site != request.To {
			continue
		}
		members++
		if v.Silent[m.Node] {
			silent = append(silent, m.Name)
		}
	}
	wanted := membership.VotersOf(members, v.Layout.Cap())
	switch {
	case members-len(silent) < wanted && v.JustElected:
		return errJustElected
	case members-len(silent) < wanted: // Refuse now, because a waiting request cannot be aborted.
		return Refusal("the site %s cannot take over, because these nodes do not respond: %s",
			request.To, strings.Join(silent, ", "))
	case wanted == 1 && voters > 1 && !request.Force:
		return Refusal("the site %s has fewer than three nodes, so it would tolerate no failure; add nodes, or use "+
			"--force", request.To)
	}
	return nil
}

// AbortSwitch undoes the switch that is in progress.
func (v LeaderView) AbortSwitch(now time.Time) (*replicated.Layout, error) {
	current := v.Layout.Switch
	if current == nil {
		return nil, nil
	}
	if current.Draining {
		return nil, Refusal("the site %s already has the votes; wait until the switch has finished, and then switch back",
			current.To)
	}
	return new(membership.EndSwitch(v.Layout, now, "an operator aborted it")), nil
}

// RenameSite gives a site another name. See membership.RenameSite for the rules.
func (v LeaderView) RenameSite(from, to string) (*replicated.Layout, error) {
	if CheckExists(v.Members, from) != nil {
		return nil, CheckExists(v.Members, to) // An earlier attempt has probably renamed it.
	}
	var members []membership.SiteMember
	for _, m := range v.Members {
		isSilent := v.Silent[m.Node]
		if isSilent && v.JustElected {
			return nil, errJustElected
		}
		members = append(members, membership.SiteMember{Name: m.Name, Site: m.Site, Flag: m.SiteFlag, Running: !isSilent})
	}
	next, err := membership.RenameSite(v.Layout, members, from, to)
	if err != nil {
		return nil, Refusal("%v", err)
	}
	return &next, nil
}

// CheckExists returns a refusal unless a member is in the site.
func CheckExists(members []replicated.Member, site string) error {
	var names []string
	for _, m := range members {
		names = append(names, m.Site)
	}
	if slices.Contains(names, site) {
		return nil
	}
	slices.Sort(names)
	return Refusal("no node is in the site %q; the sites are %s", site, strings.Join(slices.Compact(names), ", "))
}
