package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// TestUnreadTraceIsBounded asks the destination itself, because storing such a trace is slow. It
// holds 1,000 bytes, which are unacked in a queue. Level 4 counts only ready messages.
func TestUnreadTraceIsBounded(t *testing.T) {
	body := make([]byte, traceBytesMax)
	fitting, exceeding := store.Content{Body: body[2000:]}, store.Content{Body: body[500:]}
	for name, c := range map[string]struct {
		level     uint32
		arguments content.Table
		exceeds   bool // it accepts the trace that exceeds the bound
	}{
		"queue":                        {feature.Level5, nil, false},
		"queue at level 4":             {feature.Level4, nil, true},
		"stream":                       {feature.Level5, streamTable(), false},
		"stream at level 4":            {feature.Level4, streamTable(), true},
		"stream with max-length-bytes": {feature.Level5, streamTable().With("x-max-length-bytes", int64(1<<30)), true},
	} {
		d := newDriverAtLevel(t, c.level)
		d.declare("q", c.arguments)
		d.apply(publishTo("q", 0, string(body[:1000])))
		q := d.state.vhosts["/"].queues["q"]
		if q.stream == nil {
			d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
		}
		if !q.destination().acceptsTrace(fitting, c.level) {
			t.Errorf("%s refuses a trace within the bound", name)
		}
		if got := q.destination().acceptsTrace(exceeding, c.level); got != c.exceeds {
			t.Errorf("%s accepts a trace beyond the bound: %t, want %t", name, got, c.exceeds)
		}
	}
}

func TestOnlyAnOrderedQueueWaitsForPostponedDeadLetters(t *testing.T) {
	for ordered, want := range map[bool]string{true: "first second third", false: "second first third"} {
		d := newPostponingDriver(t, "x-message-ttl", int32(100))
		d.apply(&command.PutPolicy{
			VHost: "/", Name: "keys", Pattern: "^dead$",
			Definition: table("key-from", "routing-key", "key-ordered", ordered).Append(nil),
		})
		d.apply(publishTo("q", 0, "first"))
		d.advance(100)
		d.wantPostponed("q", 1)
		d.apply(&command.Unbind{Ref: driverChannel, Source: "amq.fanout", Destination: "history"})
		d.apply(publishTo("q", 0, "second"))
		d.advance(100)
		d.advance(postponedRetryMillis)
		d.apply(publishTo("q", 0, "third"))
		d.advance(100)
		d.wantPostponed("q", 0)
		d.wantBodies("dead", want)
	}
}
