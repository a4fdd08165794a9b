package forkcopy

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// headerCopy marks a copy. Its value is the ID of the old cluster.
	headerCopy  = "x-standby-copy"
	headerDelay = "x-delay"
)

// publication is a copy and its route.
type publication struct {
	amqp.Publishing
	exchange, key string
	position      position
	mayRepeat     bool // the new cluster may already have it
	hurried       bool // it has lost the rest of its delay
}

// publicationOf returns the copy of a message that is published at the time now. repeatsID is set
// if an earlier message of the source has the same deduplication ID.
func (c *copier) publicationOf(src *source, m *message, repeatsID bool, now time.Time) publication {
	original := deliveryOf(m)
	p := publication{key: m.routingKey, position: m.position}
	p.Publishing = c.destination.CopyOf(p.key, original, repeatsID)
	p.Headers[headerCopy] = c.fork.Cluster
	if src.partitions > 1 { // Kafka's clients do not all hash keys in the same way.
		p.Headers[stream.HeaderPartition] = fmt.Sprint(src.object.Name, ":", src.partitionIndex)
	}
	delayMillis := max(m.dueMillis-now.UnixMilli(), 0)
	if name, ok := src.delayedExchange(); ok {
		p.exchange, p.Headers[headerDelay] = name, delayMillis
		for _, header := range []string{"CC", "BCC"} { // The message has not been routed yet.
			if keys, has := original.Headers[header]; has {
				p.Headers[header] = keys
			}
		}
		return p
	}
	if _, has := p.Headers[content.HeaderRunAt]; has && src.partition == nil && !src.plainHeaders {
		// The header may be out of date, because an operator may have ended the wait.
		delete(p.Headers, content.HeaderRunAt)
		if delayMillis > 0 { // The copy waits in its queue, as the original did.
			p.Headers[content.HeaderRunAt], delayMillis = m.dueMillis, 0
		}
	}
	if m.ordered && delayMillis > 0 {
		// While it waited in an exchange, it would not hold back the later messages of its key.
		p.hurried, delayMillis = true, 0
	}
	switch {
	case delayMillis > 0:
		p.exchange, p.Headers[headerDelay] = delayExchangeOf(src.object.Name), delayMillis
	case p.key != src.object.Name:
		p.exchange = passExchange
	}
	if m.expiresMillis != 0 {
		entersMillis := now.UnixMilli() + delayMillis
		p.Expiration = strconv.FormatInt(max(m.expiresMillis-entersMillis, 0), 10)
	}
	return p
}

// deliveryOf converts a message. The result has a table of headers, and its own copy of the body.
func deliveryOf(m *message) *amqp.Delivery {
	p := &m.properties
	d := &amqp.Delivery{
		Exchange: m.exchange, RoutingKey: m.routingKey, Headers: tableOf(p.Headers), Body: bytes.Clone(m.body),
		ContentType: p.ContentType, ContentEncoding: p.ContentEncoding, DeliveryMode: p.DeliveryMode,
		Priority: p.Priority, CorrelationId: p.CorrelationID, ReplyTo: p.ReplyTo, Expiration: p.Expiration,
		MessageId: p.MessageID, Type: p.Type, UserId: p.UserID, AppId: p.AppID,
	}
	if p.Has&content.HasTimestamp != 0 {
		d.Timestamp = time.Unix(int64(p.Timestamp), 0)
	}
	return d
}

func tableOf(t content.Table) amqp.Table {
	table := make(amqp.Table, len(t))
	for _, f := range t {
		table[f.Name] = valueOf(f.Value)
	}
	return table
}

// valueOf converts a header's value to the type that amqp091-go encodes in the same way.
func valueOf(value any) any {
	switch v := value.(type) {
	case content.Table:
		return tableOf(v)
	case content.Array:
		values := make([]any, len(v))
		for i := range v {
			values[i] = valueOf(v[i])
		}
		return values
	case content.Float32:
		return math.Float32frombits(uint32(v))
	case content.Float64:
		return math.Float64frombits(uint64(v))
	case content.Timestamp:
		return time.Unix(int64(v), 0)
	case content.Decimal:
		return amqp.Decimal{Scale: v.Scale, Value: int32(v.Value)}
	case uint64: // The library has no such type.
		return int64(v)
	case []byte:
		return bytes.Clone(v)
	}
	return value
}
