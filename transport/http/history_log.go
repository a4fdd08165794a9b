package http

import (
	"math"

	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// addLogColumns adds the load on the Raft log to the history of the cluster.
func addLogColumns(h *schema.History, loads []logload.Totals) {
	const millisPerSecond = 1000
	h.LogBusy = logColumn(loads, logload.Totals.BusyShare)
	h.LogCommitMillis = logColumn(loads, func(t logload.Totals) float64 { return millisPerSecond * t.Mean(t.CommitSeconds) })
	h.LogApplyMillis = logColumn(loads, func(t logload.Totals) float64 { return millisPerSecond * t.Mean(t.ApplySeconds) })
	h.LogEntryBytes = logColumn(loads, func(t logload.Totals) float64 { return math.Round(t.Mean(float64(t.Bytes))) })
}

// logColumn rounds to three decimals, and has null for a load that is unknown.
func logColumn(loads []logload.Totals, value func(logload.Totals) float64) []any {
	column := make([]any, len(loads))
	for i, load := range loads {
		if load.Seconds > 0 {
			column[i] = math.Round(1000*value(load)) / 1000
		}
	}
	return column
}
