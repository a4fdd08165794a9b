package mutants

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
)

// transactionMutants returns bugs in Kafka's transactions.
func transactionMutants() []Mutant {
	finds := func(anomaly string) Trial {
		return Trial{
			Workloads: []string{"kafka-transform"}, Length: 15 * time.Second,
			Checkers: []string{"transform"}, Anomaly: anomaly,
		}
	}
	// In the table, no rebalance makes a stalled producer abort by itself.
	torn := finds(checker.Torn)
	torn.Workloads, torn.Checkers = []string{"kafka-transform", "kafka-table"}, []string{"transform", "compaction"}
	const (
		id            = "fsm/internal/transaction/id.go"
		commitOffsets = "\t\t\tt.groups.CommitStaged(o)\n"
	)
	return []Mutant{
		{
			Name: "txn-aborted-read", About: "a fetch lists only the first of its aborted transactions",
			Bug:   []Edit{{"transport/kafka/fetch_read.go", "added.aborted...", "added.aborted[:min(len(added.aborted), 1)]..."}},
			Trial: finds(checker.Aborted),
		},
		{
			Name: "txn-commit-lost", About: "some commits store their offsets, but write abort markers",
			Bug:   []Edit{{id, "Aborted: outcome == Aborted,", "Aborted: outcome == Aborted || t.env.NowMillis%5 == 0,"}},
			Trial: finds(checker.Lost),
		},
		{
			Name: "txn-torn", About: "a timeout does not fence the producer, which commits the rest of its transaction",
			Bug:   []Edit{{id, "\tt.end(id, Aborted)\n\tt.raiseEpoch(id, id.producer)\n", "\tt.end(id, Aborted)\n"}},
			Trial: torn,
		},
		{
			// The later offsets are stored, so that the drain need not wait for the group in vain.
			Name: "txn-offsets-dropped", About: "a commit drops a group's offsets if they are below 1,000",
			Bug: []Edit{{id, commitOffsets, `			if o.Offset < 1000 {
				t.groups.Unstage(o)
				continue
			}
` + commitOffsets}},
			Trial: finds(checker.Duplicate),
		},
	}
}
