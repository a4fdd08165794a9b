package kafkabatch

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

func header(name, value string) Header { return Header{[]byte(name), []byte(value)} }

func toMessage(t *testing.T, e Entry) (stream.Message, content.Properties) {
	t.Helper()
	records, _ := NewDecoder(1).Open(t.Context(), build(e))
	var r Record
	if err := records.Next(&r); err != nil {
		t.Fatal(err)
	}
	m := stream.Message{Properties: r.AppendProperties(nil), Body: r.Value}
	p, err := content.DecodeProperties(m.Properties)
	if err != nil {
		t.Fatal(err)
	}
	return m, p
}

func describe(headers []Header) (lines []string) {
	for _, h := range headers {
		if h.Value == nil {
			lines = append(lines, string(h.Name))
		} else {
			lines = append(lines, fmt.Sprintf("%s=%s", h.Name, h.Value))
		}
	}
	return lines
}

func TestRecordAsMessageAndBack(t *testing.T) {
	long := strings.Repeat("n", 256)
	original := Entry{TimestampMillis: 5500, Key: []byte{0xff}, Headers: []Header{
		header("a", "1"), header("a", "2"), {[]byte("null"), nil}, header("binary", "\xfe"),
		header("CC", "q"), header(long, "v"), header("content-type", "text/plain"), header("amqp.priority", "7"),
	}}
	m, got := toMessage(t, original)
	want := content.Properties{
		Has: content.HasHeaders | content.HasDeliveryMode | content.HasTimestamp | content.HasContentType |
			content.HasPriority,
		DeliveryMode: 2, Timestamp: 5, ContentType: "text/plain", Priority: 7,
		Headers: content.Table{
			{Name: "a", Value: content.Array{"1", "2"}}, {Name: "null"}, {Name: "binary", Value: []byte{0xfe}},
			{Name: HeaderEscaped, Value: content.Array{"CC", "q", long, "v"}}, {Name: HeaderKey, Value: []byte{0xff}},
			{Name: HeaderTombstone, Value: true}, {Name: HeaderTimestamp, Value: int64(5500)},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the properties are\n%+v, want\n%+v", got, want)
	}

	var back Entry
	back.SetMessage(&m, 9000)
	if string(back.Key) != "\xff" {
		t.Errorf("the key is %q", back.Key)
	}
	if back.Value != nil {
		t.Errorf("the value is %q, want null", back.Value)
	}
	for _, line := range describe(original.Headers) {
		if !slices.Contains(describe(back.Headers), line) {
			t.Errorf("the header %q is lost", line)
		}
	}
}

func TestHeadersThatNoPropertyCanHoldAreKept(t *testing.T) {
	long := strings.Repeat("v", 256)
	for name, c := range map[string]struct {
		headers []Header
		want    content.Field
	}{
		"a long content type": {[]Header{header("content-type", long)}, content.Field{Name: "content-type", Value: long}},
		"a binary content type": {
			[]Header{header("content-type", "\xff")}, content.Field{Name: "content-type", Value: []byte{0xff}},
		},
		"a second content type": {
			[]Header{header("content-type", "a"), header("content-type", "b")}, content.Field{Name: "content-type", Value: "b"},
		},
		"a second priority": {
			[]Header{header("amqp.priority", "1"), header("amqp.priority", "2")}, content.Field{Name: "amqp.priority", Value: "2"},
		},
		"a name that is not UTF-8": {
			[]Header{header("\xff", "v")}, content.Field{Name: HeaderEscaped, Value: content.Array{[]byte{0xff}, "v"}},
		},
	} {
		_, p := toMessage(t, Entry{Headers: c.headers})
		if got := p.Headers[0]; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: the first header is %+v, want %+v", name, got, c.want)
		}
	}
}

func TestEmptyKeyDiffersFromNone(t *testing.T) {
	for _, key := range [][]byte{nil, {}} {
		m, _ := toMessage(t, Entry{Key: key})
		var back Entry
		back.SetMessage(&m, 1)
		if !reflect.DeepEqual(back.Key, key) {
			t.Errorf("the key %#v has become %#v", key, back.Key)
		}
	}
}

func TestIterationOverHeadersCanStop(t *testing.T) {
	records, _ := NewDecoder(1).Open(t.Context(), build(Entry{Headers: []Header{header("a", "1"), header("b", "2")}}))
	var r Record
	if err := records.Next(&r); err != nil {
		t.Fatal(err)
	}
	for h := range r.Headers() {
		if string(h.Name) == "a" {
			break
		}
		t.Errorf("the header %s precedes the first", h.Name)
	}
}

func TestHugeRecordFitsInAFrame(t *testing.T) {
	e := Entry{TimestampMillis: math.MaxInt64, Key: make([]byte, 200<<10)}
	e.Headers = append(e.Headers, Header{[]byte("huge"), make([]byte, 200<<10)})
	for i := range 2000 {
		e.Headers = append(e.Headers, header(fmt.Sprint(i), strings.Repeat("v", 100)))
	}
	m, p := toMessage(t, e)
	if len(m.Properties) > 96<<10 {
		t.Errorf("the properties have %d bytes", len(m.Properties))
	}
	if omitted, _ := p.Headers.Get(HeaderOmitted); omitted != int64(2001-headersMax) {
		t.Errorf("%v headers are reported as omitted", omitted)
	}
	if hashed, _ := p.Headers.Get(HeaderKeyHashed); hashed != true {
		t.Error("the key is not marked as hashed")
	}
	if p.Has&content.HasTimestamp != 0 {
		t.Errorf("the message has the timestamp %d", p.Timestamp)
	}
}

func TestMessageAsRecord(t *testing.T) {
	p := content.Properties{Has: content.HasHeaders | content.HasMessageID, MessageID: "id", Headers: content.Table{
		{Name: "x-group-id", Value: "group"}, {Name: "n", Value: int8(-3)}, {Name: "b", Value: true},
		{Name: "f", Value: content.Float64(math.Float64bits(1.5))},
		{Name: "d", Value: content.Decimal{Scale: 3, Value: 25}}, {Name: "whole", Value: content.Decimal{Value: 25}},
		{Name: "texts", Value: content.Array{"x", nil}}, {Name: "mixed", Value: content.Array{"x", int8(1)}},
		{Name: "t", Value: content.Table{{Name: "list", Value: content.Array{
			int32(1), "x", content.Float64(math.Float64bits(math.NaN())),
		}}}},
	}}
	var e Entry
	e.SetMessage(&stream.Message{Exchange: []byte("x"), RoutingKey: []byte("rk"), Properties: p.Append(nil)}, 1)
	want := []string{
		"x-group-id=group", "n=-3", "b=true", "f=1.5", "d=0.025", "whole=25",
		"texts=x", "texts", `mixed=["x",1]`, `t={"list":[1,"x","NaN"]}`,
		"amqp.message_id=id", "amqp.exchange=x", "amqp.routing_key=rk",
	}
	if got := describe(e.Headers); !slices.Equal(got, want) {
		t.Errorf("the headers are %q, want %q", got, want)
	}
	if string(e.Key) != "group" {
		t.Errorf("the key is %q, want the message group", e.Key)
	}
	if e.Value == nil {
		t.Error("an empty body has become a null value")
	}
	e.SetMessage(&stream.Message{RoutingKey: []byte("rk")}, 1)
	if string(e.Key) != "rk" {
		t.Errorf("the key is %q, want the routing key", e.Key)
	}
}
