package kafkabatch

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// SetMessage makes the entry the Kafka form of an AMQP message that was appended at a time. The
// entry points into the message, and reuses its slice of headers.
func (e *Entry) SetMessage(m *stream.Message, timeMillis int64) {
	*e = Entry{TimestampMillis: timeMillis, Key: keyOf(m), Value: m.Body, Headers: e.Headers[:0]}
	if e.Value == nil {
		e.Value = []byte{}
	}
	p, _ := content.DecodeProperties(m.Properties) // A message may have no properties at all.
	for _, f := range p.Headers {
		e.addAMQPHeader(f)
	}
	for _, property := range textProperties(&p) {
		if p.Has&property.flag != 0 {
			e.add(property.header, *property.value)
		}
	}
	if p.Has&content.HasPriority != 0 {
		e.add(headerPriority, p.Priority)
	}
	if p.Has&content.HasTimestamp != 0 {
		e.add("amqp.timestamp", p.Timestamp)
	}
	// The default exchange routes by the stream's name, which the consumer knows.
	if len(m.Exchange) > 0 {
		e.add("amqp.exchange", m.Exchange)
		e.add("amqp.routing_key", m.RoutingKey)
	}
}

// keyOf returns the key by which the message's partition was chosen, or nil if it has none.
func keyOf(m *stream.Message) []byte {
	key := stream.PartitionKey(m.RoutingKey, m.Properties)
	if len(key) > 0 {
		return key
	}
	// An empty routing key means that there is no key, but an empty header is a key.
	found, _ := content.Scan(m.Properties)
	if _, ok := content.Find(found.Headers, HeaderKey); ok {
		return []byte{}
	}
	return nil
}

func (e *Entry) add(name string, value any) {
	e.Headers = append(e.Headers, Header{Name: []byte(name), Value: kafkaValue(value)})
}

func (e *Entry) addAMQPHeader(f content.Field) {
	values, isArray := f.Value.(content.Array)
	switch {
	case f.Name == HeaderKey && isText(f.Value):
	case f.Name == HeaderTombstone && f.Value == true && len(e.Value) == 0:
		e.Value = nil
	case f.Name == HeaderEscaped && isArray && len(values)%2 == 0:
		for i := 0; i < len(values); i += 2 {
			e.add(string(kafkaValue(values[i])), values[i+1])
		}
	case isArray && isRepeatedHeader(values):
		for _, value := range values {
			e.add(f.Name, value)
		}
	default:
		e.add(f.Name, f.Value)
	}
}

func isText(value any) bool {
	switch value.(type) {
	case string, []byte:
		return true
	}
	return false
}

// isRepeatedHeader reports whether an array could be the values of a repeated Kafka header.
func isRepeatedHeader(values content.Array) bool {
	for _, value := range values {
		if value != nil && !isText(value) {
			return false
		}
	}
	return len(values) > 0
}

// kafkaValue returns a header's value as plain text. Tables and arrays become JSON.
func kafkaValue(value any) []byte {
	switch v := value.(type) {
	case nil:
		return nil
	case string:
		return append([]byte{}, v...)
	case []byte:
		return append([]byte{}, v...)
	case content.Table, content.Array:
		text, _ := json.Marshal(jsonValue(v)) // jsonValue returns only what JSON can encode.
		return text
	}
	return []byte(scalarText(value))
}

// scalarText formats a boolean, a number or a timestamp.
func scalarText(value any) string {
	switch v := value.(type) {
	case content.Float32:
		return strconv.FormatFloat(float64(math.Float32frombits(uint32(v))), 'g', -1, 32)
	case content.Float64:
		return strconv.FormatFloat(math.Float64frombits(uint64(v)), 'g', -1, 64)
	case content.Decimal:
		digits := fmt.Sprintf("%0*d", int(v.Scale)+1, v.Value)
		if v.Scale == 0 {
			return digits
		}
		point := len(digits) - int(v.Scale)
		return digits[:point] + "." + digits[point:]
	}
	return fmt.Sprint(value)
}

func jsonValue(value any) any {
	switch v := value.(type) {
	case nil, string, []byte:
		return v
	case content.Table:
		object := make(map[string]any, len(v))
		for _, f := range v {
			if _, repeated := object[f.Name]; !repeated {
				object[f.Name] = jsonValue(f.Value)
			}
		}
		return object
	case content.Array:
		array := make([]any, len(v))
		for i, element := range v {
			array[i] = jsonValue(element)
		}
		return array
	}
	text := scalarText(value)
	if !json.Valid([]byte(text)) { // NaN or an infinity
		return text
	}
	return json.RawMessage(text)
}
