package scrub

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestRunStepsWhileReadyAndIndependently(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*Interval+Interval/2)
		defer cancel()
		readyAt := time.Now().Add(3 * Interval)
		ready := func() bool { return !time.Now().Before(readyAt) }
		var steps atomic.Int32
		stuck := func(ctx context.Context) { <-ctx.Done() }
		Run(ctx, ready, stuck, func(context.Context) { steps.Add(1) })
		if got := steps.Load(); got != 3 {
			t.Errorf("the scrubber has taken %d steps, want those of the third to the fifth tick", got)
		}
	})
}

func TestSchedulePauses(t *testing.T) {
	for name, c := range map[string]struct {
		begin func(*Schedule)
		ticks int
	}{
		"new":          {func(*Schedule) {}, 0},
		"large read":   {func(s *Schedule) { s.Pace(64 << 20) }, 8},
		"a short pass": {func(s *Schedule) { s.EndPass(time.Second) }, 30},
		"a long pass":  {func(s *Schedule) { s.EndPass(10 * time.Second) }, 90},
	} {
		faketime.Test(t, func(t *testing.T) {
			var s Schedule
			c.begin(&s)
			ticks := 0
			for ; !s.Due(); ticks++ {
				<-time.After(Interval)
			}
			if ticks != c.ticks {
				t.Errorf("%s: the schedule is due after %d ticks, want %d", name, ticks, c.ticks)
			}
		})
	}
}
