package broker

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// jumpyClock is the machine's wall clock plus an offset that tests move.
type jumpyClock struct{ offset atomic.Int64 }

func (c *jumpyClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *jumpyClock) jump(d time.Duration) { c.offset.Store(int64(d)) }

const toYear2099 = 99 * 365 * 24 * time.Hour

// TestLeaderClockSlews: whatever target the clock is steered to, it advances by 1 % more or less than real time, never backwards, never standing still.
func TestLeaderClockSlews(t *testing.T) {
	for _, target := range []time.Duration{toYear2099, -toYear2099, time.Millisecond, -2 * time.Second, 0} {
		faketime.Test(t, func(t *testing.T) {
			start := time.Now().UnixMilli()
			c := newLeaderClock(start)
			last := start
			for range 1000 {
				c.steer(time.Now().Add(target).UnixMilli())
				time.Sleep(time.Second)
				now := c.nowMillis()
				if step := now - last; step < 989 || step > 1011 {
					t.Fatalf("target %v: a second of the virtual clock took %d ms", target, step)
				}
				last = now
			}
			real := time.Now().UnixMilli() - start
			if off := last - start - real; target == -2*time.Second && (off > -1900 || off < -2000) {
				t.Errorf("steered to -2 s, arrived at %d ms", off)
			}
		})
	}
}

func TestLeaderClockKeepsFractions(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		start := time.Now()
		c := newLeaderClock(start.UnixMilli())
		for range 100_000 {
			time.Sleep(1500 * time.Nanosecond)
			c.nowMillis()
		}
		if got, want := c.nowMillis()-start.UnixMilli(), time.Since(start).Milliseconds(); got != want {
			t.Errorf("%d ms after many short looks, want %d", got, want)
		}
	})
}

func TestMedianIsNeverAhead(t *testing.T) {
	for _, c := range []struct {
		in   []int64
		want int64
	}{{[]int64{5}, 5}, {[]int64{9, 5}, 5}, {[]int64{1, 9, 5}, 5}, {[]int64{9, 1, 5, 7}, 5}} {
		if got := median(c.in); got != c.want {
			t.Errorf("median of %v: %d, want %d", c.in, got, c.want)
		}
	}
}

// TestClockJump runs a cluster whose first leader's clock goes to 2099 and back. Time in the log keeps to real time throughout, over changes of leader too, and
// the leader hands over once.
func TestClockJump(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]jumpyClock, 3)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		defer c.live()()
		lead := func(i int) {
			c.step.Lock()
			c.elect(i, 1<<30)
			c.step.Unlock()
		}
		start := time.Now()
		var last int64
		run := func(what string, seconds int, slack time.Duration) {
			for range seconds {
				time.Sleep(time.Second)
				leader := c.leads()
				if leader < 0 {
					continue
				}
				d := c.nodes[leader].node.dutiesNow.Load()
				now := d.clock.nowMillis()
				off := time.Duration(now-start.UnixMilli())*time.Millisecond - time.Since(start)
				if now < last || max(off, -off) > slack {
					t.Fatalf("%s: the virtual clock is off by %v (from %d to %d)", what, off, last, now)
				}
				last = now
			}
		}
		lead(0)
		run("at rest", 20, time.Second)
		clocks[0].jump(toYear2099)
		run("leader in 2099", 100, 3*time.Second)
		if c.leads() == 0 {
			t.Error("a leader whose clock is in 2099 did not hand over")
		}
		lead(0)
		run("elected again in 2099", 100, 3*time.Second)
		if c.leads() != 0 {
			t.Error("leadership wanders: handed over twice within the hour")
		}
		clocks[0].jump(0)
		run("back", 100, 3*time.Second)
		lead(1)
		run("next leader", 20, 3*time.Second)
	})
}

// TestClockColdStart: the first leader after a start, its clock in 2099, asks the others before it stamps anything.
func TestClockColdStart(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]jumpyClock, 3)
		clocks[0].jump(toYear2099)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		synctest.Wait()
		c.step.Lock() // or it might have handed over already
		c.elect(0, 0)
		d := c.nodes[0].node.dutiesNow.Load()
		c.step.Unlock()
		if off := d.clock.nowMillis() - time.Now().UnixMilli(); max(off, -off) > 1000 {
			t.Errorf("the first stamp would be off by %d ms", off)
		}
	})
}

