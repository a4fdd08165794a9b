package metrics

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/fsm"
)

// deathReasons are those that RabbitMQ counts, as x-death spells them.
var deathReasons = []string{"delivery_limit", "expired", "maxlen", "rejected"}

// common is what all nodes have alike: the leader tells it.
func common(s *scrape, state *fsm.State) {
	c := state.Counts()
	s.gauge("rabbitmq_queues", "Queues.", float64(c.Queues))
	s.gauge("rabbitmq_consumers", "Consumers of all queues.", float64(c.Consumers))
	s.gauge("rabbitmq_queue_messages", "Messages in queues, ready or unacknowledged.", float64(c.Ready+c.Held))
	s.gauge("rabbitmq_queue_messages_ready", "Messages that wait for a consumer.", float64(c.Ready))
	s.gauge("rabbitmq_queue_messages_unacked", "Messages that consumers have and did not acknowledge yet.", float64(c.Held))
	dead := state.DeadLettered()
	for _, reason := range deathReasons {
		s.counter("rabbitmq_global_messages_dead_lettered_"+reason+"_total", "Messages dead-lettered for this reason.", float64(dead[reason]), "protocol", protocol)
	}
	s.gauge("triagemq_feature_level", "Feature level of the replicated state.", float64(state.FeatureLevel()))
}

// deadLetters is told by every node, and rabbitmq_global_messages_dead_lettered_… by the leader alone: a sum over nodes, as dashboards make it, has some twice where leadership comes back to a node.
func deadLetters(s *scrape, state *fsm.State) {
	dead := state.DeadLettered()
	for _, reason := range deathReasons {
		s.counter("triagemq_dead_letters_total", "Messages of the whole cluster that were dead-lettered since this node started. All nodes count the same: take the maximum.", float64(dead[reason]), "reason", reason)
	}
}

// dropped reports the messages that left the broker without being acknowledged or delivered.
func dropped(s *scrape, state *fsm.State) {
	counts := state.Dropped()
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		s.counter("triagemq_messages_dropped_total", "Messages that the cluster dropped since this node started, by reason. All nodes count the same messages, so take the maximum.", float64(counts[reason]), "reason", reason)
	}
}

// backlog tells how late the work is.
func (e *Exporter) backlog(s *scrape) {
	oldest, idle := 0.0, 0
	e.eachQueue("", func(nowMillis int64, q *fsm.QueueDetail) {
		if fsm.IsOwnQueue(q.Name) { // dead letters wait for people
			return
		}
		oldest = max(oldest, ageSeconds(nowMillis, q.OldestMillis))
		if q.Ready > 0 && q.Consumers == 0 {
			idle++
		}
	})
	s.gauge("triagemq_oldest_message_age_seconds", "How long the message that has waited longest in any queue has waited, but for triagemq.dead and triagemq.deleted; 0 where none waits.", oldest)
	s.gauge("triagemq_queues_without_consumer", "Queues with ready messages and no consumer.", float64(idle))
}

// queueChunk is how many queues are read in one hold of the state.
const queueChunk = 500

// eachQueue reads the queues of a virtual host, "" for all.
func (e *Exporter) eachQueue(vhost string, f func(nowMillis int64, q *fsm.QueueDetail)) {
	now := time.Now().UnixMilli() // the virtual clock follows it, and stands still while nothing happens
	for names := range slices.Chunk(e.node.QueueNames(vhost), queueChunk) {
		details := e.node.QueueDetails(names)
		for i := range details {
			f(now, &details[i])
		}
	}
}

// queueMetric is a series of each queue.
type queueMetric struct {
	name, help string // the name without RabbitMQ's prefix; with ours it stands as it is
	kind       prometheus.ValueType
	value      func(nowMillis int64, q *fsm.QueueDetail) (value float64, known bool)
}

// families are those of RabbitMQ, as far as there is something to tell.
var families = map[string][]queueMetric{
	"queue_coarse_metrics": {
		gaugeOf("queue_messages_ready", "Messages that wait for a consumer.", func(q *fsm.QueueDetail) int { return q.Ready }),
		gaugeOf("queue_messages_unacked", "Messages that consumers have and did not acknowledge yet.", func(q *fsm.QueueDetail) int { return q.Held }),
		gaugeOf("queue_messages", "Messages, ready or unacknowledged.", func(q *fsm.QueueDetail) int { return q.Ready + q.Held }),
	},
	"queue_consumer_count": {consumers},
	"queue_metrics": {
		consumers,
		gaugeOf("queue_consumer_capacity", "1 while a consumer could take a message.", func(q *fsm.QueueDetail) int { return int(one(q.Takes)) }),
		gaugeOf("queue_messages_bytes", "Bytes of the bodies of all messages.", func(q *fsm.QueueDetail) int { return int(q.Bytes) }),
		gaugeOf("queue_messages_unacked_bytes", "The same of those that are not acknowledged.", func(q *fsm.QueueDetail) int { return int(q.HeldBytes) }),
		{"queue_head_message_timestamp", "Timestamp that the publisher gave the next message; missing where there is none.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.HeadTimestamp), q.HeadTimestamp != 0
			}},
		{"triagemq_queue_oldest_message_age_seconds", "How long the message that has waited longest has waited; 0 where none waits.", prometheus.GaugeValue,
			func(now int64, q *fsm.QueueDetail) (float64, bool) { return ageSeconds(now, q.OldestMillis), true }},
		{"triagemq_queue_waited_p50_seconds", "Within how many seconds half of the messages were handed out that were last, rounded up; missing where there were none yet.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.WaitHalfSeconds), q.WaitHalfSeconds != 0
			}},
		{"triagemq_queue_waited_p99_seconds", "The same for 99 in 100 messages.", prometheus.GaugeValue,
			func(_ int64, q *fsm.QueueDetail) (float64, bool) {
				return float64(q.WaitMostSeconds), q.WaitMostSeconds != 0
			}},
		gaugeOf("triagemq_queue_messages_delayed", "Messages that wait for their next attempt.", func(q *fsm.QueueDetail) int { return q.Delayed }),
	},
	"queue_delivery_metrics": {
		counterOf("queue_messages_published_total", "Messages that came in.", fsm.PublishCount),
		counterOf("queue_messages_delivered_ack_total", "Deliveries to consumers that acknowledge.", fsm.DeliverCount),
		counterOf("queue_messages_delivered_total", "Deliveries to consumers that do not.", fsm.DeliverNoAckCount),
		counterOf("queue_get_ack_total", "Messages got that are to be acknowledged.", fsm.GetCount),
		counterOf("queue_get_total", "Messages got that are not.", fsm.GetNoAckCount),
		counterOf("queue_messages_redelivered_total", "Messages handed out that had been delivered before.", fsm.RedeliverCount),
		counterOf("queue_messages_acked_total", "Messages acknowledged.", fsm.AckCount),
	},
}

var consumers = gaugeOf("queue_consumers", "Consumers.", func(q *fsm.QueueDetail) int { return q.Consumers })

func gaugeOf(name, help string, value func(q *fsm.QueueDetail) int) queueMetric {
	return queueMetric{name, help, prometheus.GaugeValue, func(_ int64, q *fsm.QueueDetail) (float64, bool) { return float64(value(q)), true }}
}

func counterOf(name, help string, c fsm.Counter) queueMetric {
	return queueMetric{name, help, prometheus.CounterValue, func(_ int64, q *fsm.QueueDetail) (float64, bool) { return float64(q.Meter.Counts[c]), true }}
}

func familyNames() []string { return slices.Sorted(maps.Keys(families)) }
