package autobackup

import "github.com/prometheus/client_golang/prometheus"

var (
	lastSuccessMetric = prometheus.NewDesc("triagemq_backup_last_success_timestamp_seconds",
		"Unix time at which the cluster's newest complete scheduled backup started, or 0 until this node knows of one.", nil, nil)
	lastSizeMetric = prometheus.NewDesc("triagemq_backup_last_size_bytes",
		"Size of the cluster's newest complete scheduled backup.", nil, nil)
	lastDurationMetric = prometheus.NewDesc("triagemq_backup_last_duration_seconds",
		"Time that the cluster's newest complete scheduled backup took.", nil, nil)
	failuresMetric = prometheus.NewDesc("triagemq_backup_failures_total",
		"Attempts of this node to take a scheduled backup that failed.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *Scheduler) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lastSuccessMetric, lastSizeMetric, lastDurationMetric, failuresMetric} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (s *Scheduler) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value)
	}
	to <- prometheus.MustNewConstMetric(failuresMetric, prometheus.CounterValue, float64(s.failures.Load()))
	last := s.Status().Last
	if last.Started.IsZero() {
		gauge(lastSuccessMetric, 0)
		return
	}
	gauge(lastSuccessMetric, float64(last.Started.Unix()))
	gauge(lastSizeMetric, float64(last.SizeBytes))
	if last.Duration > 0 {
		gauge(lastDurationMetric, last.Duration.Seconds())
	}
}
