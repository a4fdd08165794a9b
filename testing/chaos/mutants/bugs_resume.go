package mutants

import "time"

// resumeMutants returns bugs that let a repeated request make a second job, or that lose a
// checkpoint.
func resumeMutants() []Mutant {
	return []Mutant{
		{
			Name: "key-forgotten", About: "an idempotency key is forgotten after 24 milliseconds instead of 24 hours",
			Bug:   []Edit{{"fsm/publish_idempotency.go", "idempotencyMillis = 24 * 3600_000", "idempotencyMillis = 24"}},
			Trial: Trial{Workloads: []string{"idempotent"}, Length: 10 * time.Second, Checkers: []string{"once", "total"}},
		},
		{
			Name: "checkpoint-stays", About: "a job's second checkpoint is confirmed, but the first one stays",
			Bug: []Edit{{
				"fsm/job_checkpoint.go", "\tif r := checkCheckpointRoom(s, v, growthBytes); r != nil {\n",
				"\tif r := checkCheckpointRoom(s, v, growthBytes); r != nil || number != 0 {\n",
			}},
			Trial: Trial{Workloads: []string{"checkpoint"}, Length: 10 * time.Second, Checkers: []string{"checkpoint"}},
		},
	}
}
