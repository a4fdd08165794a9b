package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/broker/logload"
)

// collectLog reports the load on the Raft log. Every node has all series, so that none appears or
// disappears when the leader changes.
func collectLog(s *scrape, counts logload.Counts) {
	s.counter("triagemq_log_busy_seconds_total",
		"Time for which the Raft log was busy while this node was the leader. "+
			"Its rate is near 0 if the cluster is idle, and near 1 if more load would only add latency.",
		counts.BusySeconds)
	s.histogram("triagemq_log_entry_size_bytes", "Sizes of the log entries that this node has applied.", &counts.Sizes)
	s.histogram("triagemq_log_commit_seconds",
		"Time to encode a log entry and store it on a quorum. Only the leader counts entries.", &counts.CommitTimes)
	s.histogram("triagemq_log_apply_seconds",
		"Time that this node took to apply a log entry and encode its confirms and deliveries.", &counts.ApplyTimes)
}

func (s *scrape) histogram(name, help string, h *logload.Histogram) {
	s.out <- prometheus.MustNewConstHistogram(prometheus.NewDesc(name, help, nil, nil), h.Count, h.Sum, h.Buckets())
}
