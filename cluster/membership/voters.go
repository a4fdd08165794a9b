package membership

import (
	"cmp"
	"slices"
	"time"
)

// silentVoterAfter is how long a voter must be unresponsive before a spare takes its vote. It is
// longer than a restart.
const silentVoterAfter = time.Minute

// changeVoters returns the next promotion, demotion or transfer of leadership.
func (s ClusterState) changeVoters() Step {
	rules := []func() Step{s.promote}
	switch {
	case s.layout == nil:
	case len(s.misplacedVoters()) > 0:
		rules = []func() Step{s.moveVotes}
	default:
		rules = append(rules, s.demoteExcess, s.replaceSilent, s.spreadZones)
	}
	for _, rule := range rules {
		if st := rule(); st.Do != DoNothing {
			return st
		}
	}
	return Step{}
}

// promote makes a non-voter a voter if the cap allows it, and if the cluster could survive losing
// that voter again. Removing a voter takes a quorum, so this must not happen:
//  1. A runs as a single node, and B joins and becomes a voter.
//  2. B is switched off.
//  3. A has one of two votes, so it can neither serve clients nor remove B.
//
// The second server is therefore promoted together with the third. The same applies when one of
// three voters is dead and a fourth server joins.
func (s ClusterState) promote() Step {
	spares := s.promotable()
	room := min(len(spares), s.votersMax()-len(s.voters()))
	switch {
	case room >= 1 && s.toleratesFailureAfterPromoting(1):
		return promotion(spares[0])
	case room >= 2 && s.toleratesFailureAfterPromoting(2):
		return promotion(spares[0]).then(promotion(spares[1]))
	}
	return Step{}
}

// toleratesFailureAfterPromoting reports whether the cluster would still have a live quorum if it
// promoted count live servers and then lost one of them.
func (s ClusterState) toleratesFailureAfterPromoting(count int) bool {
	voters := s.voters()
	return countAlive(voters)+count-1 > (len(voters)+count)/2
}

// demoteExcess demotes a voter above a cap that has been recorded. A cluster that was upgraded
// with more voters than the default records their number as its cap, so it loses none.
func (s ClusterState) demoteExcess() Step {
	voters := s.voters()
	if s.layout.VotersMax == 0 || len(voters) <= s.layout.VotersMax {
		return Step{}
	}
	return s.demoteOneOf(voters)
}

// replaceSilent gives the vote of a silent server to a spare. The demotion comes first, because it
// never raises the quorum. The silent server is a spare when it returns.
func (s ClusterState) replaceSilent() Step {
	spares := s.promotable()
	if len(spares) == 0 {
		return Step{}
	}
	return firstStep(s.voters(), func(x Server) Step {
		if x.silentFor < silentVoterAfter {
			return Step{}
		}
		// The spares are ordered again, because the best one is often in the zone of x.
		rest := s
		rest.Servers = where(s.Servers, func(other Server) bool { return other.id != x.id })
		return demotion(x).then(promotion(rest.promotable()[0]))
	})
}

// spreadZones promotes a spare above the cap if its zone has at least two voters fewer than another
// zone. demoteExcess then takes a vote from the fullest zone.
func (s ClusterState) spreadZones() Step {
	voters := s.voters()
	if len(voters) != s.layout.VotersMax || countAlive(voters) < len(voters) {
		return Step{}
	}
	fullest := 0
	for _, x := range voters {
		if s.zoneOf(x) != "" {
			fullest = max(fullest, s.votersNear(x))
		}
	}
	return firstStep(s.promotable(), func(x Server) Step {
		if s.zoneOf(x) == "" || s.votersNear(x)+2 > fullest {
			return Step{}
		}
		return promotion(x)
	})
}

// demoteOneOf demotes the candidate that the cluster needs least: a dead one, one that has missed
// a roll call, or else one from the zone with the most voters. It never demotes the leader, and
// always leaves a live quorum.
func (s ClusterState) demoteOneOf(candidates []Server) Step {
	candidates = where(candidates, func(x Server) bool { return !x.leader })
	slices.SortStableFunc(candidates, func(a, b Server) int {
		return cmp.Or(cmp.Compare(b.silentFor, a.silentFor), cmp.Compare(s.votersNear(b), s.votersNear(a)))
	})
	isSuspect := func(x Server) bool { return !x.alive || x.absent }
	healthy := where(candidates, func(x Server) bool { return !isSuspect(x) })
	candidates = slices.Concat(where(candidates, isSuspect), healthy)
	voters := s.voters()
	canSpareLive := countAlive(voters)-1 > (len(voters)-1)/2
	return firstStep(candidates, func(x Server) Step {
		if !isSuspect(x) && !canSpareLive {
			return Step{}
		}
		return demotion(x)
	})
}

func promotion(x Server) Step {
	return Step{Do: DoPromote, Server: x.id, Address: x.address, Voter: true}
}
func demotion(x Server) Step { return Step{Do: DoDemote, Server: x.id, Address: x.address} }

// then returns st with a step that follows it immediately.
func (st Step) then(next Step) Step {
	st.followUp = &next
	return st
}

// promotable returns the non-voters that could get a vote now. Those from the zones with the fewest
// voters come first.
func (s ClusterState) promotable() []Server {
	spares := where(s.Servers, func(x Server) bool { return !x.voter && x.Stable && !x.inBackoff && s.mayVote(x) })
	slices.SortStableFunc(spares, func(a, b Server) int { return cmp.Compare(s.votersNear(a), s.votersNear(b)) })
	return spares
}

// mayVote reports whether a server is in the site that should have the votes.
func (s ClusterState) mayVote(x Server) bool {
	return s.layout == nil || s.layout.SiteOf(x.id) == s.layout.VotingSite()
}

func (s ClusterState) votersMax() int {
	if s.layout == nil {
		return maxServers
	}
	return s.layout.Cap()
}

func (s ClusterState) voters() []Server {
	return where(s.Servers, func(x Server) bool { return x.voter })
}

// votersNear counts the voters in the site and zone of x.
func (s ClusterState) votersNear(x Server) int {
	isNear := func(other Server) bool { return s.zoneOf(other) == s.zoneOf(x) && s.mayVote(other) == s.mayVote(x) }
	return len(where(s.voters(), isNear))
}

func (s ClusterState) zoneOf(x Server) string {
	if s.layout == nil {
		return ""
	}
	p, _ := s.layout.Placement(x.id)
	return p.Zone
}

func countAlive(servers []Server) int {
	return len(where(servers, func(x Server) bool { return x.alive }))
}

// where returns the servers that match, in a new slice.
func where(servers []Server, match func(Server) bool) []Server {
	return slices.DeleteFunc(slices.Clone(servers), func(x Server) bool { return !match(x) })
}
