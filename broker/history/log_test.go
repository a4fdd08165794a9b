package history

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/logload"
)

func TestLoadOfTheLog(t *testing.T) {
	var s Store
	if _, loads := s.ClusterWithLog(time.Minute); len(loads) != 0 {
		t.Errorf("an empty store has %d loads, want none", len(loads))
	}
	record := func(tick int, busySeconds float64) {
		s.Skip(time.Unix(1_800_000_000, 0).Add(time.Duration(tick) * Interval))
		s.RecordLog(logload.Totals{Seconds: 5, BusySeconds: busySeconds})
	}
	expect := func(span time.Duration, fromEnd int, wantSeconds, wantShare float64) {
		t.Helper()
		chart, loads := s.ClusterWithLog(span)
		got := loads[len(chart.Points)-1-fromEnd]
		if got.Seconds != wantSeconds || got.BusyShare() != wantShare {
			t.Errorf("%d points before the end of %v, the load is %+v, want the share %v of %v s",
				fromEnd, span, got, wantShare, wantSeconds)
		}
	}
	record(0, 5)
	record(1, 0)
	expect(time.Minute, 0, 5, 0)
	expect(time.Minute, 1, 5, 1)
	expect(time.Minute, 2, 0, 0)
	expect(time.Hour, 0, 10, 0.5)

	record(slotsPerTier+1, 1) // replaces tick 1, and leaves tick 0 in the place of a gap
	expect(time.Minute, 0, 5, 0.2)
	expect(time.Minute, 1, 0, 0)
}
