package sites

import (
	"cmp"
	"strings"

	"github.com/triagemq/triagemq/broker/replicated"
)

// ChooseNode returns the server ID of the node to promote. Unless force is set, it chooses the node
// that has the most pledges, if that node is reachable. Otherwise it chooses the node in the site
// whose log is the most up to date. own is the position of the calling node, which wins a tie.
func ChooseNode(plan *replicated.Promotion, own replicated.Position, force bool) string {
	if pledged := pledgedIn(plan); pledged.Reachable && !force {
		return pledged.Server
	}
	best := own
	for _, p := range plan.Nodes {
		if p.Site == plan.Site && cmp.Or(cmp.Compare(p.Term, best.Term), cmp.Compare(p.Index, best.Index)) > 0 {
			best = p
		}
	}
	return best.Server
}

// CheckPromotion returns the reason why a promotion must not be made, or nil.
func CheckPromotion(plan *replicated.Promotion, record Record, force bool) error {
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
	case record.Successor() != nil:
		return Refusal("the site %s has already been promoted", record.Successor().Site)
	case ownVoters > voters/2:
		return Refusal("the site %s already has the majority of the votes, so it is active or has been promoted already; "+
			"to promote another site, run the command against one of its standbys. "+
			"If this site has no leader, start its other nodes or use triagemq recover", plan.Site)
	case len(connected) > 0 && record.Fence == nil:
		return Refusal("the cluster still has a leader, which %s can reach; use triagemq standby switch, which "+
			"loses nothing",
			strings.Join(connected, ", "))
	case pledged.Server != "" && !pledged.Reachable && !force:
		return Refusal("%s is already being promoted, and answers again when it has loaded its data; "+
			"wait for it or start it, or use --force if it is lost", pledged.Name)
	case len(silent) >= (members+1)/2 && !force:
		return Refusal("too few nodes of the site %s answer, and the others (%s) may have more data or be promoted too; "+
			"start them, or use --force", plan.Site, strings.Join(silent, ", "))
	}
	return nil
}
