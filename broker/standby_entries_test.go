package broker

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestEntriesThatMayAddMessages(t *testing.T) {
	origin := command.Origin{Node: "n1", Boot: 1}
	entry := func(items ...[]byte) []byte { return command.AppendEntry(nil, 1, items) }
	batch := func(commands ...[]byte) []byte { return command.AppendBatch(nil, origin, 1, commands...) }
	tick, ack, publish := command.AppendTick(nil), new(command.Ack).Append(nil), new(command.Publish).Append(nil)
	acks := entry(batch(ack, ack))
	for _, c := range []struct {
		name  string
		entry []byte
		want  bool
	}{
		{"control items", entry(tick, command.AppendOriginDown(nil, origin)), false},
		{"acks", acks, false},
		{"a publish after an ack", entry(batch(ack, publish)), true},
		{"a publish in a later item", entry(tick, batch(ack), batch(publish)), true},
		{"a step of a feed", entry(batch(new(command.StepFeed).Append(nil))), true},
		{"a truncated command", entry(batch(ack[:len(ack)-1])), true},
		{"a truncated item", acks[:len(acks)-1], true},
		{"a truncated head", acks[:3], true},
	} {
		if got := new(Node).MayAddMessages(c.entry); got != c.want {
			t.Errorf("MayAddMessages(%s) = %t", c.name, got)
		}
	}
}
