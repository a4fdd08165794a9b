package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// A switch changes only which site should have the votes (replicated.Layout.VotingSite). The same
// rule then moves them there, or back after an abort, so any leader continues in either direction
// from whatever configuration it finds. Between sites E and W of three nodes, with the leader
// first:
//
//	E1 E2 E3
//	E1 E2 E3 W1
//	E1 E2    W1
//	E1 E2    W1 W2      neither site has a quorum without the link
//	W1 W2    E1 E2
//	W1 W2    E1         the drain begins, and the switch can no longer be undone
//	W1 W2 W3 E1
//	W1 W2 W3

// moveVotes takes one step toward having the leader and all votes in the voting site.
func (s ClusterState) moveVotes() Step {
	voters, misplaced, spares := s.voters(), s.misplacedVoters(), s.promotable()
	arrived := where(voters, func(x Server) bool { return x.alive && s.mayVote(x) })
	wanted := VotersOf(len(where(s.Servers, s.mayVote)), s.layout.Cap())
	leadsFromOutside := slices.ContainsFunc(misplaced, func(x Server) bool { return x.leader })

	// The votes leave a working site only for one that is complete. In every other case they must
	// not stay divided, and a majority of the voting site is enough.
	needed := wanted/2 + 1
	if leadsFromOutside && s.layout.Switch != nil {
		needed = wanted
	}
	if len(arrived)+len(spares) < needed {
		return Step{}
	}
	if leadsFromOutside && 2*len(arrived) >= len(voters) {
		return firstStep(arrived, func(x Server) Step { return Step{Do: DoTransfer, Server: x.id} })
	}
	if len(voters) > wanted {
		if st := s.demoteOneOf(misplaced); st.Do != DoNothing {
			return st
		}
	}
	return firstStep(spares, promotion)
}

// misplacedVoters returns the voters outside the voting site.
func (s ClusterState) misplacedVoters() []Server {
	return where(s.voters(), func(x Server) bool { return !s.mayVote(x) })
}

// VotersOf returns how many members of a site get a vote in a switch. It is an odd number, because
// one more voter would tolerate no more failures.
func VotersOf(members, votersMax int) int {
	count := min(members, votersMax)
	return max(count-1+count%2, 1)
}

// switchProgress is what a leader knows about the current stage of a switch.
type switchProgress struct {
	now     time.Time
	elapsed time.Duration // since this leader first saw the stage
	drained bool
}

// advanceSwitch returns the layout with the switch in its next stage, if the current one is over.
func (s ClusterState) advanceSwitch(p switchProgress) replicated.Layout {
	layout := *s.layout
	if layout.Switch == nil {
		return layout
	}
	current := *layout.Switch
	hasArrived := s.votingSiteLeads()
	timeout := time.Duration(current.TimeoutMillis) * time.Millisecond
	switch {
	case current.Draining && (p.drained || p.elapsed.Milliseconds() >= current.DrainMillis):
		return EndSwitch(layout, p.now, "")
	case current.Draining:
	case hasArrived && current.DrainMillis == 0:
		return EndSwitch(layout, p.now, "")
	case hasArrived:
		current.Draining = true
		layout.Switch = &current
	case p.elapsed >= timeout:
		return EndSwitch(layout, p.now, fmt.Sprintf(
			"the site %s did not take over within %v, because its nodes were unreachable or had not caught up",
			current.To, timeout))
	}
	return layout
}

// votingSiteLeads reports whether the voting site has the leader and a live quorum of its own.
func (s ClusterState) votingSiteLeads() bool {
	arrived := where(s.voters(), s.mayVote)
	hasLeader := slices.ContainsFunc(arrived, func(x Server) bool { return x.leader })
	return hasLeader && countAlive(arrived) > len(s.voters())/2
}

// EndSwitch returns the layout after its switch has finished, or has been undone for a reason.
func EndSwitch(layout replicated.Layout, now time.Time, undoneBecause string) replicated.Layout {
	layout.LastSwitch = &replicated.SwitchResult{
		From: layout.ActiveSite(), To: layout.Switch.To, AtMillis: now.UnixMilli(), Error: undoneBecause,
	}
	if undoneBecause == "" {
		layout.Active = layout.Switch.To
	}
	layout.Switch = nil
	return layout
}
