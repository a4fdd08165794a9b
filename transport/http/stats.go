package http

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// counterNames are the names of the counters in message_stats, indexed by fsm.Counter.
var counterNames = [fsm.CounterCount]string{
	fsm.PublishCount: "publish", fsm.ConfirmCount: "confirm", fsm.ReturnUnroutableCount: "return_unroutable", fsm.DropUnroutableCount: "drop_unroutable",
	fsm.DeliverCount: "deliver", fsm.DeliverNoAckCount: "deliver_no_ack", fsm.GetCount: "get", fsm.GetNoAckCount: "get_no_ack",
	fsm.GetEmptyCount: "get_empty", fsm.AckCount: "ack", fsm.RedeliverCount: "redeliver",
	fsm.PublishInCount: "publish_in", fsm.PublishOutCount: "publish_out",
}

// These are the counters that each kind of object reports. Empty gets are added separately by
// emptyGets, because most of them bypass the log.
var (
	queueCounters = []fsm.Counter{
		fsm.AckCount, fsm.DeliverCount, fsm.DeliverNoAckCount, fsm.GetCount, fsm.GetNoAckCount, fsm.PublishCount, fsm.RedeliverCount,
	}
	exchangeCounters = []fsm.Counter{fsm.PublishInCount, fsm.PublishOutCount}
	vhostCounters    = append([]fsm.Counter{fsm.ConfirmCount, fsm.DropUnroutableCount, fsm.ReturnUnroutableCount}, queueCounters...)
	deliverGet       = []fsm.Counter{fsm.DeliverCount, fsm.DeliverNoAckCount, fsm.GetCount, fsm.GetNoAckCount}
)

// messageStats returns the given counters with their rates. Except for exchanges, it adds
// deliver_get, which is the sum of all deliveries and gets.
func messageStats(counters []fsm.Counter, counts *fsm.Counters, rates *broker.Rates) object {
	stats := make(object, 0, 2*len(counters)+4)
	for _, c := range counters {
		stats = appendRate(stats, counterNames[c], counterDetails[c], counts[c], rates.Counts[c])
	}
	if len(counters) < len(queueCounters) {
		return stats
	}
	var sum uint64
	var rate float64
	for _, c := range deliverGet {
		sum += counts[c]
		rate += rates.Counts[c]
	}
	return appendRate(stats, "deliver_get", "deliver_get_details", sum, rate)
}

// counterDetails are the names of the fields that hold the counters' rates.
var counterDetails = func() (names [fsm.CounterCount]string) {
	for i, name := range counterNames {
		names[i] = name + "_details"
	}
	return names
}()

// noRate is the shared value for a rate of zero, which is by far the most common. It must not be
// modified.
var noRate = object{{"rate", 0.0}}

// appendRate appends a value under name, and its rate per second under details.
func appendRate(o object, name, details string, n any, perSecond float64) object {
	rate := noRate
	if perSecond != 0 {
		rate = object{{"rate", perSecond}}
	}
	return append(o, field{name, n}, field{details, rate})
}

// withRate is a convenient form of appendRate that allocates the name of the details field.
func withRate(name string, n any, perSecond float64) object {
	return appendRate(nil, name, name+"_details", n, perSecond)
}

// messageCounts returns the total, ready and unacked message counts with their rates. rates.Held is
// the rate of change of the unacked count.
func messageCounts(ready, unacked int, rates *broker.Rates) object {
	return appendMessageCounts(nil, ready, unacked, rates)
}

// messageCountsOf is like messageCounts for a response that is not built column by column.
func messageCountsOf(ready, unacked int, rates *broker.Rates) schema.MessageCounts {
	return schema.MessageCounts{
		Messages: ready + unacked, MessagesDetails: schema.Rate{Rate: rates.Ready + rates.Held},
		MessagesReady: ready, MessagesReadyDetails: schema.Rate{Rate: rates.Ready},
		MessagesUnacknowledged: unacked, MessagesUnacknowledgedDetails: schema.Rate{Rate: rates.Held},
	}
}

func appendMessageCounts(o object, ready, unacked int, rates *broker.Rates) object {
	o = appendRate(o, "messages", "messages_details", ready+unacked, rates.Ready+rates.Held)
	o = appendRate(o, "messages_ready", "messages_ready_details", ready, rates.Ready)
	return appendRate(o, "messages_unacknowledged", "messages_unacknowledged_details", unacked, rates.Held)
}

// lengthsAgeParam is RabbitMQ's parameter for requesting samples of queue lengths. Its value is
// ignored.
var lengthsAgeParam = textParam("lengths_age", 32)

// lengthSamples adds the samples that lengths_age requests to the result of messageCounts. The only
// sample is the current value. Users who want graphs should collect the metrics.
func (r *request) lengthSamples(counts object) object {
	if !lengthsAgeParam.isSet(r) {
		return counts
	}
	now := time.Now().UnixMilli()
	for i := 1; i < len(counts); i += 2 {
		length, details := counts[i-1].value, counts[i].value.(object)
		counts[i].value = object{
			details[0], {"avg", length}, {"avg_rate", details[0].value}, {"samples", []object{{{"sample", length}, {"timestamp", now}}}},
		}
	}
	return counts
}

// idleAfter is how long an object must be inactive to count as idle.
const idleAfter = time.Second

// idleSince returns the idle_since field, or nothing if the object is active or its last activity
// is unknown.
func idleSince(lastMillis int64) object {
	last := time.UnixMilli(lastMillis)
	if lastMillis == 0 || time.Since(last) < idleAfter {
		return nil
	}
	return object{{"idle_since", last.UTC().Format("2006-01-02T15:04:05.000-07:00")}}
}
