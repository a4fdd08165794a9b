package message

import (
	"math"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

func text(dataType, value string) Attribute { return Attribute{DataType: dataType, StringValue: value} }

func TestChecksums(t *testing.T) {
	// AWS returns this sum for this attribute.
	if got := MD5OfAttributes(map[string]Attribute{"MyAttribute": text("String", "foobar")}); got != "adb59cd4678ea5a855436b949cd07ab6" {
		t.Errorf("MD5OfAttributes() = %s", got)
	}
	if got := MD5OfBody("abc"); got != "900150983cd24fb0d6963f7d28e17f72" {
		t.Errorf("MD5OfBody() = %s", got)
	}
}

func TestValidMessagesSurviveRoundTrip(t *testing.T) {
	names := []string{"a", "b.c", "CC", "x-death", "x-group-id", "x-sqs-types", headerSent, "amqp.type", "amqp.user_id", OmittedHeaders, BodyEncoding, strings.Repeat("n", 256)}
	values := []Attribute{
		text("String", "é\r\n"), text("String", "7"), text("String", "base64"), text("String", strings.Repeat("v", 256)), text("String.Array", "[1]"),
		text("Number", "7"), text("Number", "007"), text("Number", "-1.50"), text("Number.int", "7"),
		{DataType: "Binary", BinaryValue: []byte{0}}, {DataType: "Binary.gif", BinaryValue: []byte("GIF")},
	}
	rapid.Check(t, func(t *rapid.T) {
		token := rapid.SampledFrom([]string{"", "1", "g!"})
		m := Message{
			ID: NewID().String(), Body: rapid.SampledFrom([]string{"text", "AAEC", "AAEC\n", "AAF=", "YWJj", "\U0001F600"}).Draw(t, "body"),
			Attributes: rapid.MapOfN(rapid.SampledFrom(names), rapid.SampledFrom(values), 1, AttributesMax).Draw(t, "attributes"),
			GroupID:    token.Draw(t, "group"), DeduplicationID: token.Draw(t, "id"), TraceHeader: token.Draw(t, "trace"), SenderID: "guest", SentMillis: 1234,
		}
		if err := ValidateAttributes(m.Attributes); err != nil {
			t.Fatal(err)
		}
		properties, body := m.Content()
		if got := FromContent(properties, body, &fsm.Lease{SentMillis: 1}); !reflect.DeepEqual(got, m) {
			t.Fatalf("got\n%+v, want\n%+v", got, m)
		}
		if found, err := content.Scan(properties); err != nil || found.Copies || found.Sequence || found.History {
			t.Fatalf("an attribute became a header that the broker acts on: %+v, %v", found, err)
		}
	})
}

func TestAMQPConsumersSeePlainHeaders(t *testing.T) {
	m := Message{ID: "id", Body: "AAEC", GroupID: "g", SentMillis: 5000, Attributes: map[string]Attribute{
		"n": text("Number", "7"), "s": text("String", "v"), "amqp.content_type": text("String", "image/gif"), BodyEncoding: text("String", "base64"),
	}}
	properties, body := m.Content()
	p, err := content.DecodeProperties(properties)
	want := content.Table{{Name: "n", Value: int64(7)}, {Name: "s", Value: "v"}, {Name: "x-group-id", Value: "g"}, {Name: "timestamp_in_ms", Value: int64(5000)}}
	if err != nil || !reflect.DeepEqual(p.Headers, want) || p.MessageID != "id" || p.ContentType != "image/gif" || p.Timestamp != 5 || string(body) != "\x00\x01\x02" {
		t.Errorf("got %+v with the body %q and the error %v", p, body, err)
	}
}

func TestAMQPMessagesAreConverted(t *testing.T) {
	p := content.Properties{Has: content.HasHeaders | content.HasMessageID | content.HasReplyTo, MessageID: "a:b", ReplyTo: "r", Headers: content.Table{
		{Name: "int", Value: int8(-3)}, {Name: "float", Value: content.Float64(math.Float64bits(1.5))}, {Name: "flag", Value: true}, {Name: "raw", Value: "\xff"},
		{Name: "price", Value: content.Decimal{Scale: 2, Value: 150}}, {Name: "cents", Value: content.Decimal{Scale: 2, Value: 5}}, {Name: "whole", Value: content.Decimal{Value: 7}},
		{Name: "x-group-id", Value: int32(4)}, {Name: "x-death", Value: content.Array{}},
		{Name: "table", Value: content.Table{}}, {Name: "empty", Value: ""}, {Name: "a\x00", Value: "v"},
	}}
	got := FromContent(p.Append(nil), []byte{0xff}, leaseAt(1))
	want := Message{ID: idOf(leaseAt(1)).String(), Body: "/w==", GroupID: "4", SentMillis: 9, Attributes: map[string]Attribute{
		"price": text("Number", "1.50"), "cents": text("Number", "0.05"), "whole": text("Number", "7"),
		"int": text("Number", "-3"), "float": text("Number", "1.5"), "flag": text("String", "true"), "raw": {DataType: "Binary", BinaryValue: []byte{0xff}},
		"amqp.reply_to": text("String", "r"), "amqp.message_id": text("String", "a:b"),
		BodyEncoding: text("String", "base64"), OmittedHeaders: text("String", `table, empty, a\x00`),
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
	if bare := FromContent([]byte{0, 0}, nil, leaseAt(2)); bare.ID == got.ID || len(bare.ID) != 36 || bare.Body != "" || bare.Attributes != nil {
		t.Errorf("a message without properties or body became %+v", bare)
	}
	if selected := Select(got.Attributes, []string{"fl.*", "int"}); len(selected) != 4 || selected[BodyEncoding].StringValue == "" {
		t.Errorf("Select() = %v, want float, flag, int and the body's encoding", selected)
	}
}

func TestInvalidInput(t *testing.T) {
	for _, body := range []string{"\x00", "a\x1f", "\xff", "\xed\xa0\x80", "\uFFFE"} {
		if ValidateBody(body) == nil {
			t.Errorf("the body %q was accepted", body)
		}
	}
	if err := ValidateBody("\t\r\n\x7f\uFFFD\U0010FFFF"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"", "a b", "§", "\xff", "AWS.a", "amazon.a", ".a", "a.", "a..b", strings.Repeat("n", 257)} {
		if ValidateAttributes(map[string]Attribute{name: text("String", "v")}) == nil {
			t.Errorf("the name %q was accepted", name)
		}
	}
	for _, a := range []Attribute{
		text("", "v"), text("string", "v"), text("Stringy", "v"), text("String.", "v"), text("String", ""), text("String", "\x00"), text("Binary", "v"),
		text("Number", "x"), text("Number", "NaN"), text("Number", "0x1p1"), text("Number", "1e127"), text("Number", strings.Repeat("1", 39)),
	} {
		if ValidateAttributes(map[string]Attribute{"a": a}) == nil {
			t.Errorf("the attribute %+v was accepted", a)
		}
	}
}

// FuzzFromContent checks that any AMQP message becomes one that the protocols can carry.
func FuzzFromContent(f *testing.F) {
	seed := Message{Body: "b", GroupID: "g", Attributes: map[string]Attribute{"CC": text("Number", "1.5"), "a": text("String.x", "v")}}
	properties, body := seed.Content()
	f.Add(properties, body)
	f.Fuzz(func(t *testing.T, properties, body []byte) {
		m := FromContent(properties, body, &fsm.Lease{SentMillis: 1})
		if m.ID == "" || !isText(m.ID+m.Body+m.GroupID+m.DeduplicationID+m.TraceHeader+m.SenderID) {
			t.Errorf("invalid characters in %+v", m)
		}
		for name, a := range m.Attributes {
			if err := ValidateAttributes(map[string]Attribute{name: a}); err != nil {
				t.Error(err)
			}
		}
	})
}
