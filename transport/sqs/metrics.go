package sqs

import "github.com/prometheus/client_golang/prometheus"

// resultSuccess is the label "result" of a request without an error.
const resultSuccess = "Success"

func newRequestCounter() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "triagemq_sqs_requests_total",
		Help: "Requests on the SQS port, by service (sqs or sns), action and result. " +
			"The result is Success or an error code, such as NonExistentQueue.",
	}, []string{"service", "action", "result"})
}

// count records the result of a request. No label has a value that the client can choose freely, so
// the number of series is bounded.
func (c *call) count(result string) {
	name := "Unknown"
	if c.action != nil {
		name = c.action.name
	}
	c.server.requests.WithLabelValues(c.service.String(), name, result).Inc()
}

// Describe implements prometheus.Collector.
func (s *Server) Describe(out chan<- *prometheus.Desc) {
	s.requests.Describe(out)
	prometheus.DescribeByCollect(s, out)
}

// Collect implements prometheus.Collector.
func (s *Server) Collect(out chan<- prometheus.Metric) {
	s.requests.Collect(out)
	gauge := func(name, help string, value int) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, float64(value))
	}
	gauge("triagemq_sqs_connections", "Open connections on the SQS port.", s.port.Usage().Connections)
	gauge("triagemq_sqs_long_polls", "Long polls that are waiting for a message.", s.polls.waiting())
	gauge("triagemq_sqs_long_polls_max", "Limit on waiting long polls.", s.polls.totalMax)
}
