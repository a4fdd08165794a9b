package job

import (
	"bytes"
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

var exampleEvent = Event{
	Kind: KindEnd, Outcome: Acked, Flags: Failed | HasMessage,
	KeepSeconds: 1, PlaceIndex: 300, PlaceOrdinal: 3, AgeMillis: 4, Attempt: 5, RunMillis: 6, Count: 7,
	NextIndex: 8, NextOrdinal: 9,
	Queue: []byte("q"), Identity: Identity{CorrelationID: []byte("c"), TaskID: []byte("c"), SQSID: []byte("s"), Type: []byte("t")},
	Key: []byte("k"), User: []byte("u"), Worker: []byte("w"), Text: []byte("x"), Reason: []byte("r"), To: []byte("o"),
	Exchange: []byte("e"), RoutingKey: []byte("y"), Properties: []byte{0, 0}, Body: []byte("body"),
}

// The encoding is part of the format of data directories, so it must never change.
func TestEventEncoding(t *testing.T) {
	const want = "01020105" + "01ac0203040506070809" + "0271" + "01" + "0263" + "00" + "0273" + "0274" +
		"026b" + "0275" + "0277" + "0278" + "0272" + "026f" + "0265" + "0279" + "030000" + "626f6479"
	encoded := exampleEvent.Append(nil)
	if got := hex.EncodeToString(encoded); got != want {
		t.Errorf("encoding = %s, want %s", got, want)
	}
	var decoded Event
	if err := decoded.Decode(encoded); err != nil {
		t.Fatal(err)
	}
	if again := decoded.Append(nil); !bytes.Equal(again, encoded) {
		t.Errorf("decoded event = %+v, want %+v", decoded, exampleEvent)
	}
	for size := range len(encoded) - len(exampleEvent.Body) {
		if decoded.Decode(encoded[:size]) == nil {
			t.Errorf("the first %d bytes decode without an error", size)
		}
	}
}

func TestDecodeRefusesMalformedEvents(t *testing.T) {
	valid := exampleEvent.Append(nil)
	const headBytes = 4
	for name, encoded := range map[string][]byte{
		"later version":            slices.Concat([]byte{tracedEventVersion + 1}, valid[1:]),
		"number that is too large": slices.Concat(valid[:headBytes], bytes.Repeat([]byte{0xff}, 10), valid[headBytes:]),
	} {
		if err := new(Event).Decode(encoded); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: Decode() = %v, want ErrMalformed", name, err)
		}
	}
}

// FuzzDecode also covers Identity.Scan, which reads properties that may be corrupt.
func FuzzDecode(f *testing.F) {
	f.Add(exampleEvent.Append(nil))
	f.Add((&content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: "task", Value: "t"}}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var id Identity
		id.Scan(b)
		id.Trace()
		ParseTraceParent(b)
		var first, second Event
		if first.Decode(b) != nil {
			return
		}
		encoded := first.Append(nil)
		if second.Decode(encoded) != nil || !bytes.Equal(second.Append(nil), encoded) {
			t.Errorf("%+v does not survive encoding", first)
		}
	})
}

func TestScanIdentity(t *testing.T) {
	const all = content.HasContentType | content.HasHeaders | content.HasDeliveryMode | content.HasPriority |
		content.HasCorrelationID | content.HasReplyTo | content.HasMessageID | content.HasTimestamp
	celery := content.Table{{Name: "id", Value: "task-1"}, {Name: "task", Value: "mail.send"}}
	for _, c := range []struct {
		name             string
		properties       content.Properties
		wantTask, wantAs string
	}{
		{"Celery", content.Properties{Has: all, Headers: celery}, "task-1", "mail.send"},
		{"type before task", content.Properties{Has: all | content.HasType, Type: "own", Headers: celery}, "task-1", "own"},
		{"id without a task", content.Properties{Has: all, Headers: celery[:1]}, "", ""},
		{"task without an id", content.Properties{Has: all, Headers: celery[1:]}, "", ""},
	} {
		c.properties.MessageID, c.properties.CorrelationID = "m", "c"
		var id Identity
		id.Scan(c.properties.Append(nil))
		if string(id.MessageID) != "m" || string(id.CorrelationID) != "c" {
			t.Errorf("%s: identity = %q, want the IDs m and c", c.name, id.IDs())
		}
		if string(id.TaskID) != c.wantTask || string(id.Type) != c.wantAs {
			t.Errorf("%s: identity = %q of type %q, want the task %q of type %q", c.name, id.IDs(), id.Type, c.wantTask, c.wantAs)
		}
	}
}
