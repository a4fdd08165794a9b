package checker

import (
	"maps"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// calmClock measures the time during which the cluster had no excuse for being slow.
//
// It advances only on evidence: a publish of the workload was confirmed promptly, few others were
// waiting, and no fault was active. An election, a resource alarm, a saturated cluster and an
// overloaded machine all delay confirms, so the clock stops without having to know the cause.
type calmClock struct {
	workload    string
	elapsed     time.Duration
	confirmedAt time.Duration         // when the last publish was confirmed
	publishes   map[int]time.Duration // when each unconfirmed publish began, by process
	faults      map[int]time.Duration // when each active fault ends, by number
}

const (
	// promptConfirm is the longest time that a publish may take on a calm cluster.
	promptConfirm = 250 * time.Millisecond

	// calmUnconfirmedMax is well below what the consumers prefetch. With more publishes in flight,
	// the consumers may fall behind, and messages that were routed on time wait in their queue.
	calmUnconfirmedMax = 50

	// calmStepMax is the most time that one confirm accounts for.
	calmStepMax = 100 * time.Millisecond
)

func newCalmClock(workload string) calmClock {
	return calmClock{workload: workload, publishes: map[int]time.Duration{}, faults: map[int]time.Duration{}}
}

func (c *calmClock) observe(e *history.Event) {
	at, fault := time.Duration(e.Time), e.Value.Fault
	switch {
	case fault != nil && e.Type == history.Invoke:
		c.faults[fault.Number] = forever
	case fault != nil && e.F == "strike": // Some faults end without a heal.
		c.faults[fault.Number] = at + time.Duration(fault.HoldMillis)*time.Millisecond
	case fault != nil:
		delete(c.faults, fault.Number)
	case e.F != "publish" || e.Workload != c.workload:
	case e.Type == history.Invoke:
		c.publishes[e.Process] = at
	default:
		took := at - c.publishes[e.Process]
		delete(c.publishes, e.Process)
		if e.Type == history.OK {
			c.confirm(at, took)
		}
	}
}

func (c *calmClock) confirm(at, took time.Duration) {
	maps.DeleteFunc(c.faults, func(_ int, until time.Duration) bool { return until <= at })
	if len(c.faults) == 0 && took <= promptConfirm && len(c.publishes) <= calmUnconfirmedMax {
		c.elapsed += min(at-c.confirmedAt, calmStepMax)
	}
	c.confirmedAt = at
}
