package fsm

import (
	"math"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestDelayOf checks how x-delay headers are parsed. Each row has the header's value, the expected
// delays in milliseconds at feature levels 3 and 4, and whether level 4 rejects the value.
func TestDelayOf(t *testing.T) {
	double := func(f float64) content.Float64 { return content.Float64(math.Float64bits(f)) }
	for _, c := range []struct {
		value          any
		level3, level4 int64
		rejected       bool // at level 4
	}{
		{int8(7), 7, 7, false},
		{"1500", 1500, 1500, false},
		{int64(math.MaxUint32), math.MaxUint32, math.MaxUint32, false},
		{int64(math.MaxUint32 + 1), 0, math.MaxUint32 + 1, false},
		{int64(arguments.ExpiryMillisMax), 0, arguments.ExpiryMillisMax, false},
		{double(1500.37), 0, 1500, false},
		{content.Float32(math.Float32bits(1500.37)), 0, 1500, false},
		{content.Decimal{Scale: 2, Value: 150037}, 0, 1500, false},
		{"1500.37", 0, 1500, false},

		{int32(0), 0, 0, false},
		{int32(-1000), 0, 0, false},
		{"-5", 0, 0, false},
		{double(math.Inf(-1)), 0, 0, false},
		{nil, 0, 0, false},
		{"", 0, 0, false},

		{int64(arguments.ExpiryMillisMax + 1), 0, arguments.ExpiryMillisMax, true},
		{uint64(math.MaxUint64), 0, arguments.ExpiryMillisMax, true},
		{double(math.Inf(1)), 0, arguments.ExpiryMillisMax, true},
		{double(math.NaN()), 0, 0, true},
		{"soon", 0, 0, true},
		{true, 0, 0, true},
		{content.Table{}, 0, 0, true},
	} {
		headers := content.Table{{Name: headerDelay, Value: c.value}}
		if got, fault := delayOf(headers, feature.Level3); got != c.level3 || fault != "" {
			t.Errorf("delayOf(%#v) at level 3 = %d, %q; want %d and no fault", c.value, got, fault, c.level3)
		}
		if got, fault := delayOf(headers, feature.Level4); got != c.level4 || (fault != "") != c.rejected {
			t.Errorf("delayOf(%#v) at level 4 = %d, %q; want %d and rejected = %t", c.value, got, fault, c.level4, c.rejected)
		}
	}
	if got, fault := delayOf(nil, feature.Level4); got != 0 || fault != "" {
		t.Errorf("delayOf(no headers) = %d, %q; want no delay and no fault", got, fault)
	}
}

// delayedSource is the name under which moves and views address the messages that wait in the
// delayed exchange "later".
const delayedSource = DelayedPrefix + "later"

// newDelayedDriver returns a driver in which the messages a and b wait for an hour in a delayed
// exchange that is bound to q.
func newDelayedDriver(t *testing.T) *driver {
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

// TestMoveDelayedMessages applies a series of moves. Each row has a move and the bodies that must
// then be in the delayed exchange and in q.
func TestMoveDelayedMessages(t *testing.T) {
	d := newDelayedDriver(t)
	due := d.messages(delayedSource)[0].Delay.DueMillis
	for _, step := range []struct {
		move               command.MoveMessages
		waiting, delivered string
	}{
		{command.MoveMessages{Queue: delayedSource, Way: command.WayTrash, Name: "m"}, "", ""},
		{command.MoveMessages{Queue: DeletedQueue, Way: command.WayBack, Name: "m"}, "a b", ""},
		{command.MoveMessages{Queue: delayedSource, Way: command.WayTo, To: "q", Name: "n"}, "", "a b"},
		{command.MoveMessages{Queue: "q", Way: command.WayBack, Name: "n"}, "a b", ""},
		{command.MoveMessages{Queue: delayedSource, Way: command.WayNow}, "", "a b"},
	} {
		d.nowMillis += 1000
		if n := d.move(step.move); n != 2 || d.bodies(delayedSource) != step.waiting || d.bodies("q") != step.delivered {
			t.Fatalf("move %+v moved %d, leaving %q delayed and %q queued; want 2, %q and %q", step.move, n, d.bodies(delayedSource), d.bodies("q"), step.waiting, step.delivered)
		}
		if waiting := d.messages(delayedSource); len(waiting) > 0 && waiting[0].Delay.DueMillis != due {
			t.Errorf("the message is due at %d, want %d", waiting[0].Delay.DueMillis, due)
		}
	}
}

// TestDelayedMessagePermissions checks who may browse and who may remove the messages in a delayed
// exchange. Each row has the user's configure and read patterns, followed by those two results.
func TestDelayedMessagePermissions(t *testing.T) {
	d := newDelayedDriver(t)
	d.apply(&command.InitUsers{Ref: command.Ref{Incarnation: 1}, Name: "u"})
	for _, c := range []struct {
		configure, read string
		looks, takes    bool
	}{{".*", "^amq", false, false}, {"^amq", ".*", true, false}, {"^later$", "^later$", true, true}} {
		d.apply(&command.PutPermission{Ref: command.Ref{Incarnation: 1}, VHost: "/", User: "u", Configure: c.configure, Write: ".*", Read: c.read})
		_, r := d.state.resolve(inRoot("u")).validateMove(&command.MoveMessages{Queue: delayedSource, Way: command.WayGone})
		if reason := d.state.ReadRefused(inRoot("u"), delayedSource); (reason == "") != c.looks || (r == nil) != c.takes {
			t.Errorf("case %+v: browse refusal = %q, remove refusal = %v; want allowed = %v and %v", c, reason, r, c.looks, c.takes)
		}
	}
}

func TestInvalidDelayIsRefused(t *testing.T) {
	d := newLevel5Driver(t)
	d.declareDelayed("later")
	job := publishWithHeaders("", table(headerDelay, "soon"))
	job.Exchange = []byte("later")
	d.expectCode(job, PreconditionFailed, headerDelay)
}
