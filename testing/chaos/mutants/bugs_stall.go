package mutants

import "time"

// stallMutants returns bugs in how a node responds when it makes no progress.
func stallMutants() []Mutant {
	return []Mutant{{
		Name: "stall-ignored", About: "a node that makes no progress keeps leading and stays ready",
		Bug: []Edit{{"cluster/stall.go", "\t\tif g.fsm.restoring.Load() {\n", "\t\tif true {\n"}},
		Trial: Trial{
			Workloads: []string{"queue"}, Faults: []string{"freeze-streams", "freeze-snapshots"}, Length: 30 * time.Second,
			Checkers: []string{"availability", "health"}, Needs: Disks,
		},
	}}
}
