package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// protocol is a label that RabbitMQ's global counters have.
const protocol = "amqp091"

// clientCounters are what clients did, by the names that dashboards read.
var clientCounters = []struct {
	name, help string
	of         []fsm.Counter // summed
}{
	{"rabbitmq_global_messages_received_total", "Messages published.", []fsm.Counter{fsm.PublishCount}},
	{"rabbitmq_global_messages_confirmed_total", "Messages confirmed to their publishers.", []fsm.Counter{fsm.ConfirmCount}},
	{"rabbitmq_global_messages_unroutable_dropped_total", "Messages that no queue took, and that were not mandatory.", []fsm.Counter{fsm.DropUnroutableCount}},
	{"rabbitmq_global_messages_unroutable_returned_total", "Mandatory messages that no queue took.", []fsm.Counter{fsm.ReturnUnroutableCount}},
	{"rabbitmq_global_messages_delivered_total", "Messages handed out.", []fsm.Counter{fsm.DeliverCount, fsm.DeliverNoAckCount, fsm.GetCount, fsm.GetNoAckCount}},
	{"rabbitmq_global_messages_delivered_consume_manual_ack_total", "Messages delivered to consumers that acknowledge.", []fsm.Counter{fsm.DeliverCount}},
	{"rabbitmq_global_messages_delivered_consume_auto_ack_total", "Messages delivered to consumers that do not acknowledge.", []fsm.Counter{fsm.DeliverNoAckCount}},
	{"rabbitmq_global_messages_delivered_get_manual_ack_total", "Messages got that are to be acknowledged.", []fsm.Counter{fsm.GetCount}},
	{"rabbitmq_global_messages_delivered_get_auto_ack_total", "Messages got that are not.", []fsm.Counter{fsm.GetNoAckCount}},
	{"rabbitmq_global_messages_redelivered_total", "Messages handed out that had been delivered before.", []fsm.Counter{fsm.RedeliverCount}},
	{"rabbitmq_global_messages_acknowledged_total", "Messages acknowledged.", []fsm.Counter{fsm.AckCount}},
}

// clients are this node's.
func clients(s *scrape, own *broker.NodeDetails, state *fsm.State) {
	counts, sizes := state.ClientCounters(own.Node)
	routed := counts[fsm.PublishCount] - counts[fsm.DropUnroutableCount] - counts[fsm.ReturnUnroutableCount]
	counts[fsm.DropUnroutableCount] += state.UnroutableDelayed(own.Node)
	for _, c := range clientCounters {
		sum := uint64(0)
		for _, counter := range c.of {
			sum += counts[counter]
		}
		s.counter(c.name, c.help, float64(sum), "protocol", protocol)
	}
	s.counter("rabbitmq_global_messages_routed_total", "Messages that a queue took.", float64(routed), "protocol", protocol)
	s.counter("rabbitmq_global_messages_get_empty_total", "Gets that found nothing.", float64(own.GetsEmpty), "protocol", protocol)
	s.counter("triagemq_direct_replies_dropped_total", "Direct replies that this node could not pass on to their requester.", float64(own.RepliesDropped))
	messageSizes(s, &sizes)
	churn(s, own, state)
}

func messageSizes(s *scrape, sizes *fsm.Sizes) {
	buckets, total := map[float64]uint64{}, uint64(0)
	for i, bound := range fsm.SizeBounds {
		total += sizes.Counts[i]
		buckets[float64(bound)] = total
	}
	total += sizes.Counts[len(fsm.SizeBounds)]
	s.to <- prometheus.MustNewConstHistogram(prometheus.NewDesc("rabbitmq_message_size_bytes", "Sizes of the bodies of published messages.", []string{"protocol"}, nil),
		total, float64(sizes.SumBytes), buckets, protocol)
}

// churn is what this node's clients have, and what they began and ended.
func churn(s *scrape, own *broker.NodeDetails, state *fsm.State) {
	have := state.ClientTotals(own.Node)
	s.gauge("rabbitmq_connections", "Open connections.", float64(have.Sessions))
	s.gauge("rabbitmq_channels", "Open channels.", float64(have.Channels))
	s.gauge("rabbitmq_global_consumers", "Consumers.", float64(have.Consumers), "protocol", protocol)
	s.gauge("rabbitmq_global_publishers", "Channels that have published.", float64(have.Publishers), "protocol", protocol)
	for _, o := range state.Churn() {
		if o.Node != own.Node {
			continue
		}
		s.counter("rabbitmq_connections_opened_total", "Connections opened.", float64(o.ConnectionsCreated))
		s.counter("rabbitmq_connections_closed_total", "Connections closed.", float64(o.ConnectionsClosed))
		s.counter("rabbitmq_channels_opened_total", "Channels opened.", float64(o.ChannelsCreated))
		s.counter("rabbitmq_channels_closed_total", "Channels closed.", float64(o.ChannelsClosed))
		s.counter("rabbitmq_queues_declared_total", "Queues declared that were there.", float64(o.QueuesDeclared))
		s.counter("rabbitmq_queues_created_total", "Queues made.", float64(o.QueuesCreated))
		s.counter("rabbitmq_queues_deleted_total", "Queues deleted by clients.", float64(o.QueuesDeleted))
	}
}
