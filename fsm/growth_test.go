package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestGrowth is what came while consumers were very quick, in the time that they need for it.
func TestGrowth(t *testing.T) {
	type span struct{ millis, grows, acks, otherAcks int }
	quick, away := span{100, 1000, 500, 0}, span{600, 1000, 0, 0}
	for name, c := range map[string]struct {
		spans []span
		want  int32
	}{
		"very quick consumers":          {[]span{quick, quick}, 400},
		"a backlog that was there":      {[]span{{100, 9000, 0, 0}, quick}, 200},
		"… and that shrinks":            {[]span{{100, 9000, 0, 0}, {100, -500, 500, 0}, {100, -500, 500, 0}}, 0},
		"… and grows again":             {[]span{{100, 9000, 0, 0}, {100, -5000, 500, 0}, quick}, 200},
		"consumers who pause":           {[]span{quick, away}, 400},
		"… who are away":                {[]span{quick, away, away}, 0},
		"… and come back":               {[]span{quick, away, away, quick}, 200},
		"less quick ones":               {[]span{{100, 1000, 200, 0}}, 0},
		"… beside those of busy queues": {[]span{{100, 1000, 200, 1500}}, 500},
		"slow ones beside them":         {[]span{{100, 1000, 50, 5000}}, 0},
	} {
		d := newDriver(t)
		d.declare("q", nil)
		q := d.state.vhosts["/"].queues["q"]
		got := q.grownMillis(d.nowMillis)
		for _, s := range c.spans {
			var one command.Command = publishTo("q", 0, "a")
			if s.grows < 0 {
				one = &command.Get{Ref: driverChannel, Queue: "q", NoAck: true}
			}
			d.apply(slices.Repeat([]command.Command{one}, max(s.grows, -s.grows))...)
			d.nowMillis += int64(s.millis)
			d.tick()
			q.meter.counts[AckCount] += uint64(s.acks)
			q.vhost.meter.counts[AckCount] += uint64(s.acks + s.otherAcks)
			got = d.state.lag([]*queue{q}).GrownMillis
		}
		if got != c.want {
			t.Errorf("%s: %d ms, want %d", name, got, c.want)
		}
	}
}

// TestWhatKeepsConsumersBusyIsNoGrowth: as many as they hold may wait.
func TestWhatKeepsConsumersBusyIsNoGrowth(t *testing.T) {
	d := newDriver(t)
	d.declare("q", nil)
	q := d.state.vhosts["/"].queues["q"]
	q.growth = growth{sampledMillis: d.nowMillis, perSecond: 1000}
	d.publishMany("q", 1000)
	d.apply(slices.Repeat([]command.Command{&command.Get{Ref: driverChannel, Queue: "q"}}, 300)...)
	if got := q.grownMillis(d.nowMillis); got != 400 {
		t.Errorf("%d ms for 700 beside 300 that are held, want 400", got)
	}
}
