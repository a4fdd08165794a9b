package amqp

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

func TestWhoYields(t *testing.T) {
	for name, x := range map[string]struct {
		confirms, lag int
		consumes      bool
		want          time.Duration
	}{
		"a flood beside consumers who keep up": {256, 0, false, 0},
		"… who are behind":                     {256, 3, false, 12 * time.Millisecond},
		"… who are far behind":                 {256, 1000, false, 250 * time.Millisecond},
		"a few publishes":                      {10, 1000, false, 0},
		"a connection that consumes too":       {256, 1000, true, 0},
	} {
		c := &connection{consumes: x.consumes}
		ch := &channel{conn: c}
		for _, want := range []time.Duration{x.want, 0} { // the second write has one confirm
			for range x.confirms {
				ch.published++
				ch.settled(&fsm.Effect{Kind: fsm.Published, Confirm: ch.published, Lag: x.lag})
			}
			c.flushConfirms()
			if _, delay, _ := c.takeOutput(new([]*consumer)); delay != want {
				t.Errorf("%s: %v, want %v", name, delay, want)
			}
			x.confirms = 1
		}
	}
}
