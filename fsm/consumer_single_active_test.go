package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// The standby heap of a queue with a single active consumer must not accumulate removed consumers.
func TestStandbyHeapDropsRemovedConsumers(t *testing.T) {
	d := newDriver(t)
	d.declare("q", content.Table{{Name: argSingleActive, Value: true}})
	priority := func(n int) content.Table { return content.Table{{Name: argPriority, Value: int32(n)}} }
	d.apply(consumeWith("q", "first", priority(1000)))
	q := d.state.vhosts["/"].queues["q"]
	for i := range 1000 {
		tag := fmt.Sprint(i)
		d.apply(consumeWith("q", tag, priority(i)), &command.Cancel{Ref: driverChannel, Tag: tag})
		if q.active.tag != "first" || len(q.standbyHeap) > 100 {
			t.Fatalf("after %d short-lived consumers, %s is active and the heap has %d elements; want the consumer \"first\" and at most 100", i+1, q.active.tag, len(q.standbyHeap))
		}
	}
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "first"})
	if q.active != nil || len(q.standbyHeap) > 0 {
		t.Errorf("after the last cancel, active consumer = %v and heap size = %d; want nil and 0", q.active, len(q.standbyHeap))
	}
	d.check()
}

func TestOnlyTheFirstOfSingleActiveConsumersIsShownAsActive(t *testing.T) {
	d := newDriver(t)
	d.declare("q", table(argSingleActive, true))
	d.apply(consumeWith("q", "first", nil), consumeWith("q", "second", nil))
	for i, want := range []bool{true, false} {
		if got := d.state.Consumers("/", "q")[i].Active; got != want {
			t.Errorf("consumer %d is active: %t, want %t", i, got, want)
		}
	}
}
