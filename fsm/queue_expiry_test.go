package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// TestNoTickBeforeFirstDeadline checks that an idle cluster writes nothing to its log. With many
// expiring messages, delayed messages and expiring queues, no Tick is due before the first
// deadline, and a few Ticks then process all of them.
func TestNoTickBeforeFirstDeadline(t *testing.T) {
	const count, firstMillis = 2000, 600_000
	d := newDriver(t)
	began := d.nowMillis
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: content.Table{{Name: argDelayedType, Value: "fanout"}}.Append(nil)})
	d.declare("ttl", content.Table{{Name: argMessageTTL, Value: int32(firstMillis)}})
	for i := range count {
		p := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: headerDelay, Value: int32(firstMillis + i)}}}
		d.apply(&command.DeclareQueue{Ref: driverChannel, Name: fmt.Sprint("q", i), Arguments: content.Table{{Name: argExpires, Value: int32(firstMillis + i)}}.Append(nil)},
			&command.Publish{Ref: driverChannel, Exchange: []byte("later"), Properties: p.Append(nil)},
			&command.Publish{Ref: driverChannel, RoutingKey: []byte("ttl"), Properties: []byte{0, 0}})
	}
	for _, millis := range []int64{1, firstMillis / 2, firstMillis - 1} {
		d.nowMillis = began + millis
		d.applyItems(command.AppendMark(nil)) // advances the clock
		if due, ok := d.state.NextDeadline(); !ok || due != began+firstMillis {
			t.Fatalf("after %d ms the next deadline is at %d ms, want %d", millis, due-began, firstMillis)
		}
		if ticks := d.tickAll(); ticks != 0 {
			t.Fatalf("%d ticks are due after %d ms, want 0", ticks, millis)
		}
	}
	d.nowMillis = began + 2*firstMillis
	d.applyItems(command.AppendMark(nil))
	ticks := d.tickAll()
	if due, ok := d.state.NextDeadline(); ok {
		t.Fatalf("NextDeadline() after everything expired = %d, want none", due)
	}
	if n := d.state.Stats().Entries; n != 0 || ticks > 5 {
		t.Fatalf("%d messages are left after %d ticks, want none after at most 5", n, ticks)
	}
	d.check()
}

// TestOneEntryExpiresABoundedNumber checks that expired messages beyond an entry's budget are not
// delivered, and are removed by the following entries.
func TestOneEntryExpiresABoundedNumber(t *testing.T) {
	d := newDriver(t)
	d.state.limits.bulkBudget = 10
	d.declare("dead", nil)
	d.declare("q", content.Table{
		{Name: argMessageTTL, Value: int32(1000)}, {Name: argDeadExchange, Value: ""}, {Name: argDeadKey, Value: "dead"},
	})
	d.publishMany("q", 35)
	d.nowMillis += 1000
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	if !d.effects[0].Empty {
		t.Fatalf("a get returned an expired message: %+v", d.effects)
	}
	if q, dead := d.queue("q"), d.queue("dead"); q.Ready != 25 || dead.Ready != 10 {
		t.Fatalf("after one entry, %d messages are ready and %d dead-lettered, want 25 and 10", q.Ready, dead.Ready)
	}
	if ticks := d.tickAll(); ticks != 3 {
		t.Fatalf("ticks = %d, want 3", ticks)
	}
	if q, dead := d.queue("q"), d.queue("dead"); q.Ready != 0 || dead.Ready != 35 {
		t.Fatalf("%d messages are ready and %d dead-lettered, want 0 and 35", q.Ready, dead.Ready)
	}
	d.check()
}

func TestUsingAQueueThatNeverExpiresNeedsNoTick(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	if due, ok := d.state.NextDeadline(); ok {
		t.Errorf("a Tick is due at %d, want none", due)
	}
}
