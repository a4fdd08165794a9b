package metrics

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// collectTransactions reports totals over Kafka's transactions, without any names. Only the leader
// calls it.
func (e *Exporter) collectTransactions(s *scrape) {
	nowMillis := time.Now().UnixMilli()
	var ids, open, ageMaxMillis int64
	var counts fsm.TransactionCounts
	e.node.View(func(state *fsm.State) {
		counts = state.TransactionCounts()
		for t := range state.Transactions("") {
			ids++
			if t.State == fsm.TransactionOpen {
				open++
				ageMaxMillis = max(ageMaxMillis, nowMillis-t.StartMillis)
			}
		}
	})
	s.gauge("triagemq_kafka_transactional_ids", "Transactional IDs in the cluster.", float64(ids))
	s.gauge("triagemq_kafka_transactions_open", "Kafka transactions that are open.", float64(open))
	s.gauge("triagemq_kafka_transactions_max_age_seconds",
		"Age of the oldest open Kafka transaction, or 0 if none is open.", float64(ageMaxMillis)/1000)
	s.counter("triagemq_kafka_transactions_committed_total", "Kafka transactions that were committed.", float64(counts.Commits))
	s.counter("triagemq_kafka_transactions_aborted_total",
		"Kafka transactions that were aborted for any reason, including timeouts.", float64(counts.Aborts))
	s.counter("triagemq_kafka_transactions_timed_out_total",
		"Kafka transactions that were aborted by their timeout.", float64(counts.Timeouts))
}
