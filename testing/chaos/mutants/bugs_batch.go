package mutants

import "time"

// batchMutants returns bugs that run a completion job twice, too early or with wrong counts.
func batchMutants() []Mutant {
	trial := Trial{Workloads: []string{"batch"}, Length: 5 * time.Second, Checkers: []string{"batch"}}
	const batch, table = "fsm/internal/batch/batch.go", "fsm/internal/batch/table.go"
	return []Mutant{
		{
			Name: "completion-twice", About: "a batch is forgotten when it ends, so a resent completion job runs again",
			Bug: []Edit{
				{table, "b.EndedMillis, KeepMillis))", "b.EndedMillis, 0))"},
				{table, "keptMillis := kernel.AddMillis(b.EndedMillis, KeepMillis)", "keptMillis := b.EndedMillis"},
			},
			Trial: trial,
		},
		{
			Name: "completion-early", About: "a batch ends while its last member is pending",
			Bug: []Edit{
				{batch, "b.Pending == 0 &&", "b.Pending <= 1 &&"},
				{table, "b.Pending == 0 && !b.listed", "b.Pending <= 1 && !b.listed"},
			},
			Trial: trial,
		},
		{
			Name: "completion-miscounted", About: "a member that becomes a dead letter counts as a success",
			Bug:   []Edit{{batch, "return &c.Failed", "return &c.Succeeded"}},
			Trial: trial,
		},
	}
}
