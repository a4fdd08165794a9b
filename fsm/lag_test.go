package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestLag is that of quick consumers alone.
func TestLag(t *testing.T) {
	for name, c := range map[string]struct {
		ready, held int
		heldMillis  int64
		want        int
	}{
		"without consumers":          {400, 0, 0, 0},
		"just delivered":             {300, 100, 0, 3},
		"slow consumers":             {300, 100, 200, 0},
		"far behind":                 {2300, 100, 20, 23},
		"far behind, and less quick": {2300, 100, 50, lagUsualMax},
		"a backlog":                  {20_000, 100, 20, lagUsualMax},
	} {
		d := newDriver(t)
		d.declare("q", nil)
		d.apply(slices.Repeat([]command.Command{publishTo("q", 0, "a")}, c.ready+c.held)...)
		if c.held > 0 {
			d.apply(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: uint32(c.held), GrantBytes: 1 << 20})
		}
		d.nowMillis += c.heldMillis
		d.tick()
		if got := d.state.lag([]*queue{d.state.vhosts["/"].queues["q"]}); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
