package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestLag is that of quick consumers alone.
func TestLag(t *testing.T) {
	d := newDriver(t)
	d.declare("q", nil)
	for range 400 {
		d.apply(publishTo("q", 0, "a"))
	}
	want := func(when string, times int) {
		t.Helper()
		if got := d.state.lag([]*queue{d.state.vhosts["/"].queues["q"]}); got != times {
			t.Errorf("%s: %d, want %d", when, got, times)
		}
	}
	want("without consumers", 0)
	d.apply(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: 100, GrantBytes: 1 << 20})
	want("with 100 just delivered", 3)
	d.nowMillis += 200
	d.apply(publishTo("q", 0, "a"))
	want("with 100 held for 200 ms", 0)
}
