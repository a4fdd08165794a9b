package clock

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestPauseFor(t *testing.T) {
	for overdue, want := range map[time.Duration]time.Duration{
		30 * time.Second: 500 * time.Millisecond, time.Hour: time.Minute,
		StepPlausibleMax: time.Minute, StepPlausibleMax + 1: PauseMax,
	} {
		if got := PauseFor(overdue); got != want {
			t.Errorf("PauseFor(%v) = %v, want %v", overdue, got, want)
		}
	}
}

func TestProbation(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var p Probation
		expect := func(what string, step, suspended time.Duration, want bool) {
			t.Helper()
			if got := p.Passes(step, suspended); got != want {
				t.Errorf("%s: Passes(%v, %v) = %v, want %v", what, step, suspended, got, want)
			}
		}
		expect("a new step", time.Hour, 0, false)
		time.Sleep(StepProbation - time.Second)
		expect("before the end of the probation", time.Hour+time.Second, 0, false)
		time.Sleep(time.Second)
		expect("a step that has lasted", time.Hour, 0, true)
		expect("another step", 2*time.Hour, 0, false)
		expect("a suspension that is too short", 2*time.Hour, time.Hour, false)
		expect("a suspension", 30*24*time.Hour, 30*24*time.Hour, true)
		expect("an implausible step", StepPlausibleMax+1, 0, false)
		time.Sleep(24 * time.Hour)
		expect("an implausible step that has lasted", StepPlausibleMax+1, 0, false)
	})
}

func TestSuspensions(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var s Suspensions
		expect := func(what string, total, want time.Duration) {
			t.Helper()
			if got := s.Observe(total); got != want {
				t.Errorf("%s: Observe(%v) = %v, want %v", what, total, got, want)
			}
		}
		expect("before the process started", time.Hour, 0)
		expect("an imprecise reading", time.Hour+time.Millisecond, 0)
		expect("a suspension", 3*time.Hour+time.Millisecond, 2*time.Hour)
		expect("a second one", 4*time.Hour+time.Millisecond, 3*time.Hour)
		time.Sleep(suspensionRecentFor + 1)
		expect("later", 4*time.Hour, 0)
	})
}

func TestAgreed(t *testing.T) {
	for _, c := range []struct {
		walls  []int64
		voters int
		want   bool
	}{
		{nil, 1, false}, {[]int64{5}, 1, true}, {[]int64{5}, 3, false}, {[]int64{5, 9, 1e9}, 3, true},
		{[]int64{5, 1e6, 1e9}, 3, false}, {[]int64{5, 1e9}, 2, false},
	} {
		if _, ok := Agreed(c.walls, c.voters); ok != c.want {
			t.Errorf("Agreed(%v, %d) = %v, want %v", c.walls, c.voters, ok, c.want)
		}
	}
}

func TestEstimateFollowsAStepBack(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var e Estimate
		before, after := Reading{Term: 1, Millis: 1e9}, Reading{Term: 1, Millis: 5, Steps: 1}
		for _, r := range []Reading{before, after, before} {
			e.Observe(r)
		}
		if got := e.Now(5); got != after {
			t.Errorf("Now() = %+v, want %+v", got, after)
		}
	})
}
