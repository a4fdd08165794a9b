package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
)

// findingsMax limits the findings in one scrape, as queuesMax limits queues. The most severe ones
// come first.
const findingsMax = 10_000

// findingFamilies lists the families that have a series for each finding. The first one is for
// scrapers that want no series per queue.
var findingFamilies = []string{"findings", "queue_metrics"}

// ownFindings returns the findings that this node reports, or false if it leaves that to the
// leader. A node that does not serve clients may have no leader, so it reports what it knows of the
// cluster and its nodes. Its findings about work are out of date.
func (e *Exporter) ownFindings(own *broker.NodeDetails) (_ []*findings.Finding, reports bool) {
	switch {
	case own.Leader:
		return e.findings(), true
	case own.Ready || own.IsFollowingStandby():
		return nil, false
	}
	return slices.DeleteFunc(e.findings(), func(f *findings.Finding) bool { return f.VHost != "" }), true
}

// collectFindingCounts reports the numbers of findings. The metric has no names of objects, because
// /metrics needs no login.
func (e *Exporter) collectFindingCounts(s *scrape, own *broker.NodeDetails) {
	found, reports := e.ownFindings(own)
	if !reports {
		return
	}
	type group struct {
		code     findings.Code
		severity findings.Severity
	}
	// Without these series, a healthy cluster would look like one that is not scraped.
	counts := map[group]int{{"", findings.Info}: 0, {"", findings.Warning}: 0, {"", findings.Critical}: 0}
	for _, f := range found {
		counts[group{f.Code, f.Severity}]++
	}
	for g, count := range counts {
		s.gauge("triagemq_findings", "Findings by code and severity. Each severity also has a series without a code, "+
			"which is always 0, so that a sum is 0 if nothing is wrong.",
			float64(count), "code", string(g.code), "severity", g.severity.String())
	}
}

// withFindings returns a gatherer of the metrics of base, followed by the series of each finding in
// the given virtual hosts, or of all findings if there are none.
func (e *Exporter) withFindings(
	base prometheus.Gatherer, own *broker.NodeDetails, vhosts []string,
) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		found, reports := e.ownFindings(own)
		if !reports {
			return base.Gather()
		}
		if len(vhosts) > 0 && !slices.Contains(vhosts, "") {
			found = slices.DeleteFunc(found, func(f *findings.Finding) bool {
				return !slices.Contains(vhosts, f.VHost)
			})
		}
		reported := found[:min(len(found), findingsMax)]
		all, err := base.Gather()
		leftOut := newGauge("triagemq_findings_left_out",
			"Findings omitted from this scrape because it reached the limit of 10,000 findings.")
		leftOut.add(nil, float64(len(found)-len(reported)))
		return append(append(all, leftOut.family), findingSeries(reported)...), err
	})
}

// findingSeries returns the metrics that have a series for each finding. Findings with equal
// labels, such as dead letters with different errors, share a series with the earliest start.
func findingSeries(found []*findings.Finding) []*dto.MetricFamily {
	if len(found) == 0 {
		return nil
	}
	present := newGauge("triagemq_finding", "Something that is wrong with the cluster or its work. Always 1.")
	starts := newGauge("triagemq_finding_start_timestamp_seconds", "When the cause of a finding began, as Unix time.")
	startOf := map[[6]string]*float64{}
	for _, f := range found {
		labels := []*dto.LabelPair{
			labelPair("code", string(f.Code)), labelPair("kind", string(f.Kind)), labelPair("name", f.Name),
			labelPair("part", f.Part), labelPair("severity", f.Severity.String()), labelPair("vhost", f.VHost),
		}
		var key [6]string
		for i, label := range labels {
			key[i] = label.GetValue()
		}
		since := float64(f.Since.Unix())
		start, seen := startOf[key]
		if seen {
			*start = min(*start, since)
			continue
		}
		present.add(labels, 1)
		starts.add(labels, since)
		startOf[key] = starts.family.Metric[len(startOf)].Gauge.Value
	}
	return []*dto.MetricFamily{present.family, starts.family}
}

func newGauge(name, help string) *gatheredMetric {
	return &gatheredMetric{
		queueMetric: queueMetric{kind: prometheus.GaugeValue},
		family:      &dto.MetricFamily{Name: &name, Help: &help, Type: prometheus.GaugeValue.ToDTO()},
	}
}
