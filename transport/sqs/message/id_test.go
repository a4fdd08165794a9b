package message

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

func leaseAt(index uint64) *fsm.Lease {
	return &fsm.Lease{Origin: store.ID{Index: index}, SentMillis: 9}
}

func TestOnlyASentMessageKeepsItsStoredID(t *testing.T) {
	const stored = "6f1c7c0e-52a4-4e0b-9d57-0a3f6c1f2b11"
	sent := content.Table{{Name: content.HeaderSQSSender, Value: "guest"}}
	for _, c := range []struct {
		name, id  string
		headers   content.Table
		keeps     bool
		attribute string // the value of amqp.message_id
	}{
		{"sent", stored, sent, true, ""},
		{"sent and redriven", stored, sent.With("x-first-death-exchange", ""), true, ""},
		{"copy", stored, sent.With(content.HeaderSQSCopy, true), false, ""},
		{"redriven notification of version 0.4", stored, sent.With("x-first-death-exchange", "topic"), false, ""},
		{"AMQP with a UUID", stored, nil, false, stored},
		{"AMQP with another ID", "order-17", nil, false, "order-17"},
		{"AMQP with a sender", "order-17", sent, false, "order-17"},
		{"AMQP with misplaced hyphens", "-6f1c7c0e52a4-4e0b-9d57-0a3f6c1f2b11", sent, false, "-6f1c7c0e52a4-4e0b-9d57-0a3f6c1f2b11"},
		{"AMQP with too many digits", stored + "00", sent, false, stored + "00"},
		{"AMQP without an ID", "", nil, false, ""},
	} {
		p := content.Properties{Has: content.HasHeaders | content.HasMessageID, MessageID: c.id, Headers: c.headers}
		m := FromContent(p.Append(nil), nil, leaseAt(1))
		other := FromContent(p.Append(nil), nil, leaseAt(2))
		if !isUUID(m.ID) {
			t.Errorf("%s: the ID %q is not a UUID", c.name, m.ID)
		}
		if keeps := m.ID == c.id; keeps != c.keeps {
			t.Errorf("%s: keeps its ID = %v, want %v", c.name, keeps, c.keeps)
		}
		if !c.keeps && m.ID == other.ID {
			t.Errorf("%s: two messages have the ID %s", c.name, m.ID)
		}
		if got := m.Attributes["amqp.message_id"].StringValue; got != c.attribute {
			t.Errorf("%s: amqp.message_id = %q, want %q", c.name, got, c.attribute)
		}
	}
}

func TestDerivedIDs(t *testing.T) {
	// Version 0.4 returns this ID for the message.
	if got := idOf(leaseAt(1)).String(); got != "249df6de-baad-4a29-9620-7fb7f0563ec6" {
		t.Errorf("the ID of a message from before level 5 is %s", got)
	}
	before, after := leaseAt(1), leaseAt(1)
	before.SinceLevel5, after.SinceLevel5 = true, true
	after.SentMillis++
	if idOf(before) == idOf(after) {
		t.Error("a restored cluster repeats the ID of a message that had the same place in the log")
	}
}
