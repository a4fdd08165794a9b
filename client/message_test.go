package client

import (
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestMessageRoundTrip(t *testing.T) {
	text := rapid.StringN(0, 60, 255)
	value := rapid.OneOf(
		text.AsAny(), rapid.Int64().AsAny(), rapid.Bool().AsAny(), rapid.Float64().AsAny(), rapid.SliceOfN(rapid.Byte(), 1, 9).AsAny(), rapid.Just[any](nil),
		rapid.Just[any](time.Unix(1e9, 0)), rapid.Just[any]([]any{int64(1), "a", Headers{"b": false}}),
	)
	rapid.Check(t, func(t *rapid.T) {
		m := Message{
			Exchange: text.Draw(t, "exchange"), Key: text.Draw(t, "key"), Body: []byte(text.Draw(t, "body")), Priority: rapid.Uint8().Draw(t, "priority"),
			Headers: rapid.MapOfN(rapid.StringMatching(`[a-w]{1,9}`), value, 1, 5).Draw(t, "headers"), Expiry: time.Duration(rapid.IntRange(0, 1e6).Draw(t, "expiry")) * time.Millisecond,
			ID: text.Draw(t, "id"), CorrelationID: text.Draw(t, "correlation"), ReplyTo: text.Draw(t, "reply"), Type: text.Draw(t, "type"), ContentType: text.Draw(t, "content type"),
			ContentEncoding: text.Draw(t, "encoding"), AppID: text.Draw(t, "app"), DeduplicationID: text.Draw(t, "deduplication"), Time: time.Unix(rapid.Int64Range(0, 1<<40).Draw(t, "time"), 0),
		}
		p, err := m.properties()
		if err != nil {
			t.Fatal(err)
		}
		d := newDelivery(jsonCodec{}, link.Content{Exchange: m.Exchange, Key: m.Key, Properties: p.Append(nil), Body: m.Body}, false)
		if d.decodeErr != nil || !reflect.DeepEqual(d.Message, m) {
			t.Fatalf("decoded message = %+v, %v, want %+v", d.Message, d.decodeErr, m)
		}
	})
}

func TestHeaders(t *testing.T) {
	for name, v := range map[string]any{"a duration": time.Second, "too large": uint64(1 << 63), "a struct": struct{}{}, "a channel in an array": []any{make(chan int)}} {
		if _, err := (Headers{"x": v}).table(); err == nil {
			t.Errorf("table() with a header value that is %s succeeded, want an error", name)
		}
	}
	table, err := Headers{"i": 7, "u": uint8(7), "f": float32(0.5), "l": []string{"a"}, "m": map[string]any{"n": uint(7)}}.table()
	if err != nil {
		t.Fatal(err)
	}
	want := Headers{"i": int64(7), "u": int64(7), "f": 0.5, "l": []any{"a"}, "m": Headers{"n": int64(7)}}
	if got := headersOf(table); !reflect.DeepEqual(got, want) {
		t.Errorf("headersOf() = %#v, want %#v", got, want)
	}
}

// TestPerPublishHeadersAreRemoved checks that a delivery does not keep the headers that would make
// a forwarded copy look like a duplicate.
func TestPerPublishHeadersAreRemoved(t *testing.T) {
	properties := content.Properties{Has: content.HasHeaders, Headers: content.Table{
		{Name: "tenant", Value: "acme"}, {Name: headerProducer, Value: "outbox"}, {Name: headerEpoch, Value: int64(2)}, {Name: headerSequence, Value: int64(7)},
		{Name: headerDelay, Value: int64(-5)}, {Name: headerDeduplication, Value: "once"}, {Name: headerFailures, Value: int64(3)}, {Name: headerAcquired, Value: int64(4)},
	}}
	d := newDelivery(jsonCodec{}, link.Content{Properties: properties.Append(nil)}, false)
	if d.DeduplicationID != "once" || d.Failures != 3 {
		t.Errorf("newDelivery() = %+v, want DeduplicationID once and 3 failures", d)
	}
	if len(d.Headers) != 1 || d.Headers["tenant"] != "acme" {
		t.Errorf("headers = %v, want only tenant=acme", d.Headers)
	}
}
