package message

import (
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

// FromContent returns the SQS form of any AMQP message. The lease provides an ID and a time if the
// content lacks them. The result shares no memory with the arguments. Its body and attributes have
// only valid characters, but may exceed the limits on size and number.
func FromContent(properties, body []byte, lease *fsm.Lease) Message {
	d := decoder{Message: Message{Body: string(body), SentMillis: lease.SentMillis}}
	if !isText(d.Body) {
		d.Body = base64.StdEncoding.EncodeToString(body)
		d.addText(BodyEncoding, "base64")
	}
	p, err := content.DecodeProperties(properties)
	if err != nil { // Repeated dead-lettering can make headers exceed the limits of the codec.
		d.omitted = append(d.omitted, "(all)")
	}
	for _, one := range textProperties(&p) {
		d.addText(one.attribute, *one.value)
	}
	d.addText("amqp.user_id", p.UserID)
	d.addHeaders(p.Headers)
	d.ID = p.MessageID
	if !d.keepsStoredID(&p) {
		d.ID = idOf(lease).String()
	}
	if p.MessageID != "" && !d.wasSent(&p) {
		d.replaceText("amqp.message_id", p.MessageID)
	}
	if len(d.omitted) > 0 {
		d.replaceText(OmittedHeaders, strings.Join(d.omitted, ", "))
	}
	return d.Message
}

// decoder builds a Message.
type decoder struct {
	Message
	omitted []string
}

func (d *decoder) addHeaders(headers content.Table) {
	v, _ := headers.Get(headerTypes)
	types, _ := v.(content.Table)
	for _, f := range headers {
		switch f.Name {
		case fsm.HeaderGroup:
			d.GroupID = d.systemAttribute(f)
		case content.HeaderDeduplication:
			d.DeduplicationID = d.systemAttribute(f)
		case headerTrace:
			d.TraceHeader = d.systemAttribute(f)
		case content.HeaderSQSSender:
			d.SenderID = d.systemAttribute(f)
		case content.HeaderSQSCopy:
			d.Copy = true
		case headerSent:
			if millis, ok := content.Integer(f.Value); ok && millis > 0 {
				d.SentMillis = millis
			}
		case headerEscaped:
			for list, _ := f.Value.(content.Array); len(list) >= 3; list = list[3:] {
				name, _ := list[0].(string)
				d.add(name, list[2], list[1])
			}
		default:
			if !content.PathSQS.Excludes(f.Name) {
				dataType, _ := types.Get(f.Name)
				d.add(f.Name, f.Value, dataType)
			}
		}
	}
}

// systemAttribute returns a header as text, or "" if it has no such form.
func (d *decoder) systemAttribute(f content.Field) string {
	text := attributeOf(f.Value).StringValue
	if text == "" {
		d.omitted = append(d.omitted, f.Name)
	}
	return text
}

func (d *decoder) addText(name, text string) {
	if text != "" {
		d.add(name, text, nil)
	}
}

// replaceText adds an attribute that takes precedence over a header of the same name.
func (d *decoder) replaceText(name, text string) {
	delete(d.Attributes, name)
	d.addText(name, text)
}

// add adds an attribute, or notes that it was omitted. dataType replaces the type that the value
// implies, if it is a string that fits the value.
func (d *decoder) add(name string, value, dataType any) {
	a := attributeOf(value)
	if given, ok := dataType.(string); ok {
		if typed := (Attribute{given, a.StringValue, a.BinaryValue}); typed.fault() == "" {
			a = typed
		}
	}
	if _, taken := d.Attributes[name]; taken || validateName(name) != nil || a.fault() != "" {
		quoted := strconv.QuoteToASCII(name)
		d.omitted = append(d.omitted, quoted[1:len(quoted)-1])
		return
	}
	if d.Attributes == nil {
		d.Attributes = make(map[string]Attribute)
	}
	d.Attributes[name] = a
}

// attributeOf converts the value of a header. It returns the zero value for a table, an array and a
// void value.
func attributeOf(value any) Attribute {
	number := func(text string) Attribute { return Attribute{DataType: typeNumber, StringValue: text} }
	if n, ok := content.Integer(value); ok {
		return number(strconv.FormatInt(n, 10))
	}
	switch v := value.(type) {
	case string:
		if isText(v) {
			return Attribute{DataType: typeString, StringValue: v}
		}
		return Attribute{DataType: typeBinary, BinaryValue: []byte(v)}
	case []byte:
		return Attribute{DataType: typeBinary, BinaryValue: v}
	case bool:
		return Attribute{DataType: typeString, StringValue: strconv.FormatBool(v)}
	case uint64:
		return number(strconv.FormatUint(v, 10))
	case content.Timestamp:
		return number(strconv.FormatUint(uint64(v), 10))
	case content.Float32:
		return number(strconv.FormatFloat(float64(math.Float32frombits(uint32(v))), 'g', -1, 32))
	case content.Float64:
		return number(strconv.FormatFloat(math.Float64frombits(uint64(v)), 'g', -1, 64))
	case content.Decimal:
		return number(formatDecimal(v))
	}
	return Attribute{}
}

// formatDecimal returns a decimal without an exponent, such as 1.50.
func formatDecimal(d content.Decimal) string {
	digits := fmt.Sprintf("%0*d", int(d.Scale)+1, d.Value)
	point := len(digits) - int(d.Scale)
	return strings.TrimSuffix(digits[:point]+"."+digits[point:], ".")
}
