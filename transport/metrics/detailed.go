package metrics

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// queuesMax limits the queues in one scrape. Each queue has up to 28 series, so a very large number
// of queues would overload the metrics server long before the broker.
const queuesMax = 10_000

// withQueues returns a gatherer of the metrics of base, followed by the requested families of
// metrics per queue, job type and virtual host. Only the leader reports those. Unknown families are
// ignored, because RabbitMQ has more of them.
//
// The per-queue series bypass the registry, which would give each of them its own copy of the
// labels.
func (e *Exporter) withQueues(base prometheus.Gatherer, own *broker.NodeDetails, prefix string, requested, vhosts []string) prometheus.Gatherer {
	metrics := metricsOf(prefix, requested)
	if !own.Running || !own.Leader {
		return base
	}
	if hasFamily(requested, vhostFamilies) {
		base = prometheus.Gatherers{base, registryOf(func(s *scrape) { e.collectVHosts(s, vhosts) })}
	}
	if hasFamily(requested, jobTypeFamilies) {
		base = prometheus.Gatherers{base, registryOf(func(s *scrape) { e.collectJobTypes(s, vhosts) })}
	}
	if hasFamily(requested, groupFamilies) {
		base = prometheus.Gatherers{base, registryOf(func(s *scrape) { e.collectGroups(s, vhosts) })}
	}
	if len(metrics) == 0 {
		return base
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		omitted, omittedNames := e.addQueues(metrics, vhosts)
		all, err := prometheus.Gatherers{base, registryOf(func(s *scrape) {
			s.gauge("triagemq_queues_left_out", "Queues omitted from this scrape because it reached the limit of 10,000 queues.", float64(omitted))
			s.gauge("triagemq_stream_consumer_names_left_out", "Consumer names omitted from this scrape because it reached the limit of 10,000 names.", float64(omittedNames))
		})}.Gather()
		for _, m := range metrics {
			if len(m.family.Metric) > 0 {
				all = append(all, m.family)
			}
		}
		return all, err
	})
}

// hasFamily reports whether one of the requested families is among the given ones.
func hasFamily(requested, among []string) bool {
	return slices.ContainsFunc(requested, func(family string) bool { return slices.Contains(among, family) })
}

// addQueues adds the series of the queues in the given virtual hosts, or in all if there are none.
// It returns the number of queues beyond queuesMax, and of consumer names beyond consumerNamesMax.
func (e *Exporter) addQueues(metrics []gatheredMetric, vhosts []string) (omitted, omittedNames int) {
	// A series must not be reported twice.
	vhosts = slices.Compact(slices.Sorted(slices.Values(vhosts)))
	if len(vhosts) == 0 || vhosts[0] == "" {
		vhosts = []string{""}
	}
	reported, reportedNames := 0, 0
	firstOfNames := slices.IndexFunc(metrics, func(m gatheredMetric) bool { return m.name == nameMetrics[0].name })
	for _, vhost := range vhosts {
		e.eachQueue(vhost, func(nowMillis int64, q *fsm.QueueDetail) {
			if reported == queuesMax {
				omitted++
				return
			}
			reported++
			shared := []*dto.LabelPair{labelPair("queue", q.Name), labelPair("vhost", q.VHost)}
			for i := range metrics {
				metrics[i].addQueue(nowMillis, q, shared)
			}
			if q.Stream != nil && firstOfNames >= 0 {
				added := e.addConsumerNames(metrics[firstOfNames:], q, shared, consumerNamesMax-reportedNames)
				reportedNames, omittedNames = reportedNames+added, omittedNames+max(q.Stream.Names-added, 0)
			}
		})
	}
	return omitted, omittedNames
}

func labelPair(name, value string) *dto.LabelPair {
	value = labelValue(value)
	return &dto.LabelPair{Name: &name, Value: &value}
}

// labelValue quotes a value that is not valid UTF-8. AMQP allows such names, but Prometheus would
// reject the whole scrape.
func labelValue(value string) string {
	if !utf8.ValidString(value) {
		return strconv.Quote(value)
	}
	return value
}

// gatheredMetric is a queueMetric with the series that one scrape has gathered for it.
type gatheredMetric struct {
	queueMetric
	family *dto.MetricFamily
}

func (m *gatheredMetric) addQueue(nowMillis int64, q *fsm.QueueDetail, labels []*dto.LabelPair) {
	if m.name == queueJobs.name {
		for i, count := range countsByState(q.Jobs) {
			m.add([]*dto.LabelPair{labels[0], stateLabels[i], labels[1]}, float64(count))
		}
		return
	}
	if m.value == nil { // one of nameMetrics
		return
	}
	if value, known := m.value(nowMillis, q); known {
		m.add(labels, value)
	}
}

func (m *gatheredMetric) add(labels []*dto.LabelPair, value float64) {
	series := &dto.Metric{Label: labels}
	if m.kind == prometheus.CounterValue {
		series.Counter = &dto.Counter{Value: &value}
	} else {
		series.Gauge = &dto.Gauge{Value: &value}
	}
	m.family.Metric = append(m.family.Metric, series)
}

// metricsOf returns the metrics of the requested families, without duplicates.
func metricsOf(prefix string, requested []string) (all []gatheredMetric) {
	seen := map[string]bool{}
	for _, family := range requested {
		for _, m := range families[family] {
			name := m.name
			if !strings.HasPrefix(name, "triagemq_") {
				name = prefix + name
			}
			if !seen[name] {
				seen[name] = true
				all = append(all, gatheredMetric{m, &dto.MetricFamily{Name: &name, Help: &m.help, Type: m.kind.ToDTO()}})
			}
		}
	}
	return all
}
