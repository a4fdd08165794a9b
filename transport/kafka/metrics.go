package kafka

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics holds the server's Prometheus metrics.
type metrics struct {
	requests                        *prometheus.HistogramVec
	refused, evicted, loginsRefused prometheus.Counter
	connections, memory             *prometheus.Desc
}

// budgetNames are the values of the label "budget".
var budgetNames = [budgetKinds]string{"requests", "decoding", "waiting", "responses"}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &metrics{
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "triagemq_kafka_request_duration_seconds",
			Help: "Time from the start of a Kafka request until its response is ready. " +
				"It includes the time for which a fetch waits for records.",
			Buckets: []float64{0.001, 0.005, 0.025, 0.1, 0.5, 1, 5, 30},
		}, []string{"api"}),
		refused: counter("triagemq_kafka_connections_refused_total",
			"Kafka connections that were closed at once because of a connection limit."),
		evicted: counter("triagemq_kafka_slow_clients_closed_total",
			"Kafka connections that were closed because they were slow while others waited for memory."),
		loginsRefused: counter("triagemq_kafka_logins_refused_total", "Kafka logins that were refused."),
		connections:   prometheus.NewDesc("triagemq_kafka_connections", "Open Kafka connections.", nil, nil),
		memory: prometheus.NewDesc("triagemq_kafka_reserved_bytes",
			"Memory that Kafka requests have reserved from each budget: requests, decoding, waiting or responses.",
			[]string{"budget"}, nil),
	}
}

func (m *metrics) observe(a *api, elapsed time.Duration) {
	m.requests.WithLabelValues(a.key.Name()).Observe(elapsed.Seconds())
}

func (m *metrics) collectors() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.refused, m.evicted, m.loginsRefused}
}

// Describe implements prometheus.Collector.
func (s *Server) Describe(out chan<- *prometheus.Desc) {
	for _, c := range s.metrics.collectors() {
		c.Describe(out)
	}
	out <- s.metrics.connections
	out <- s.metrics.memory
}

// Collect implements prometheus.Collector.
func (s *Server) Collect(out chan<- prometheus.Metric) {
	for _, c := range s.metrics.collectors() {
		c.Collect(out)
	}
	out <- prometheus.MustNewConstMetric(s.metrics.connections, prometheus.GaugeValue, float64(s.ConnectionCount()))
	for kind, name := range budgetNames {
		used := s.budgets[kind].usedBytes()
		out <- prometheus.MustNewConstMetric(s.metrics.memory, prometheus.GaugeValue, float64(used), name)
	}
}
