package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestLag is that of quick consumers alone.
func TestLag(t *testing.T) {
	for name, c := range map[string]struct {
		ready, held, bodyBytes int
		heldMillis             int64
		want                   Lag
	}{
		"without consumers":          {400, 0, 1, 0, Lag{}},
		"enough to keep them busy":   {50, 100, 1, 20, Lag{}},
		"just delivered":             {350, 100, 1, 0, Lag{Millis: 6}},
		"slow consumers":             {300, 100, 1, 200, Lag{}},
		"too few to tell":            {300, 4, 1, 0, Lag{}},
		"few, but large":             {10, 4, 64 << 10, 18, Lag{Millis: 40}},
		"far behind":                 {1550, 100, 1, 18, Lag{Millis: 300}},
		"far behind, and less quick": {1550, 100, 1, 50, Lag{Millis: 100}},
		"very far behind":            {9000, 100, 1, 20, Lag{Millis: 500}},
		"a backlog":                  {20_000, 100, 1, 20, Lag{Millis: 100, Backlog: true}},
	} {
		d := newDriver(t)
		d.declare("q", nil)
		d.apply(slices.Repeat([]command.Command{publishTo("q", 0, strings.Repeat("a", c.bodyBytes))}, c.ready+c.held)...)
		if c.held > 0 {
			d.apply(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: uint32(c.held), GrantBytes: 1 << 20})
		}
		d.nowMillis += c.heldMillis
		d.tick()
		if got := d.state.lag([]*queue{d.state.vhosts["/"].queues["q"]}); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
