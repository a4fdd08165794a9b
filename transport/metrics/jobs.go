package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/triagemq/triagemq/fsm"
)

// stateLabels holds the label of each job state, in the order of countsByState.
var stateLabels = [...]*dto.LabelPair{
	labelPair("state", "ready"), labelPair("state", "unacked"), labelPair("state", "retrying"), labelPair("state", "scheduled"), labelPair("state", "dead"),
}

func countsByState(c fsm.JobCounts) [len(stateLabels)]int {
	return [...]int{c.Ready, c.Unacked, c.Retrying, c.Scheduled, c.Dead}
}

// queueJobs has one series per queue and job state, so it has no value function.
var queueJobs = queueMetric{
	name: "triagemq_queue_jobs", kind: prometheus.GaugeValue,
	help: "Jobs of the queue by state: ready, unacked, retrying, scheduled or dead. " +
		"Retrying, scheduled and dead jobs count toward the queue that processes them, wherever they are stored.",
}

// collectJobs reports the cluster's jobs by state, its streams, and a summary of the queues that
// need attention. Only the leader calls it.
func (e *Exporter) collectJobs(s *scrape) {
	totals := e.node.JobTotals()
	for i, count := range countsByState(totals) {
		s.gauge("triagemq_jobs", "Jobs in the cluster by state: ready, unacked, retrying, scheduled or dead. "+
			"Each message is counted once.", float64(count), "state", stateLabels[i].GetValue())
	}
	s.gauge("triagemq_jobs_limited", "Ready jobs in the cluster that order, a concurrency limit or a rate holds back.", float64(totals.Limited))
	var oldest, unconsumed, paused, retrying, keys float64
	var streams streamTotals
	e.eachQueue("", func(nowMillis int64, q *fsm.QueueDetail) {
		if q.Stream != nil {
			streams.add(q.Stream)
		}
		paused += boolValue(q.Paused)
		keys += float64(q.Keys.Count)
		retrying += boolValue(q.Jobs.Retrying > 0)
		// Dead letters wait for an operator and scheduled jobs for their time, so they are no
		// backlog.
		if q.Jobs.Ready > 0 && !fsm.IsOwnQueue(q.Name) {
			oldest = max(oldest, ageSeconds(nowMillis, q.OldestMillis))
			unconsumed += boolValue(q.Consumers == 0)
		}
	})
	streams.collect(s)
	s.gauge("triagemq_oldest_message_age_seconds", "Age of the oldest ready job that no limit holds back, or 0 if there is none.", oldest)
	s.gauge("triagemq_queues_without_consumer", "Queues with ready jobs and no consumer.", unconsumed)
	s.gauge("triagemq_keys", "Keys that have messages, summed over all queues. Keys are never labels.", keys)
	s.gauge("triagemq_queues_paused", "Queues that are paused.", paused)
	s.gauge("triagemq_queues_retrying", "Queues with jobs that failed and are waiting to be retried.", retrying)
}
