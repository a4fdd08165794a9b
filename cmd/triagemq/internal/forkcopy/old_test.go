package forkcopy

import (
	"math"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

const testForkMillis = 3_600_000

// replayQueue replays a log of term 1 whose fork is at entry 3. Entry 2 publishes "early" an hour
// before the fork, entry 3 publishes "recent", and entry 4 publishes "new". Entry 5 is empty.
func replayQueue(start Start, arguments, headers content.Table) *Old {
	origin, ref := command.Origin{Node: "n1-0", Boot: 1}, command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	var batches uint64
	batch := func(commands ...command.Command) []byte {
		var encoded []byte
		for _, c := range commands {
			encoded = c.Append(encoded)
		}
		batches++
		return command.AppendBatch(nil, origin, batches, encoded)
	}
	properties := content.Properties{Has: content.HasHeaders, Headers: append(headers, content.Field{Name: "key", Value: "k"})}
	publish := func(millis int64, body string) []byte {
		c := &command.Publish{Ref: ref, RoutingKey: []byte("jobs"), Properties: properties.Append(nil), Body: []byte(body)}
		return command.AppendEntry(nil, millis, [][]byte{batch(c)})
	}
	entries := [][]byte{
		command.AppendEntry(nil, 1000, [][]byte{
			command.AppendOriginOpen(nil, origin), command.AppendFeatureLevel(nil, feature.LevelMax),
			batch(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: ref},
				&command.DeclareQueue{Ref: ref, Name: "jobs", Durable: true, Arguments: arguments.Append(nil)}),
		}),
		publish(1000, "early"), publish(testForkMillis, "recent"), publish(testForkMillis+1000, "new"),
		command.AppendEntry(nil, testForkMillis+1000, nil),
	}
	old := &Old{State: fsm.New(fsm.Options{}), Shared: 3}
	start.ForkMillis = testForkMillis
	for i, entry := range entries {
		index := uint64(i + 1)
		old.State.Apply(index, entry)
		if index == start.Index {
			old.Follow(start)
		}
	}
	old.EndTerm(1, 5)
	return old
}

func TestAMessageIsCopiedUnlessTheReplayShowsThatItIsShared(t *testing.T) {
	ordered := content.Table{{Name: "x-key-from", Value: "header:key"}, {Name: "x-key-ordered", Value: true}}
	delayed := content.Table{{Name: headerDelay, Value: int32(1)}}
	upToNew := []journalRecord{{Position: position{4, math.MaxUint32}, Term: 1, Index: 4}}
	for _, c := range []struct {
		name               string
		start              Start
		arguments, headers content.Table
		earlier            []journalRecord
		want               string // A question mark follows each possible duplicate.
	}{
		{name: "from the fork", start: Start{Index: 3}, want: "new"},
		{name: "from the fork, with ordered keys", start: Start{Index: 3}, arguments: ordered, want: "new"},
		{name: "from a later snapshot", start: Start{Index: 5}, want: "new"},
		{name: "a move may have reused an ID", start: Start{Index: 5}, arguments: ordered, want: "early? recent? new"},
		{name: "the log has no move", start: Start{Index: 5, Unmoved: true}, arguments: ordered, want: "new"},
		{name: "it may have been delayed since before the fork", start: Start{Index: 5}, headers: delayed, want: "new?"},
		{name: "the last shared entries may have been replaced", start: Start{Index: 3, Disputed: true}, want: "recent? new"},
		{name: "a dispute does not concern later entries", start: Start{Index: 5, Disputed: true}, earlier: upToNew, want: "recent?"},
	} {
		old := replayQueue(c.start, c.arguments, c.headers)
		src := &listSources(old.State)[0]
		messages, _, _ := old.queued(src)
		var copied []string
		for m, err := range messages {
			switch {
			case err != nil:
				t.Fatal(err)
			case old.skipReason(src, m, c.earlier) != notSkipped:
			case old.mayRepeat(src, m, c.earlier):
				copied = append(copied, string(m.body)+"?")
			default:
				copied = append(copied, string(m.body))
			}
		}
		if got := strings.Join(copied, " "); got != c.want {
			t.Errorf("%s: the copies are %q, want %q", c.name, got, c.want)
		}
		for range messages {
			break // The runtime panics if the iterator continues.
		}
		old.State.Discard()
	}
}
