package clock

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

const toYear2099 = 99 * 365 * 24 * time.Hour

// TestVirtualSlews checks that the virtual clock runs within 1% of the speed of real time, however
// far away the time that it is steered toward is.
func TestVirtualSlews(t *testing.T) {
	for _, target := range []time.Duration{toYear2099, -toYear2099, time.Millisecond, -2 * time.Second, 0} {
		faketime.Test(t, func(t *testing.T) {
			start := time.Now().UnixMilli()
			c := NewVirtual(start)
			last := start
			for range 1000 {
				c.Steer(time.Now().Add(target).UnixMilli())
				time.Sleep(time.Second)
				now := c.NowMillis()
				if step := now - last; step < 989 || step > 1011 {
					t.Fatalf("target %v: the virtual clock advanced by %d ms in one second, want 989 to 1011", target, step)
				}
				last = now
			}
			real := time.Now().UnixMilli() - start
			if off := last - start - real; target == -2*time.Second && (off > -1900 || off < -2000) {
				t.Errorf("offset after steering toward -2s = %d ms, want -2000 to -1900", off)
			}
		})
	}
}

func TestVirtualKeepsFractions(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		start := time.Now()
		c := NewVirtual(start.UnixMilli())
		for range 100_000 {
			time.Sleep(1500 * time.Nanosecond)
			c.NowMillis()
		}
		if got, want := c.NowMillis()-start.UnixMilli(), time.Since(start).Milliseconds(); got != want {
			t.Errorf("the clock advanced by %d ms over many short intervals, want %d", got, want)
		}
	})
}

func TestMedianIsNeverAhead(t *testing.T) {
	for _, c := range []struct {
		in   []int64
		want int64
	}{{[]int64{5}, 5}, {[]int64{9, 5}, 5}, {[]int64{1, 9, 5}, 5}, {[]int64{9, 1, 5, 7}, 5}} {
		if got := Median(c.in); got != c.want {
			t.Errorf("Median(%v) = %d, want %d", c.in, got, c.want)
		}
	}
}

// TestPeersIgnoreDelayedReadings checks that a delayed reading does not make a node's clock look
// slow. If a clock was set back, the estimate follows a large step immediately and a small step
// eventually.
func TestPeersIgnoreDelayedReadings(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var p Peers
		start := time.Now()
		clock := func() int64 { return time.Since(start).Milliseconds() }
		expect := func(when string, want int64) {
			t.Helper()
			if got := p.Now([]string{"b"})["b"]; got != want {
				t.Errorf("%s: b's clock is estimated at %d ms, want %d", when, got, want)
			}
		}
		time.Sleep(time.Minute)
		p.Observe("b", clock())
		time.Sleep(3 * time.Second)
		p.Observe("b", clock()-2900)
		expect("after a reading that was delayed by 2.9 s", clock())
		p.Observe("b", clock()-20_000)
		expect("after the clock was set back by 20 s", clock()-20_000)
		p.Observe("b", clock())
		time.Sleep(readingPreferredFor)
		p.Observe("b", clock()-100)
		expect("after the clock stayed 100 ms behind", clock()-100)
	})
}

// TestEstimate checks that a delayed reading does not replace a faster one, and that a reading
// from a newer term always wins.
func TestEstimate(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var e Estimate
		start := time.Now()
		clock := func() int64 { return time.Since(start).Milliseconds() }
		expect := func(when string, wallMillis int64, want Reading) {
			t.Helper()
			if got := e.Now(wallMillis); got != want {
				t.Errorf("%s: Now() = %+v, want %+v", when, got, want)
			}
		}
		expect("no reading", 0, Reading{})
		time.Sleep(time.Minute)
		e.Observe(Reading{Term: 1, Millis: clock() - 50})
		time.Sleep(10 * time.Second)
		expect("10 s later", clock(), Reading{Term: 1, Millis: clock() - 50})
		e.Observe(Reading{Term: 1, Millis: clock() - 700})
		expect("slower reading", clock(), Reading{Term: 1, Millis: clock() - 50})
		e.Observe(Reading{Term: 1, Millis: clock() - 5})
		expect("faster reading", clock(), Reading{Term: 1, Millis: clock() - 5})
		e.Observe(Reading{Term: 2, Millis: clock() - 90})
		expect("newer term", clock(), Reading{Term: 2, Millis: clock() - 90})
		e.Observe(Reading{Term: 1, Millis: clock()})
		expect("older term", clock(), Reading{Term: 2, Millis: clock() - 90})
		time.Sleep(10 * time.Second)
		expect("the wall clocks were set back", 0, Reading{Term: 2, Millis: clock() - 190})
		expect("the wall clocks were set back a little", clock()-150, Reading{Term: 2, Millis: clock() - 150})
		time.Sleep(readingAgeMax)
		expect("the last reading has expired", clock(), Reading{})
	})
}

// The leader slows its clock down because of a wrong wall clock that this node can outvote.
func TestEstimateFollowsAClockThatSlowsDown(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var e Estimate
		start := time.Now()
		leader := NewVirtual(0)
		leader.Steer(-3_600_000)
		for range 600 {
			e.Observe(Reading{Term: 1, Millis: leader.NowMillis()})
			time.Sleep(103 * time.Millisecond)
		}
		got, want := e.Now(time.Since(start).Milliseconds()).Millis, leader.NowMillis()
		if got > want+5 {
			t.Errorf("the estimate is %d ms ahead of the leader's clock", got-want)
		}
	})
}

func TestIsFarOffNeedsAMajority(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		walls []int64
		want  bool
	}{{[]int64{0, -hour}, false}, {[]int64{0, hour}, false}, {[]int64{-hour, 0, hour}, false}, {[]int64{hour, 0, hour}, true}, {[]int64{-hour, -hour}, true}, {[]int64{hour}, true}} {
		if got := IsFarOff(0, c.walls); got != c.want {
			t.Errorf("IsFarOff(0, %v) = %v, want %v", c.walls, got, c.want)
		}
	}
}
