package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/testing/harness"
)

// logMetrics holds a leader's metrics of the log.
type logMetrics struct {
	term, entries, bytes                     float64
	busySeconds, commitSeconds, applySeconds float64
}

func (m *logMetrics) byName() map[string]*float64 {
	return map[string]*float64{
		"rabbitmq_raft_term":                &m.term,
		"triagemq_log_commit_seconds_count": &m.entries,
		"triagemq_log_entry_size_bytes_sum": &m.bytes,
		"triagemq_log_busy_seconds_total":   &m.busySeconds,
		"triagemq_log_commit_seconds_sum":   &m.commitSeconds,
		"triagemq_log_apply_seconds_sum":    &m.applySeconds,
	}
}

func readLogMetrics(ctx context.Context, n *harness.Node) (m logMetrics, err error) {
	text, err := n.Metrics(ctx)
	if err != nil {
		return m, err
	}
	for name, value := range m.byName() {
		_, rest, _ := strings.Cut(text, "\n"+name+" ")
		number, _, _ := strings.Cut(rest, "\n")
		*value, err = strconv.ParseFloat(number, 64)
		if err != nil {
			return m, fmt.Errorf("%s does not report the metric %s", n.Name, name)
		}
	}
	return m, nil
}

// since returns the growth of each metric.
func (m logMetrics) since(before logMetrics) logMetrics {
	earlier := before.byName()
	for name, value := range m.byName() {
		*value -= *earlier[name]
	}
	return m
}
