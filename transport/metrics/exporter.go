package metrics

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/fsm"
)

// Node is the source of the metrics. *broker.Node implements it.
type Node interface {
	OwnDetails() broker.NodeDetails
	View(f func(s *fsm.State))
	QueueNames(vhost string) []fsm.ObjectName
	QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail
	Usage(vhost string) (broker.VHostUsage, bool)
	JobTotals() fsm.JobCounts
	Groups(vhost string) []fsm.GroupView
	JobFinder() *jobs.Finder
	LogCounts() logload.Counts
	StreamReads() (delivered, acked uint64)
}

// Identity holds the label values that identify a cluster in dashboards.
type Identity struct {
	ClusterName string
	RabbitMQ    string // the RabbitMQ version that the node is compatible with
}

// Exporter serves Prometheus scrapes. It is safe for concurrent use.
type Exporter struct {
	node     Node
	findings func() []*findings.Finding
	identity func() Identity
	process  *prometheus.Registry // the go_* and process_* metrics, and those of other front ends
}

// New returns an Exporter, which calls latest and identity on every scrape. latest must not block,
// and must return a new slice with the most severe findings first. The metrics of the other
// collectors are served with those of the process.
func New(
	node Node, latest func() []*findings.Finding, identity func() Identity, others ...prometheus.Collector,
) *Exporter {
	e := &Exporter{node: node, findings: latest, identity: identity, process: prometheus.NewRegistry()}
	e.process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	e.process.MustRegister(others...)
	return e
}

// Summary serves the node's own metrics and the totals over all queues.
func (e *Exporter) Summary(w http.ResponseWriter, r *http.Request) {
	e.serve(w, r, prometheus.Gatherers{e.process, registryOf(e.collectSummary)})
}

// Detailed serves per-queue metrics. The query selects the families
// (family=queue_coarse_metrics&family=queue_metrics) and, optionally, the virtual hosts (vhost=…).
// The metric names begin with rabbitmq_detailed_, so that they are not added to those of Summary.
func (e *Exporter) Detailed(w http.ResponseWriter, r *http.Request) {
	query, own := r.URL.Query(), e.node.OwnDetails()
	identity := registryOf(func(s *scrape) { e.collectIdentity(s, &own, "detailed") })
	all := e.withQueues(identity, &own, "rabbitmq_detailed_", query["family"], query["vhost"])
	if hasFamily(query["family"], findingFamilies) {
		all = e.withFindings(all, &own, query["vhost"])
	}
	e.serve(w, r, all)
}

// PerObject serves the metrics of Summary, but replaces the totals over all queues with all
// families of per-queue metrics. As in RabbitMQ, it is an alternative to scraping Summary.
func (e *Exporter) PerObject(w http.ResponseWriter, r *http.Request) {
	own := e.node.OwnDetails()
	node := prometheus.Gatherers{e.process, registryOf(func(s *scrape) { e.collectNode(s, &own, "per-object") })}
	vhosts := r.URL.Query()["vhost"]
	queues := e.withQueues(node, &own, "rabbitmq_", familyNames(), vhosts)
	e.serve(w, r, e.withFindings(queues, &own, vhosts))
}

func (e *Exporter) serve(w http.ResponseWriter, r *http.Request, gatherer prometheus.Gatherer) {
	promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{EnableOpenMetrics: true}).ServeHTTP(w, r)
}

func registryOf(f func(s *scrape)) prometheus.Gatherer {
	r := prometheus.NewRegistry()
	r.MustRegister(collector(f))
	return r
}

// collector is an unchecked prometheus.Collector. It cannot describe its metrics in advance,
// because they depend on the request and on which node is the leader.
type collector func(s *scrape)

func (collector) Describe(chan<- *prometheus.Desc) {}

func (f collector) Collect(out chan<- prometheus.Metric) { f(&scrape{out: out}) }

// scrape receives the metrics of one request.
type scrape struct{ out chan<- prometheus.Metric }

// labels holds alternating label names and values.
type labels []string

// describe returns the description of a metric with these labels, and their values.
func (l labels) describe(name, help string) (desc *prometheus.Desc, values []string) {
	var names []string
	for i := 0; i < len(l); i += 2 {
		names, values = append(names, l[i]), append(values, l[i+1])
	}
	return prometheus.NewDesc(name, help, names, nil), values
}

func (s *scrape) add(kind prometheus.ValueType, name, help string, value float64, l labels) {
	desc, values := l.describe(name, help)
	s.out <- prometheus.MustNewConstMetric(desc, kind, value, values...)
}

func (s *scrape) gauge(name, help string, value float64, l ...string) {
	s.add(prometheus.GaugeValue, name, help, value, l)
}

func (s *scrape) counter(name, help string, value float64, l ...string) {
	s.add(prometheus.CounterValue, name, help, value, l)
}

// ageSeconds returns the seconds between two Unix times in milliseconds, or 0 if sinceMillis is 0.
func ageSeconds(nowMillis, sinceMillis int64) float64 {
	if sinceMillis == 0 {
		return 0
	}
	return float64(max(nowMillis-sinceMillis, 0)) / 1000
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
