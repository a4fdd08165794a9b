package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// protocol is the value of the "protocol" label on RabbitMQ's global counters.
const protocol = "amqp091"

// clientCounters lists the counters of client activity, under the names that RabbitMQ's dashboards
// use.
var clientCounters = []struct {
	name string
	// channelName is the name under which RabbitMQ also reports the sum over all channels, or "".
	// Its public alert rules and older dashboards use these names.
	channelName string
	help        string
	of          []fsm.Counter // the metric is their sum
}{
	{"rabbitmq_global_messages_received_total", "rabbitmq_channel_messages_published_total", "Messages published.", []fsm.Counter{fsm.PublishCount}},
	{"rabbitmq_global_messages_confirmed_total", "rabbitmq_channel_messages_confirmed_total", "Messages confirmed to their publishers.", []fsm.Counter{fsm.ConfirmCount}},
	{"rabbitmq_global_messages_unroutable_dropped_total", "rabbitmq_channel_messages_unroutable_dropped_total", "Unroutable messages that were dropped because they were not mandatory.", []fsm.Counter{fsm.DropUnroutableCount}},
	{"rabbitmq_global_messages_unroutable_returned_total", "rabbitmq_channel_messages_unroutable_returned_total", "Unroutable mandatory messages that were returned to their publishers.", []fsm.Counter{fsm.ReturnUnroutableCount}},
	{"rabbitmq_global_messages_delivered_total", "", "Messages delivered to consumers or fetched with basic.get.", []fsm.Counter{fsm.DeliverCount, fsm.DeliverNoAckCount, fsm.GetCount, fsm.GetNoAckCount}},
	{"rabbitmq_global_messages_delivered_consume_manual_ack_total", "rabbitmq_channel_messages_delivered_ack_total", "Messages delivered to consumers with manual acknowledgement.", []fsm.Counter{fsm.DeliverCount}},
	{"rabbitmq_global_messages_delivered_consume_auto_ack_total", "rabbitmq_channel_messages_delivered_total", "Messages delivered to consumers with automatic acknowledgement.", []fsm.Counter{fsm.DeliverNoAckCount}},
	{"rabbitmq_global_messages_delivered_get_manual_ack_total", "rabbitmq_channel_get_ack_total", "Messages fetched with basic.get and manual acknowledgement.", []fsm.Counter{fsm.GetCount}},
	{"rabbitmq_global_messages_delivered_get_auto_ack_total", "rabbitmq_channel_get_total", "Messages fetched with basic.get and automatic acknowledgement.", []fsm.Counter{fsm.GetNoAckCount}},
	{"rabbitmq_global_messages_redelivered_total", "rabbitmq_channel_messages_redelivered_total", "Messages redelivered.", []fsm.Counter{fsm.RedeliverCount}},
	{"rabbitmq_global_messages_acknowledged_total", "rabbitmq_channel_messages_acked_total", "Messages acknowledged.", []fsm.Counter{fsm.AckCount}},
}

// collectClients reports the activity of this node's clients.
func (e *Exporter) collectClients(s *scrape, own *broker.NodeDetails, state *fsm.State) {
	counts, sizes := state.ClientCounters(own.Node)
	routed := counts[fsm.PublishCount] - counts[fsm.DropUnroutableCount] - counts[fsm.ReturnUnroutableCount]
	counts[fsm.DropUnroutableCount] += state.UnroutableDelayed(own.Node)
	delivered, acked := e.node.StreamReads()
	counts[fsm.DeliverCount] += delivered
	counts[fsm.AckCount] += acked
	for _, c := range clientCounters {
		sum := uint64(0)
		for _, counter := range c.of {
			sum += counts[counter]
		}
		s.counter(c.name, c.help, float64(sum), "protocol", protocol)
		if c.channelName != "" {
			s.counter(c.channelName, c.help, float64(sum))
		}
	}
	s.counter("rabbitmq_global_messages_received_confirm_total", "Messages published in confirm mode, whether they were confirmed or nacked.", float64(counts[fsm.ConfirmCount]+own.PublishesNacked), "protocol", protocol)
	s.counter("rabbitmq_global_messages_routed_total", "Messages routed to at least one queue.", float64(routed), "protocol", protocol)
	s.counter("rabbitmq_global_messages_get_empty_total", "Calls of basic.get that found no message.", float64(own.GetsEmpty), "protocol", protocol)
	s.counter("rabbitmq_channel_get_empty_total", "Calls of basic.get that found no message.", float64(own.GetsEmpty))
	s.counter("triagemq_direct_replies_dropped_total", "Direct reply-to messages that this node could not deliver to the requester.", float64(own.RepliesDropped))
	s.counter("triagemq_publishes_throttled_total",
		"Messages of this node's clients that waited for the quota max-publish-rate or were refused by it.",
		float64(own.PublishesThrottled))
	collectMessageSizes(s, &sizes)
	collectChurn(s, own, state)
}

func collectMessageSizes(s *scrape, sizes *fsm.Sizes) {
	buckets, total := map[float64]uint64{}, uint64(0)
	for i, bound := range fsm.SizeBounds {
		total += sizes.Counts[i]
		buckets[float64(bound)] = total
	}
	total += sizes.Counts[len(fsm.SizeBounds)]
	s.out <- prometheus.MustNewConstHistogram(prometheus.NewDesc("rabbitmq_message_size_bytes", "Body sizes of published messages.", []string{"protocol"}, nil),
		total, float64(sizes.SumBytes), buckets, protocol)
}

// collectChurn reports how many connections and channels this node's clients have open, and how
// many connections, channels and queues they have created and closed.
func collectChurn(s *scrape, own *broker.NodeDetails, state *fsm.State) {
	totals := state.ClientTotals(own.Node)
	s.gauge("rabbitmq_connections", "Open connections.", float64(totals.Sessions))
	s.gauge("rabbitmq_channels", "Open channels.", float64(totals.Channels))
	s.gauge("rabbitmq_global_consumers", "Consumers connected to this node.", float64(totals.Consumers), "protocol", protocol)
	s.gauge("rabbitmq_global_publishers", "Open channels that have published a message.", float64(totals.Publishers), "protocol", protocol)
	for _, o := range state.Churn() {
		if o.Node != own.Node {
			continue
		}
		s.counter("rabbitmq_connections_opened_total", "Connections opened.", float64(o.ConnectionsCreated))
		s.counter("rabbitmq_connections_closed_total", "Connections closed.", float64(o.ConnectionsClosed))
		s.counter("rabbitmq_channels_opened_total", "Channels opened.", float64(o.ChannelsCreated))
		s.counter("rabbitmq_channels_closed_total", "Channels closed.", float64(o.ChannelsClosed))
		s.counter("rabbitmq_queues_declared_total", "Queue declarations that were not passive, whether or not the queue already existed.", float64(o.QueuesDeclared))
		s.counter("rabbitmq_queues_created_total", "Queues created.", float64(o.QueuesCreated))
		s.counter("rabbitmq_queues_deleted_total", "Queues deleted by clients.", float64(o.QueuesDeleted))
	}
}
