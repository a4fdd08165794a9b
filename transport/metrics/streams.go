package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// consumerNamesMax limits the consumer names of streams in one scrape, as queuesMax limits queues.
const consumerNamesMax = 10_000

// streamMetrics belong to the family queue_metrics. A stream's messages are not waiting for a
// worker, so they count as 0 in the metrics of ready messages.
var streamMetrics = []queueMetric{
	streamGauge("triagemq_stream_messages", "Messages that the stream keeps in all its partitions.",
		func(v *fsm.StreamView) uint64 { return v.Messages() }),
	streamGauge("triagemq_stream_bytes", "Size of all partitions of the stream on each node's disk.",
		func(v *fsm.StreamView) uint64 { return uint64(v.Bytes) }),
	streamGauge("triagemq_stream_first_offset", "Offset of the stream's oldest message, added up over its partitions.",
		(*fsm.StreamView).Removed),
	streamGauge("triagemq_stream_next_offset", "Offset that the stream's next message will get, added up over its partitions.",
		(*fsm.StreamView).Appended),
	streamGauge("triagemq_stream_partitions", "Partitions of the stream.",
		func(v *fsm.StreamView) uint64 { return uint64(1 + len(v.Further)) }),
}

// nameMetrics have one series per consumer name of a stream, and belong to the same family. They
// add up the partitions.
var nameMetrics = []queueMetric{
	{name: "triagemq_stream_consumer_offset", help: "Offset of the next message that the consumer name will read, added up over the partitions.", kind: prometheus.GaugeValue},
	{name: "triagemq_stream_consumer_lag", help: "Messages between the consumer name's offset and the end of the stream, added up over the partitions.", kind: prometheus.GaugeValue},
	{name: "triagemq_stream_consumer_missed_total", help: "Messages that retention removed before the consumer name had acknowledged them, added up over the partitions.", kind: prometheus.CounterValue},
}

// nameValues returns the values of nameMetrics, in their order.
func nameValues(o *fsm.StoredOffsetView) [3]uint64 { return [...]uint64{o.Offset, o.Lag, o.Missed} }

func streamGauge(name, help string, value func(v *fsm.StreamView) uint64) queueMetric {
	return queueMetric{name, help, prometheus.GaugeValue, func(_ int64, q *fsm.QueueDetail) (float64, bool) {
		if q.Stream == nil {
			return 0, false
		}
		return float64(value(q.Stream)), true
	}}
}

// addConsumerNames adds the series of at most room consumer names of a stream, and returns their
// number. metrics starts with nameMetrics.
func (e *Exporter) addConsumerNames(metrics []gatheredMetric, q *fsm.QueueDetail, shared []*dto.LabelPair, room int) int {
	var offsets []broker.ConsumerName
	e.node.View(func(s *fsm.State) {
		offsets = broker.ConsumerNames(s, q.VHost, q.Name, broker.Partitions(q.Stream))
	})
	offsets = offsets[:min(len(offsets), room)]
	for _, o := range offsets {
		labels := append([]*dto.LabelPair{labelPair("consumer_name", o.Name)}, shared...)
		for i, value := range nameValues(&o.StoredOffsetView) {
			metrics[i].add(labels, float64(value))
		}
	}
	return len(offsets)
}

// streamTotals sums up the streams for the summary, which has no names because it needs no login.
type streamTotals struct{ streams, messages, bytes, lagMax float64 }

func (t *streamTotals) add(v *fsm.StreamView) {
	t.streams++
	t.messages += float64(v.Messages())
	t.bytes += float64(v.Bytes)
	t.lagMax = max(t.lagMax, float64(v.LagMax))
}

func (t *streamTotals) collect(s *scrape) {
	s.gauge("triagemq_streams", "Streams in the cluster.", t.streams)
	s.gauge("triagemq_streams_messages", "Messages that all streams keep.", t.messages)
	s.gauge("triagemq_streams_bytes", "Size of the segment files of all streams on each node's disk.", t.bytes)
	s.gauge("triagemq_streams_max_lag", "The highest lag of any consumer name, in messages.", t.lagMax)
}
