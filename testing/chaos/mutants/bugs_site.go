package mutants

import "time"

// siteMutants returns bugs in how a cluster keeps its two sites apart.
func siteMutants() []Mutant {
	return []Mutant{
		{
			Name: "standby-votes", About: "a standby gets a vote once it has caught up",
			Bug: []Edit{{
				"cluster/membership/voters.go",
				"s.layout.SiteOf(x.id) == s.layout.VotingSite()", `s.layout.SiteOf(x.id) != ""`,
			}},
			Trial: Trial{
				Workloads: []string{"queue"}, Standbys: 3, Length: 15 * time.Second, Checkers: []string{"roles"},
			},
		},
		{
			Name: "fence-missing", About: "a node that knows of a promotion keeps serving clients and running schedules",
			Bug: []Edit{
				{"cluster/leader.go", "\tif g.fence.record.Fence != nil {\n\t\tleader, leads = \"\", false\n\t}\n", ""},
				{"cluster/group.go", "g.claimedBy, g.fence.record.Fence\n", "g.claimedBy, nil\n"},
			},
			Trial: Trial{
				Workloads: []string{"disaster"}, Standbys: 3, Disaster: "kill", Length: 2 * time.Second,
				Checkers: []string{"fence"},
			},
		},
	}
}
