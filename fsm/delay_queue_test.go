package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

const laterQueue = DelayedPrefix + "later"

// newLaterDriver has the messages a and b wait for an hour on their way to q.
func newLaterDriver(t *testing.T) *driver {
	d := newMoveDriver(t)
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: content.Table{{Name: argDelayedType, Value: "direct"}}.Append(nil)},
		&command.Bind{Ref: driverChannel, Source: "later", Destination: "q", Key: "k"})
	for _, body := range []string{"a", "b"} {
		p := publishTo("k", 0, body)
		p.Exchange, p.Properties = []byte("later"), (&content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: headerDelay, Value: int32(3_600_000)}}}).Append(nil)
		d.apply(p)
	}
	return d
}

func TestDelayedMessagesAreCancelledAndHurried(t *testing.T) {
	d := newLaterDriver(t)
	due := d.messages(laterQueue)[0].Delay.DueMillis
	for _, step := range []struct {
		move               command.MoveMessages
		waiting, delivered string
	}{
		{command.MoveMessages{Queue: laterQueue, Way: command.WayTrash, Name: "m"}, "", ""},
		{command.MoveMessages{Queue: DeletedQueue, Way: command.WayBack, Name: "m"}, "a b", ""},
		{command.MoveMessages{Queue: laterQueue, Way: command.WayTo, To: "q", Name: "n"}, "", "a b"},
		{command.MoveMessages{Queue: "q", Way: command.WayBack, Name: "n"}, "a b", ""},
		{command.MoveMessages{Queue: laterQueue, Way: command.WayNow}, "", "a b"},
	} {
		d.nowMillis += 1000
		if n := d.move(step.move); n != 2 || d.bodies(laterQueue) != step.waiting || d.bodies("q") != step.delivered {
			t.Fatalf("%+v moved %d: %q wait, %q are in the queue", step.move, n, d.bodies(laterQueue), d.bodies("q"))
		}
		if waiting := d.messages(laterQueue); len(waiting) > 0 && waiting[0].Delay.DueMillis != due {
			t.Errorf("it is due at %d, and was at %d", waiting[0].Delay.DueMillis, due)
		}
	}
}

func TestWhoMayTouchDelayedMessages(t *testing.T) {
	d := newLaterDriver(t)
	d.apply(&command.InitUsers{Ref: command.Ref{Incarnation: 1}, Name: "u"})
	for _, c := range []struct {
		configure, read string
		looks, takes    bool
	}{{".*", "^amq", false, false}, {"^amq", ".*", true, false}, {"^later$", "^later$", true, true}} {
		d.apply(&command.PutPermission{Ref: command.Ref{Incarnation: 1}, VHost: "/", User: "u", Configure: c.configure, Write: ".*", Read: c.read})
		_, r := d.state.sessionFor(d.state.vhosts["/"], "u").decideMove(&command.MoveMessages{Queue: laterQueue, Way: command.WayGone})
		if why := d.state.ReadRefused("/", "u", laterQueue); (why == "") != c.looks || (r == nil) != c.takes {
			t.Errorf("%+v: looking: %q; taking: %v", c, why, r)
		}
	}
}