// TestSlowReadingsOfClocks: a node was paused, or its messages were; its clock is none the slower for it. One that was set back is believed at once, or soon.
func TestSlowReadingsOfClocks(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var w wallClocks
		start := time.Now()
		clock := func() int64 { return time.Since(start).Milliseconds() }
		expect := func(what string, want int64) {
			t.Helper()
			if got := w.known([]string{"b"})["b"]; got != want {
				t.Errorf("%s: b's clock is taken to be at %d ms, want %d", what, got, want)
			}
		}
		time.Sleep(time.Minute)
		w.heard("b", clock())
		time.Sleep(3 * time.Second)
		w.heard("b", clock()-2900)
		expect("a reading that took 2.9 s", clock())
		w.heard("b", clock()-20_000)
		expect("set back by 20 s", clock()-20_000)
		w.heard("b", clock())
		time.Sleep(readingKept)
		w.heard("b", clock()-100)
		expect("slower by 100 ms for long", clock()-100)
	})
}

// TestReckoning: a word that was on its way for long counts less than a quicker one before, and a newer term's counts whatever it says.
func TestReckoning(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var r reckoning
		start := time.Now()
		clock := func() int64 { return time.Since(start).Milliseconds() }
		expect := func(what string, wallMillis int64, want clockWord) {
			t.Helper()
			if got := r.word(wallMillis); got != want {
				t.Errorf("%s: %+v, want %+v", what, got, want)
			}
		}
		expect("nobody was heard", 0, clockWord{})
		time.Sleep(time.Minute)
		r.heard(clockWord{1, clock() - 50}, clock())
		time.Sleep(10 * time.Second)
		expect("10 s later", clock(), clockWord{1, clock() - 50})
		r.heard(clockWord{1, clock() - 700}, clock())
		expect("slower word", clock(), clockWord{1, clock() - 50})
		r.heard(clockWord{1, clock() - 5}, clock())
		expect("quicker word", clock(), clockWord{1, clock() - 5})
		r.heard(clockWord{2, clock() - 90}, clock())
		expect("newer term", clock(), clockWord{2, clock() - 90})
		r.heard(clockWord{1, clock()}, clock())
		expect("older term", clock(), clockWord{2, clock() - 90})
		time.Sleep(10 * time.Second)
		expect("the wall clocks were set back", 0, clockWord{2, clock() - 190})
		expect("the wall clocks were set back a little", clock()-150, clockWord{2, clock() - 150})
		time.Sleep(readingAgeMax)
		expect("long ago", clock(), clockWord{})
	})
}

// TestClockGoesOnWithTheNextLeader: what a leader's clock is behind the wall clocks, its successor's is too, or messages that its predecessor delayed would come early.
func TestClockGoesOnWithTheNextLeader(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]jumpyClock, 3)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		stop := c.live()
		defer stop()
		lead := func(i int) (behind time.Duration) {
			c.step.Lock()
			defer c.step.Unlock()
			c.elect(i, 1<<30)
			return clocks[i].Now().Sub(time.UnixMilli(c.nodes[i].node.dutiesNow.Load().clock.nowMillis()))
		}
		lead(0)
		time.Sleep(3 * time.Second)
		for i := range clocks {
			clocks[i].jump(5 * time.Second)
		}
		time.Sleep(3 * time.Second) // they hear of it, and 1 % of this is made up for
		for _, i := range []int{1, 1, 0, 2} {
			if behind := lead(i); behind < 4900*time.Millisecond || behind > 5*time.Second {
				t.Errorf("node %d begins %v behind the wall clocks, of 5 s", i, behind)
			}
		}
		c.step.Lock()
		c.crash(1)
		c.start(1)
		c.step.Unlock()
		synctest.Wait()
		if behind := lead(1); behind < 4900*time.Millisecond || behind > 5*time.Second {
			t.Errorf("a node that has just started begins %v behind the wall clocks, of 5 s", behind)
		}
		c.step.Lock()
		for i := range clocks {
			c.crash(i)
		}
		for i := range clocks {
			c.start(i)
		}
		c.step.Unlock()
		synctest.Wait()
		if behind := lead(2); behind < 4900*time.Millisecond || behind > 5*time.Second {
			t.Errorf("after a restart of all nodes it begins %v behind the wall clocks, of 5 s", behind)
		}
		for i := range clocks {
			clocks[i].jump(time.Hour)
		}
		time.Sleep(3 * time.Second)
		if behind := lead(0); behind > time.Second {
			t.Errorf("all machines slept for an hour, and it goes on %v behind", behind)
		}
	})
}

func TestOneWallClockOfTwoIsNotBelieved(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		walls []int64
		want  bool
	}{{[]int64{0, -hour}, false}, {[]int64{0, hour}, false}, {[]int64{-hour, 0, hour}, false}, {[]int64{hour, 0, hour}, true}, {[]int64{-hour, -hour}, true}, {[]int64{hour}, true}} {
		if got := isFarOff(0, c.walls); got != c.want {
			t.Errorf("0 is far off %v: %v, want %v", c.walls, got, c.want)
		}
	}
}
