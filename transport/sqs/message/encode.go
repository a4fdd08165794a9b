package message

import (
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// These headers hold the parts of an SQS message that AMQP has no place for.
const (
	headerSent  = "timestamp_in_ms" // as in RabbitMQ's timestamp interceptor
	headerTrace = "x-amzn-trace-id"
	// headerTypes is a table with the data type of each attribute whose header does not imply it.
	headerTypes = "x-sqs-types"
	// headerEscaped is an array with the name, the data type and the value of each attribute that
	// cannot be a header of its own, because its name is reserved or too long.
	headerEscaped = "x-sqs-attributes"
)

// These attributes describe what SQS cannot represent of an AMQP message.
const (
	// BodyEncoding is "base64" if the body has been encoded because it is not text.
	BodyEncoding = "amqp.body_encoding"
	// OmittedHeaders lists the names of the headers and properties that could not be converted.
	OmittedHeaders = "amqp.omitted"
)

// property is an AMQP property that appears as a String attribute.
type property struct {
	attribute string
	flag      uint16
	value     *string
}

// textProperties returns the properties that SQS clients can both read and set.
func textProperties(p *content.Properties) [6]property {
	return [...]property{
		{"amqp.content_type", content.HasContentType, &p.ContentType},
		{"amqp.content_encoding", content.HasContentEncoding, &p.ContentEncoding},
		{"amqp.correlation_id", content.HasCorrelationID, &p.CorrelationID},
		{"amqp.reply_to", content.HasReplyTo, &p.ReplyTo},
		{"amqp.type", content.HasType, &p.Type},
		{"amqp.app_id", content.HasAppID, &p.AppID},
	}
}

// Content returns the encoded AMQP properties and the body of a valid message.
func (m *Message) Content() (properties, body []byte) {
	const persistent = 2
	p := content.Properties{
		Has:          content.HasHeaders | content.HasDeliveryMode | content.HasMessageID | content.HasTimestamp,
		DeliveryMode: persistent, MessageID: m.ID, Timestamp: content.Timestamp(m.SentMillis / 1000),
	}
	body, decoded := m.binaryBody()
	if !decoded {
		body = []byte(m.Body)
	}
	var types content.Table
	var escaped content.Array
	for _, name := range slices.Sorted(maps.Keys(m.Attributes)) {
		a := m.Attributes[name]
		switch value, impliesType := a.headerValue(); {
		case name == BodyEncoding && decoded, setProperty(&p, name, &a):
		case content.PathSQS.Excludes(name) || len(name) > command.ShortStringBytesMax:
			escaped = append(escaped, name, a.DataType, value)
		default:
			p.Headers = append(p.Headers, content.Field{Name: name, Value: value})
			if !impliesType {
				types = append(types, content.Field{Name: name, Value: a.DataType})
			}
		}
	}
	add := func(name string, value any, present bool) {
		if present {
			p.Headers = append(p.Headers, content.Field{Name: name, Value: value})
		}
	}
	add(fsm.HeaderGroup, m.GroupID, m.GroupID != "")
	add(content.HeaderDeduplication, m.DeduplicationID, m.DeduplicationID != "")
	add(headerSent, m.SentMillis, m.SentMillis != 0)
	add(content.HeaderSQSSender, m.SenderID, m.SenderID != "")
	add(content.HeaderSQSCopy, true, m.Copy)
	add(headerTrace, m.TraceHeader, m.TraceHeader != "")
	add(headerTypes, types, types != nil)
	add(headerEscaped, escaped, escaped != nil)
	return p.Append(nil), body
}

// binaryBody decodes a body that is marked as base64, provided that FromContent would encode the
// result in the same way again.
func (m *Message) binaryBody() (body []byte, ok bool) {
	if a := m.Attributes[BodyEncoding]; a.DataType != typeString || a.StringValue != "base64" || strings.ContainsAny(m.Body, "\r\n") {
		return nil, false
	}
	body, err := base64.StdEncoding.Strict().DecodeString(m.Body)
	return body, err == nil && !isText(string(body))
}

// headerValue returns the header for an attribute. impliesType reports whether attributeOf finds
// the same data type for that header.
func (a *Attribute) headerValue() (value any, impliesType bool) {
	switch a.baseType() {
	case typeBinary:
		return a.BinaryValue, a.DataType == typeBinary
	case typeNumber:
		if n, err := strconv.ParseInt(a.StringValue, 10, 64); err == nil && strconv.FormatInt(n, 10) == a.StringValue {
			return n, a.DataType == typeNumber
		}
	}
	return a.StringValue, a.DataType == typeString
}

// setProperty sets the property that an attribute stands for, and reports whether there is one.
func setProperty(p *content.Properties, name string, a *Attribute) bool {
	for _, one := range textProperties(p) {
		if one.attribute == name && a.DataType == typeString && len(a.StringValue) <= command.ShortStringBytesMax {
			p.Has, *one.value = p.Has|one.flag, a.StringValue
			return true
		}
	}
	return false
}
