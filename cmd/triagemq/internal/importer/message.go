package importer

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/content"
)

// headerImported holds the fields that a message loses when it is published straight to its queue.
// On a dead letter it also shows the broker that the x-death header comes from another broker.
const headerImported = "x-imported"

// copyOptions describes the user who publishes a copy and the queue that receives it.
type copyOptions struct {
	user         string
	impersonates bool // the user may set any user_id
	deduplicates bool // the queue drops messages whose x-deduplication-header it has seen
}

// copyOf returns a copy of d to publish to one queue through the default exchange.
func copyOf(queue string, d *amqp.Delivery, opts copyOptions) amqp.Publishing {
	p := publishingOf(d)
	lost := amqp.Table{}
	for name, value := range p.Headers {
		if content.PathImport.Excludes(name) || opts.deduplicates && content.ClassDeduplication.Has(name) {
			lost[importedFieldOf(name)] = value
			delete(p.Headers, name)
		}
	}
	if p.UserId != opts.user && !opts.impersonates {
		p.UserId = ""
	}
	if len(lost) > 0 || d.Exchange != "" || d.RoutingKey != queue || d.UserId != "" || isDeadLetter(d) {
		lost["exchange"], lost["routing_key"], lost["user_id"] = d.Exchange, d.RoutingKey, d.UserId
		earlier, _ := p.Headers[headerImported].(amqp.Table)
		maps.Copy(lost, earlier) // an earlier import recorded the original values
		if p.Headers == nil {
			p.Headers = amqp.Table{}
		}
		p.Headers[headerImported] = lost
	}
	return p
}

// importedFieldOf returns the field of x-imported that keeps the value of a header. For example,
// the field for x-after-batch is after_batch.
func importedFieldOf(header string) string {
	name := strings.TrimPrefix(strings.ToLower(header), "x-")
	return strings.ReplaceAll(name, "-", "_")
}

func isDeadLetter(d *amqp.Delivery) bool {
	return d.Headers["x-death"] != nil || d.Headers["x-first-death-queue"] != nil
}

// publishingOf returns a message without the headers that belong to one publish or delivery.
func publishingOf(d *amqp.Delivery) amqp.Publishing {
	headers := maps.Clone(d.Headers)
	content.RemoveCopiedAttempt(headers)
	maps.DeleteFunc(headers, func(name string, _ any) bool {
		return (content.ClassSequence | content.ClassDelivery).Has(name)
	})
	return amqp.Publishing{
		Headers: headers, ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode,
		Priority: d.Priority, CorrelationId: d.CorrelationId, ReplyTo: d.ReplyTo, Expiration: d.Expiration,
		MessageId: d.MessageId, Timestamp: d.Timestamp, Type: d.Type, UserId: d.UserId, AppId: d.AppId, Body: d.Body,
	}
}

// fingerprint is a hash of a message's route, properties and body. It is the same for every
// delivery of the message, and on every machine.
type fingerprint string

// sourceMessage is a message that the import has received from the source and not yet acknowledged.
type sourceMessage struct {
	*amqp.Delivery
	fingerprint fingerprint
	sizeBytes   int // the body plus an estimate for the properties
}

func newSourceMessage(d *amqp.Delivery) sourceMessage {
	p, h := publishingOf(d), sha256.New()
	delete(p.Headers, content.HeaderAttempt) // It can differ between deliveries.
	size := writeField(h, []any{
		d.Exchange, d.RoutingKey, p.Headers, p.ContentType, p.ContentEncoding, p.DeliveryMode, p.Priority,
		p.CorrelationId, p.ReplyTo, p.Expiration, p.MessageId, p.Timestamp, p.Type, p.UserId, p.AppId,
	})
	h.Write(d.Body)
	return sourceMessage{d, fingerprint(base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:15])), size + len(d.Body)}
}

// writeField writes an unambiguous form of a value to a hash, and returns its length.
func writeField(h io.Writer, value any) (n int) {
	switch v := value.(type) {
	case amqp.Table:
		n, _ = fmt.Fprintf(h, "table %d,", len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			n += writeField(h, name) + writeField(h, v[name])
		}
	case []any:
		n, _ = fmt.Fprintf(h, "array %d,", len(v))
		for _, element := range v {
			n += writeField(h, element)
		}
	case string:
		n, _ = fmt.Fprintf(h, "%d %s,", len(v), v)
	case time.Time:
		n, _ = fmt.Fprintf(h, "time %d,", v.Unix()) // without the machine's time zone
	default:
		n, _ = fmt.Fprintf(h, "%T %v,", v, v)
	}
	return n
}

// String describes the message so that an operator can find it.
func (m sourceMessage) String() string {
	if m.MessageId == "" {
		return fmt.Sprintf("a message of %d bytes with routing key %q", len(m.Body), m.RoutingKey)
	}
	return fmt.Sprintf("message %q of %d bytes", m.MessageId, len(m.Body))
}
