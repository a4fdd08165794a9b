package metrics

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/fsm"
)

// deathReasons are the dead-letter reasons that RabbitMQ counts, as spelled in x-death.
var deathReasons = []string{"delivery_limit", "expired", "maxlen", "rejected"}

// collectClusterTotals reports the values that are the same on all nodes. Only the leader calls it.
func collectClusterTotals(s *scrape, state *fsm.State) {
	c := state.Counts()
	s.gauge("rabbitmq_queues", "Queues in the cluster.", float64(c.Queues))
	s.gauge("rabbitmq_consumers", "Consumers of all queues.", float64(c.Consumers))
	dead := state.DeadLettered()
	for _, reason := range deathReasons {
		s.counter("rabbitmq_global_messages_dead_lettered_"+reason+"_total",
			"Messages dead-lettered with the reason "+reason+".", float64(dead[reason]), "protocol", protocol)
	}
	s.gauge("triagemq_feature_level", "Level of the replicated state, which can rise once all nodes are upgraded.",
		float64(state.FeatureLevel()))
}

// collectQueueTotals reports sums over all queues, under the names that the per-object endpoint
// uses for single queues. Here and below, Held counts unacked messages.
func collectQueueTotals(s *scrape, state *fsm.State) {
	c := state.Counts()
	s.gauge("rabbitmq_queue_consumers", "Consumers of all queues.", float64(c.Consumers))
	s.gauge("rabbitmq_queue_messages", "Ready and unacked messages in all queues.", float64(c.Ready+c.Held))
	s.gauge("rabbitmq_queue_messages_ready", "Messages in all queues that are ready for delivery.", float64(c.Ready))
	s.gauge("rabbitmq_queue_messages_unacked", "Messages in all queues that were delivered and are not yet acknowledged.", float64(c.Held))
}

// collectDeadLetters reports a dead-letter counter on every node. RabbitMQ's equivalent,
// rabbitmq_global_messages_dead_lettered_*, is reported only by the leader, so a dashboard that
// sums it over all nodes counts some messages twice when a node regains leadership.
func collectDeadLetters(s *scrape, state *fsm.State) {
	dead := state.DeadLettered()
	for _, reason := range deathReasons {
		s.counter("triagemq_dead_letters_total", "Messages that the cluster dead-lettered since this node started, "+
			"by reason: rejected, delivery_limit, expired or maxlen. "+
			"All nodes count the same messages, so take the maximum.", float64(dead[reason]), "reason", reason)
	}
}

// collectDropped reports the messages that left the broker without being acknowledged or delivered.
func collectDropped(s *scrape, state *fsm.State) {
	counts := state.Dropped()
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		s.counter("triagemq_messages_dropped_total", "Messages that left the cluster without an ack since this node started, "+
			"by reason. All nodes count the same messages, so take the maximum.", float64(counts[reason]), "reason", reason)
	}
}

// queueChunkSize is how many queues are read at a time, which bounds how long the state is locked.
const queueChunkSize = 500

// eachQueue calls f for each queue of a virtual host, or of all virtual hosts if vhost is "".
func (e *Exporter) eachQueue(vhost string, f func(nowMillis int64, q *fsm.QueueDetail)) {
	// Use the wall clock. The state machine's clock follows it, but does not advance while the
	// cluster is idle.
	now := time.Now().UnixMilli()
	for names := range slices.Chunk(e.node.QueueNames(vhost), queueChunkSize) {
		details := e.node.QueueDetails(names)
		for i := range details {
			f(now, &details[i])
		}
	}
}

// queueMetric defines a metric that has one series per queue.
type queueMetric struct {
	// name gets RabbitMQ's prefix, unless it starts with triagemq_.
	name, help string
	kind       prometheus.ValueType
	value      func(nowMillis int64, q *fsm.QueueDetail) (value float64, known bool)
}

