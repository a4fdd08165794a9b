package amqp

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// sendDelivery encodes a message that the state machine has delivered, as basic.deliver or
// basic.get-ok. The caller must hold connection.mu.
func (ch *channel) sendDelivery(e *fsm.Effect) {
	c := ch.conn
	b := c.output()
	fenced, identified := false, false
	if e.Get {
		b = ch.orderedOutput()
		ch.awaitedReplyArrived()
		pending, ok := ch.pendingReplies.first()
		if ok && pending.command == command.KindGet {
			ch.pendingReplies.pop()
		}
		m := wire.BasicGetOk{DeliveryTag: ch.clientTag(e, pending.noAck), Redelivered: e.Redelivered, Exchange: e.Exchange, RoutingKey: e.RoutingKey, MessageCount: e.Count}
		b.b = m.AppendFrame(b.b, ch.id())
	} else {
		consumer := ch.findConsumer(e.Consumer)
		tag := ch.clientTag(e, consumer != nil && consumer.noAck)
		m := wire.BasicDeliver{ConsumerTag: e.Consumer, DeliveryTag: tag, Redelivered: e.Redelivered, Exchange: e.Exchange, RoutingKey: e.RoutingKey}
		b.b = m.AppendFrame(b.b, ch.id())
		if consumer != nil {
			c.countDelivery(consumer, len(e.Body))
			fenced, identified = consumer.wantsFencingToken, consumer.wantsBrokerID
		}
	}
	properties := e.Properties
	counted := e.Acquired > 0 && (e.Quorum || c.client.hasExtensions)
	numbered := needsAttemptHeaders(e.Attempt) || mayHaveCopiedAttempt(e)
	if counted || numbered || fenced || identified || e.Checkpoint.Value != "" {
		properties = withDeliveryHeaders(properties, e, counted, numbered, fenced, identified)
	}
	b.b = wire.AppendContent(b.b, ch.id(), c.tuned.FrameMax, properties, e.Body)
}

// withDeliveryHeaders returns the message's properties with per-delivery headers added: the fencing
// token if fenced is true, the broker's ID if identified is true, the counts of earlier
// deliveries if counted is true, the attempt if numbered is true, and the job's checkpoint.
//
// The counts are 64-bit integers, as RabbitMQ sends them from quorum queues. RabbitMQ's other
// queues send no counts, and some clients fail on headers that they do not expect. For those
// queues, only clients that announce a TriageMQ capability get the counts.
func withDeliveryHeaders(properties []byte, e *fsm.Effect, counted, numbered, fenced, identified bool) []byte {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return properties // unreachable: they were validated on publish
	}
	p.Has |= content.HasHeaders
	if fenced {
		p.Headers = p.Headers.With(fencingToken, int64(e.Delivery))
	}
	if identified {
		p.Headers = p.Headers.With(brokerID, e.EntryID.Text())
	}
	if counted && e.Deliveries > 0 {
		p.Headers = p.Headers.With("x-delivery-count", int64(e.Deliveries))
	}
	if counted {
		p.Headers = p.Headers.With("x-acquired-count", int64(e.Acquired))
	}
	if numbered {
		p.Headers = withAttemptHeaders(p.Headers, e.Attempt)
	}
	if e.Checkpoint.Value != "" {
		p.Headers = withCheckpoint(p.Headers, e.Checkpoint)
	}
	return p.Append(nil)
}
