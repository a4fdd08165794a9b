package broker

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// offsetClock is the machine's wall clock plus an offset that a test can change.
type offsetClock struct{ offset, suspended atomic.Int64 }

func (c *offsetClock) Suspended() time.Duration { return time.Duration(c.suspended.Load()) }

// suspend acts like a machine that has slept, which its monotonic clock does not count.
func (c *offsetClock) suspend(d time.Duration) {
	c.offset.Add(int64(d))
	c.suspended.Add(int64(d))
}

func (c *offsetClock) Now() time.Time { return time.Now().Add(time.Duration(c.offset.Load())) }

func (c *offsetClock) jump(d time.Duration) { c.offset.Store(int64(d)) }

const toYear2099 = 99 * 365 * 24 * time.Hour

// TestClockJump sets the first leader's wall clock to 2099 and back. The virtual clock, which
// timestamps log entries, must follow real time throughout, across leader changes. The leader must
// transfer leadership exactly once.
func TestClockJump(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]offsetClock, 3)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		defer c.runInBackground()()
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
				leader := c.leaderIndex()
				if leader < 0 {
					continue
				}
				d := c.nodes[leader].node.leader.Load()
				now := d.clock.NowMillis()
				off := time.Duration(now-start.UnixMilli())*time.Millisecond - time.Since(start)
				if now < last || max(off, -off) > slack {
					t.Fatalf("%s: the virtual clock went from %d to %d and is off by %v, want it monotonic and within %v", what, last, now, off, slack)
				}
				last = now
			}
		}
		lead(0)
		run("with correct clocks", 20, time.Second)
		clocks[0].jump(toYear2099)
		run("with the leader's clock in 2099", 100, 3*time.Second)
		if c.leaderIndex() == 0 {
			t.Error("a leader whose clock is in 2099 did not transfer leadership")
		}
		lead(0)
		run("after reelecting the node whose clock is in 2099", 100, 3*time.Second)
		if c.leaderIndex() != 0 {
			t.Error("leadership was transferred twice within an hour")
		}
		clocks[0].jump(0)
		run("after its clock was corrected", 100, 3*time.Second)
		lead(1)
		run("under the next leader", 20, 3*time.Second)
	})
}

// TestClockColdStart checks that the first leader after a start, whose wall clock is in 2099,
// fetches the other clocks before it stamps an entry.
func TestClockColdStart(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]offsetClock, 3)
		clocks[0].jump(toYear2099)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		synctest.Wait()
		c.step.Lock() // keeps the node from transferring leadership yet
		c.elect(0, 0)
		d := c.nodes[0].node.leader.Load()
		c.step.Unlock()
		if off := d.clock.NowMillis() - time.Now().UnixMilli(); max(off, -off) > 1000 {
			t.Errorf("the first entry's timestamp would be off by %d ms, want at most 1000", off)
		}
	})
}

// TestClockContinuesUnderNextLeader checks that a new leader keeps its predecessor's lag behind the
// wall clocks. Otherwise delayed messages would be released early.
func TestClockContinuesUnderNextLeader(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]offsetClock, 3)
		c := newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		stop := c.runInBackground()
		defer stop()
		lead := func(i int) (behind time.Duration) {
			c.step.Lock()
			defer c.step.Unlock()
			c.elect(i, 1<<30)
			return clocks[i].Now().Sub(time.UnixMilli(c.nodes[i].node.leader.Load().clock.NowMillis()))
		}
		lead(0)
		time.Sleep(3 * time.Second)
		for i := range clocks {
			clocks[i].jump(5 * time.Second)
		}
		time.Sleep(3 * time.Second) // the nodes exchange readings, and the lag shrinks by 30 ms
		for _, i := range []int{1, 1, 0, 2} {
			if behind := lead(i); behind < 4900*time.Millisecond || behind > 5*time.Second {
				t.Errorf("as leader, node %d starts its virtual clock %v behind the wall clocks, want 5 s", i, behind)
			}
		}
		c.step.Lock()
		c.crash(1)
		c.start(1)
		c.step.Unlock()
		synctest.Wait()
		if behind := lead(1); behind < 4900*time.Millisecond || behind > 5*time.Second {
			t.Errorf("a restarted node starts its virtual clock %v behind the wall clocks, want 5 s", behind)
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
			t.Errorf("after a restart of all nodes, the virtual clock starts %v behind the wall clocks, want 5 s", behind)
		}
		for i := range clocks {
			clocks[i].suspend(time.Hour)
		}
		time.Sleep(3 * time.Second)
		if behind := lead(0); behind > time.Second {
			t.Errorf("after all machines were suspended for an hour, the virtual clock is %v behind, want at most 1 s", behind)
		}
	})
}
