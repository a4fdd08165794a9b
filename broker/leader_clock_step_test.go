package broker

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/faketime"
)

const (
	weekend  = 60 * time.Hour
	twoYears = 730 * 24 * time.Hour
)

// clockCluster is three nodes whose wall clocks a test can move.
type clockCluster struct {
	*memCluster
	t      *testing.T
	clocks []offsetClock
}

func withClockCluster(t *testing.T, test func(c *clockCluster)) {
	faketime.Test(t, func(t *testing.T) {
		clocks := make([]offsetClock, 3)
		c := &clockCluster{t: t, clocks: clocks}
		c.memCluster = newMemCluster(t, 3, func(i int) Config {
			cfg := memConfig(i)
			cfg.Clock = &clocks[i]
			return cfg
		})
		defer c.close()
		defer c.runInBackground()()
		c.lead(0)
		time.Sleep(20 * time.Second)
		if level := c.nodes[0].node.FeatureLevel(); level < feature.ClockSteps {
			t.Fatalf("the feature level is %d, want at least %d", level, feature.ClockSteps)
		}
		test(c)
	})
}

func (c *clockCluster) lead(i int) {
	c.step.Lock()
	defer c.step.Unlock()
	c.elect(i, 1<<30)
}

func (c *clockCluster) jumpAll(d time.Duration) {
	for i := range c.clocks {
		c.clocks[i].jump(d)
	}
}

// restartAll starts all nodes again, with their clocks at an offset from the true time.
func (c *clockCluster) restartAll(offset time.Duration) {
	c.step.Lock()
	for i := range c.clocks {
		c.crash(i)
	}
	c.jumpAll(offset)
	for i := range c.clocks {
		c.start(i)
	}
	c.step.Unlock()
	synctest.Wait()
	c.lead(1)
	time.Sleep(3 * time.Second)
}

// expectAhead checks how far the virtual clock of the leader is ahead of the true time, and that
// the time of the state is not further ahead.
func (c *clockCluster) expectAhead(when string, want time.Duration) {
	c.t.Helper()
	n := c.nodes[c.leaderIndex()].node
	got := millisDuration(n.clockReading().Millis - time.Now().UnixMilli())
	if (got - want).Abs() > 5*time.Second {
		c.t.Errorf("%s, the virtual clock is %v ahead, want %v", when, got, want)
	}
	if state := n.stateMillis(); state > n.clockReading().Millis {
		c.t.Errorf("%s, the time of the state is %d ms ahead of the virtual clock", when, state-n.clockReading().Millis)
	}
}

func (c *clockCluster) setClock(through int) error {
	err := c.nodes[through].node.SetClock(c.t.Context())
	time.Sleep(3 * time.Second)
	return err
}

func TestShortStepOfAllClocksChangesNothing(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		for _, i := range []int{1, 2, 0} {
			c.clocks[i].jump(weekend)
			time.Sleep(4 * time.Second)
		}
		if c.leaderIndex() != 0 {
			c.t.Error("the leader has handed over to a node whose clock had just jumped")
		}
		c.lead(2)
		time.Sleep(clock.StepProbation - 5*time.Second)
		c.expectAhead("under a new leader", 0)
		if got := c.nodes[0].node.ClusterStatus(c.t.Context()).Clock; !got.IsWrong() || got.AheadMillis > 0 {
			c.t.Errorf("the status of the clock is %+v, want it behind", got)
		}
		c.jumpAll(0)
		time.Sleep(time.Hour)
		c.expectAhead("after the clocks were corrected", 0)
	})
}

// A step spares the messages that arrived while the clocks were far off, even under a new leader.
func TestLateArrivalsAreRememberedAcrossLeaders(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		addEntry := func() {
			if err := c.nodes[0].node.addEmptyEntry(c.t.Context()); err != nil {
				c.t.Fatal(err)
			}
		}
		addEntry()
		synctest.Wait()
		want := c.nodes[0].node.applied.get()
		c.jumpAll(-twoYears)
		addEntry()
		time.Sleep(5 * time.Second)
		c.jumpAll(weekend)
		time.Sleep(5 * time.Second)
		c.lead(2)
		time.Sleep(5 * time.Second)
		if got := c.nodes[2].node.clockReading().AgreedIndex; got != want {
			c.t.Errorf("the new leader would spare the messages after entry %d, want %d", got, want)
		}
	})
}

func TestLastingStepIsFollowed(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		c.jumpAll(weekend)
		time.Sleep(clock.StepProbation + 5*time.Second)
		c.expectAhead("after the probation", weekend)

		c.jumpAll(0)
		time.Sleep(2 * clock.StepProbation)
		c.expectAhead("without an operator", weekend)
		if err := c.setClock(2); err != nil {
			c.t.Fatal(err)
		}
		c.expectAhead("after set-clock", 0)
		c.lead(2)
		c.expectAhead("under the next leader", 0)
		c.restartAll(0)
		c.expectAhead("after a restart", 0)
	})
}

func TestImplausibleStepNeedsAnOperator(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		c.clocks[1].jump(-twoYears)
		c.clocks[2].jump(twoYears)
		time.Sleep(5 * time.Second)
		if err := c.setClock(1); !errors.Is(err, replicated.ErrRefused) {
			c.t.Errorf("with three different clocks, SetClock() = %v, want a refusal", err)
		}
		c.jumpAll(twoYears)
		time.Sleep(time.Hour)
		c.expectAhead("without an operator", 0)
		if err := c.setClock(0); err != nil {
			c.t.Fatal(err)
		}
		c.expectAhead("after set-clock", twoYears)
	})
}

func TestSuspensionIsFollowedAtOnce(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		for i := range c.clocks {
			c.clocks[i].suspend(twoYears)
		}
		time.Sleep(3 * time.Second)
		c.expectAhead("after a suspension", twoYears)
	})
}

func TestStartWithWrongClocksIsUndone(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		c.restartAll(twoYears)
		c.expectAhead("after the start", twoYears)
		time.Sleep(clock.PauseMax - time.Minute)
		c.jumpAll(0)
		time.Sleep(5 * time.Second)
		c.expectAhead("after the clocks were corrected", 0)

		c.restartAll(weekend)
		c.restartAll(0)
		c.expectAhead("after a second start, with the right clocks", 0)
	})
}

func TestStartAfterAWeekendIsFinal(t *testing.T) {
	withClockCluster(t, func(c *clockCluster) {
		c.restartAll(weekend)
		c.jumpAll(-twoYears)
		time.Sleep(5 * time.Second)
		c.expectAhead("with clocks from before the stop", weekend)
		c.jumpAll(weekend)
		time.Sleep(clock.StepProbation)
		c.jumpAll(0)
		time.Sleep(5 * time.Second)
		c.expectAhead("after the pause", weekend)
	})
}
