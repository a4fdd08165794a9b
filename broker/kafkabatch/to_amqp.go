package kafkabatch

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// These AMQP headers hold the parts of a record that AMQP has no place for.
const (
	// HeaderKey is the record's key. It is absent if the key is null.
	HeaderKey = stream.HeaderKafkaKey
	// HeaderKeyHashed is true if the key is too long, so that HeaderKey has its SHA-256 instead.
	HeaderKeyHashed = "x-kafka-key-hashed"
	// HeaderTombstone is true if the record's value is null.
	HeaderTombstone = "x-kafka-tombstone"
	// HeaderTimestamp is the record's timestamp in milliseconds.
	HeaderTimestamp = "x-kafka-timestamp"
	// HeaderEscaped is an array with the name and the value of each header that cannot be an AMQP
	// header of its own, because its name is reserved, too long or not UTF-8.
	HeaderEscaped = "x-kafka-headers"
	// HeaderOmitted is the number of headers that exceed the limits of a message's properties.
	HeaderOmitted = "x-kafka-omitted-headers"
)

// AMQP sends all properties in one frame, which has 128 KiB by default. These limits leave room for
// the headers that the broker adds to a job later.
const (
	keyBytesMax     = 16 << 10
	headersBytesMax = 64 << 10
	headersMax      = 256
	// headerOverheadBytes covers the lengths and types around a header, also in an array.
	headerOverheadBytes = 16

	shortStringBytesMax = 255
	persistent          = 2
)

// textProperty is an AMQP property that Kafka clients see as a header.
type textProperty struct {
	header string
	flag   uint16
	value  *string
}

// textProperties names the content type as CloudEvents does, and the rest as our SQS port does.
func textProperties(p *content.Properties) [7]textProperty {
	return [...]textProperty{
		{"content-type", content.HasContentType, &p.ContentType},
		{"amqp.content_encoding", content.HasContentEncoding, &p.ContentEncoding},
		{"amqp.message_id", content.HasMessageID, &p.MessageID},
		{"amqp.correlation_id", content.HasCorrelationID, &p.CorrelationID},
		{"amqp.reply_to", content.HasReplyTo, &p.ReplyTo},
		{"amqp.type", content.HasType, &p.Type},
		{"amqp.app_id", content.HasAppID, &p.AppID},
	}
}

const headerPriority = "amqp.priority"

// AppendProperties appends the encoded AMQP properties of the record to dst. They are valid for any
// record. The message's body is the record's value.
func (r *Record) AppendProperties(dst []byte) []byte {
	m := amqpMessage{Properties: content.Properties{
		Has:          content.HasHeaders | content.HasDeliveryMode,
		DeliveryMode: persistent,
		Headers:      make(content.Table, 0, min(r.headerCount, headersMax)+2),
	}}
	kept, sizeBytes := 0, 0
	for h := range r.Headers() {
		headerBytes := headerOverheadBytes + len(h.Name) + len(h.Value)
		if kept < headersMax && sizeBytes+headerBytes <= headersBytesMax {
			m.addKafkaHeader(h)
			kept++
			sizeBytes += headerBytes
		}
	}
	if m.escaped != nil {
		m.add(HeaderEscaped, m.escaped)
	}
	if kept < r.headerCount {
		m.add(HeaderOmitted, int64(r.headerCount-kept))
	}
	m.addKey(r.Key)
	if r.Value == nil {
		m.add(HeaderTombstone, true)
	}
	if r.TimestampMillis >= 0 {
		m.add(HeaderTimestamp, r.TimestampMillis)
	}
	// Python's clients cannot decode a message whose timestamp is after the year 9999.
	const year10000Millis = 253402300800000
	if r.TimestampMillis >= 0 && r.TimestampMillis < year10000Millis {
		m.Has |= content.HasTimestamp
		m.Timestamp = content.Timestamp(r.TimestampMillis / 1000)
	}
	return m.Append(dst)
}

// amqpMessage collects the properties of a record.
type amqpMessage struct {
	content.Properties
	escaped content.Array
}

func (m *amqpMessage) add(name string, value any) {
	m.Headers = append(m.Headers, content.Field{Name: name, Value: value})
}

func (m *amqpMessage) addKey(key []byte) {
	switch {
	case len(key) > keyBytesMax:
		m.add(HeaderKey, fmt.Sprintf("%x", sha256.Sum256(key)))
		m.add(HeaderKeyHashed, true)
	case key != nil:
		m.add(HeaderKey, amqpValue(key))
	}
}

func (m *amqpMessage) addKafkaHeader(h Header) {
	name, value := string(h.Name), amqpValue(h.Value)
	if m.setProperty(name, value) {
		return
	}
	if len(name) > shortStringBytesMax || !utf8.ValidString(name) || content.PathKafka.Excludes(name) {
		m.escaped = append(m.escaped, amqpValue(h.Name), value)
		return
	}
	i := slices.IndexFunc(m.Headers, func(f content.Field) bool { return f.Name == name })
	if i < 0 {
		m.add(name, value)
		return
	}
	values, repeated := m.Headers[i].Value.(content.Array)
	if !repeated {
		values = content.Array{m.Headers[i].Value}
	}
	m.Headers[i].Value = append(values, value)
}

// setProperty sets the property that a header stands for. It returns false if there is none, if it
// is already set, or if it cannot hold the value.
func (m *amqpMessage) setProperty(name string, value any) bool {
	text, isText := value.(string)
	if !isText || len(text) > shortStringBytesMax {
		return false
	}
	if name == headerPriority && m.Has&content.HasPriority == 0 {
		priority, err := strconv.ParseUint(text, 10, 8)
		if err == nil {
			m.Has |= content.HasPriority
			m.Priority = uint8(priority)
		}
		return err == nil
	}
	for _, p := range textProperties(&m.Properties) {
		if p.header == name && m.Has&p.flag == 0 {
			m.Has |= p.flag
			*p.value = text
			return true
		}
	}
	return false
}

// amqpValue returns a string if b is UTF-8, which clients expect of a string, and else bytes.
func amqpValue(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return b
}