// families maps RabbitMQ's family names to the metrics that TriageMQ has for them.
var families = map[string][]queueMetric{
	"queue_coarse_metrics": {
		gaugeOf("queue_messages_ready", "Messages that are ready for delivery.", func(q *fsm.QueueDetail) int { return q.Ready }),
		gaugeOf("queue_messages_unacked", "Messages that were delivered and are not yet acknowledged.", func(q *fsm.QueueDetail) int { return q.Held }),
		gaugeOf("queue_messages", "Ready and unacked messages.", func(q *fsm.QueueDetail) int { return q.Ready + q.Held }),
	},
	"queue_consumer_count": {consumerCount},
	"queue_metrics": slices.Concat([]queueMetric{
		consumerCount,
		gaugeOf("queue_consumer_capacity", "1 if a consumer can accept another message, otherwise 0.", func(q *fsm.QueueDetail) int { return int(boolValue(q.Takes)) }),
		gaugeOf("queue_messages_bytes", "Total body size of ready and unacked messages.", func(q *fsm.QueueDetail) int { return int(q.Bytes + q.HeldBytes) }),
		gaugeOf("queue_messages_ready_bytes", "Total body size of ready messages.", func(q *fsm.QueueDetail) int { return int(q.Bytes) }),
		gaugeOf("queue_messages_unacked_bytes", "Total body size of unacked messages.", func(q *fsm.QueueDetail) int { return int(q.HeldBytes) }),
		{"queue_head_message_timestamp", "Timestamp property of the next message. Absent if there is no message or it has no timestamp.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.HeadTimestamp), q.HeadTimestamp != 0
			}},
		{"triagemq_queue_oldest_message_age_seconds", "Age of the oldest ready message that no limit holds back, or 0 if there is none.", prometheus.GaugeValue,
			func(now int64, q *fsm.QueueDetail) (float64, bool) { return ageSeconds(now, q.OldestMillis), true }},
		{"triagemq_queue_waited_p50_seconds", "Median time that recently delivered messages waited in the queue, rounded up. Absent before the first delivery.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.WaitHalfSeconds), q.WaitHalfSeconds != 0
			}},
		{"triagemq_queue_waited_p99_seconds", "99th percentile of the time that recently delivered messages waited in the queue, rounded up. Absent before the first delivery.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.WaitMostSeconds), q.WaitMostSeconds != 0
			}},
		gaugeOf("triagemq_queue_messages_delayed", "Messages that are waiting for a retry.", func(q *fsm.QueueDetail) int { return q.Delayed }),
		gaugeOf("triagemq_queue_messages_postponed", "Messages that an alarm or a quota keeps from their destination.",
			func(q *fsm.QueueDetail) int { return q.Postponed }),
		gaugeOf("triagemq_queue_messages_limited", "Ready messages that order, a concurrency limit or a rate holds back.", func(q *fsm.QueueDetail) int { return q.Limited }),
		gaugeOf("triagemq_queue_keys", "Keys that have messages in the queue. Keys are never labels.", func(q *fsm.QueueDetail) int { return q.Keys.Count }),
		queueJobs,
		gaugeOf("triagemq_queue_paused", "1 if the queue is paused, otherwise 0.", func(q *fsm.QueueDetail) int { return int(boolValue(q.Paused)) }),
	}, streamMetrics, nameMetrics),
	"queue_delivery_metrics": {
		counterOf("queue_messages_published_total", "Messages published to the queue.", fsm.PublishCount),
		counterOf("queue_messages_delivered_ack_total", "Messages delivered to consumers with manual acknowledgement.", fsm.DeliverCount),
		counterOf("queue_messages_delivered_total", "Messages delivered to consumers with automatic acknowledgement.", fsm.DeliverNoAckCount),
		counterOf("queue_get_ack_total", "Messages fetched with basic.get and manual acknowledgement.", fsm.GetCount),
		counterOf("queue_get_total", "Messages fetched with basic.get and automatic acknowledgement.", fsm.GetNoAckCount),
		counterOf("queue_messages_redelivered_total", "Messages redelivered.", fsm.RedeliverCount),
		counterOf("queue_messages_acked_total", "Messages acknowledged.", fsm.AckCount),
		counterOf("triagemq_queue_failures_total", "Deliveries that failed, whether or not the message is retried.", fsm.FailCount),
	},
}

var consumerCount = gaugeOf("queue_consumers", "Consumers of the queue.", func(q *fsm.QueueDetail) int { return q.Consumers })

func gaugeOf(name, help string, value func(q *fsm.QueueDetail) int) queueMetric {
	return queueMetric{name, help, prometheus.GaugeValue, func(_ int64, q *fsm.QueueDetail) (float64, bool) { return float64(value(q)), true }}
}

func counterOf(name, help string, c fsm.Counter) queueMetric {
	return queueMetric{name, help, prometheus.CounterValue, func(_ int64, q *fsm.QueueDetail) (float64, bool) { return float64(q.Meter.Counts[c]), true }}
}

func familyNames() []string { return slices.Sorted(maps.Keys(families)) }
