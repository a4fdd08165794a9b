package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestDropsCountOnlyWhatNobodyAskedFor(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	wantDrops := func(step string, want Drops, wantIdle bool) {
		t.Helper()
		if got := d.state.Work(keyedQueue).Drops; got != want {
			t.Errorf("%s: drops = %+v, want %+v", step, got, want)
		}
		if _, idle := d.state.QueueOfSerial(d.state.QueueSerial("/", "q")); idle != wantIdle {
			t.Errorf("%s: the queue is idle: %t, want %t", step, idle, wantIdle)
		}
	}
	d.apply(jobFor("q", "acked"), getFrom("q"), ackAll(), jobFor("q", "deleted"))
	d.moveFirst("q", command.WayGone, "")
	wantDrops("ack and deletion", Drops{}, true)

	d.apply(jobFor("q", "rejected"))
	d.reject("q")
	series := Drops{Reason: reasonRejected, Count: 1, FirstMillis: d.nowMillis, LastMillis: d.nowMillis}
	wantDrops("reject", series, false)
	d.advance(DropSeriesGapMillis)
	wantDrops("end of the series", series, true)
}
