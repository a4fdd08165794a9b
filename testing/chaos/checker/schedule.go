package checker

import (
	"maps"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// scheduleChecker checks that a schedule publishes each run exactly once, and leaves out runs only
// during an outage. After an outage, the latest run that is due replaces the earlier ones.
//
// Apart from checkTrueTime, it compares only times that the broker reported, so clock skew cannot
// mislead it. A node may report an old status, but every status was true once: its counters must
// match the runs up to its last run. A second copy of a run is found either by its deliveries or,
// if lost deliveries hide it, by those counters.
type scheduleChecker struct {
	findings
	began     time.Time // of the history; zero if it is unknown
	drain     drainState
	schedules map[string]*scheduleRecord
	copies    table[copyCounter]
}

// scheduleRecord holds what is known about one schedule.
type scheduleRecord struct {
	name         string
	periodMillis int64
	dues         []int64          // of all deliveries; Finish sorts them and removes repetitions
	statuses     []reportedStatus // one for each value of Runs, in increasing order
	paused       bool             // the last status is final
	idle         idleTimer
}

// runsWithoutOutage is the number of runs of one schedule which shows that the cluster could have
// run another. One or two do not, because a leader may fail between the proposals for two
// schedules.
const runsWithoutOutage = 3

type reportedStatus struct {
	history.ScheduleStatus
	index uint64
}

func newScheduleChecker(w *history.Workload, h *history.Header) *scheduleChecker {
	c := &scheduleChecker{findings: newFindings("schedule", w.Name), began: h.Began, drain: newDrainState(w), schedules: map[string]*scheduleRecord{}}
	for name, period := range w.PeriodsMillis {
		c.schedules[name] = &scheduleRecord{name: name, periodMillis: period}
	}
	return c
}

// Observe implements Checker.
func (c *scheduleChecker) Observe(e *history.Event) {
	s := c.schedules[e.Value.Key]
	switch {
	case e.F == "phase":
		for _, s := range c.schedules {
			s.idle.observe(e)
		}
	case e.Workload != c.workload:
	case e.F == "left":
		c.drain.observe(e)
	case e.F == "deliver" && (s == nil || e.Value.DueMillis == 0):
		c.addAnomaly(Anomaly{Kind: Phantom, ID: e.Value.ID, Index: e.Index}, "was delivered from %s, but is not a run of any schedule", e.Value.Queue)
	case e.F == "deliver":
		s.dues = append(s.dues, e.Value.DueMillis)
		c.checkTrueTime(e)
		c.countCopies(e)
	case e.F == "ack":
		c.countCopies(e)
	case e.F == "schedule" && s != nil && e.Value.Schedule != nil:
		c.observeStatus(s, e)
	}
}

// clockErrorMax is how far the clocks of an attached cluster may be ahead of this machine's.
const clockErrorMax = time.Minute

// checkTrueTime checks that a run was not delivered before it was due on this machine's clock.
func (c *scheduleChecker) checkTrueTime(e *history.Event) {
	early := time.UnixMilli(e.Value.DueMillis).Sub(c.began.Add(time.Duration(e.Time)))
	if !c.began.IsZero() && early > clockErrorMax {
		c.addAnomaly(Anomaly{Kind: Early, ID: e.Value.ID, Index: e.Index},
			"is a scheduled run that was delivered %v before it was due", early.Round(time.Second))
	}
}

func (c *scheduleChecker) countCopies(e *history.Event) {
	if e.Value.ID != 0 && c.copies.at(e.Value.ID).observe(e) {
		c.addAnomaly(Anomaly{Kind: Duplicate, ID: e.Value.ID, Index: e.Index}, "is a scheduled run that was published more than once")
	}
}

func (c *scheduleChecker) observeStatus(s *scheduleRecord, e *history.Event) {
	status := e.Value.Schedule
	if len(s.statuses) == 0 || status.Runs > s.statuses[len(s.statuses)-1].Runs {
		s.statuses, s.idle.since = append(s.statuses, reportedStatus{*status, e.Index}), e.Time
	}
	if s.paused = s.paused || status.Paused; !s.paused && s.idle.isStuck(e.Time) {
		s.idle.running = false
		c.addAnomaly(Anomaly{Kind: Stuck, Index: e.Index}, "the schedule %s did not run for %v without a fault", s.name, stuckAfter)
	}
}

// Finish implements Checker.
func (c *scheduleChecker) Finish() Result {
	var all []*scheduleRecord
	for _, name := range slices.Sorted(maps.Keys(c.schedules)) {
		s := c.schedules[name]
		slices.Sort(s.dues)
		s.dues, all = slices.Compact(s.dues), append(all, s)
	}
	var runs, missed int64
	for _, s := range all {
		if len(s.dues) == 0 || !s.paused {
			c.markUnknown("%s never ran, or its final status is unknown", s.name)
		}
		if c.drain.empty() && s.paused { // Otherwise, a run may not have been delivered yet.
			c.checkGaps(s, all)
			c.checkCounters(s)
		}
		runs, missed = runs+int64(len(s.dues)), missed+s.missedAmong(len(s.dues))
	}
	c.requireDrained(&c.drain)
	if len(all) == 0 {
		c.markUnknown("there were no schedules")
	}
	return c.result("%d runs of %d schedules, and %d missed runs", runs, len(all), missed)
}

// checkGaps checks that the runs are whole periods apart, and that an outage can explain each gap.
func (c *scheduleChecker) checkGaps(s *scheduleRecord, all []*scheduleRecord) {
	for i := 1; i < len(s.dues); i++ {
		from, to := s.dues[i-1], s.dues[i]
		if (to-from)%s.periodMillis != 0 {
			c.addAnomaly(Anomaly{Kind: Phantom}, "the schedule %s has a period of %d ms, but has runs that were due at %d and %d", s.name, s.periodMillis, from, to)
			continue
		}
		for _, other := range all {
			if n := other.runsBefore(to) - other.runsBefore(from+s.periodMillis); n >= runsWithoutOutage {
				c.addAnomaly(Anomaly{Kind: Skipped}, "the schedule %s was due at %d and did not run until %d, although %s ran %d times meanwhile", s.name, from+s.periodMillis, to, other.name, n)
				break
			}
		}
	}
}

// checkCounters compares each status with the runs up to its last one. It stops at the first wrong
// counter, because the later ones repeat the error.
func (c *scheduleChecker) checkCounters(s *scheduleRecord) {
	missedAtFirst := int64(-1) // The first run may replace earlier ones, which leaves no gap.
	for i, status := range s.statuses {
		miscounted := Anomaly{Kind: Miscounted, Index: status.index}
		runs := s.runsBefore(status.LastDueMillis + 1)
		if i == len(s.statuses)-1 {
			runs = len(s.dues) // A paused schedule does not run again.
		}
		if missedAtFirst < 0 && runs > 0 {
			missedAtFirst = max(0, status.Missed-s.missedAmong(runs))
		}
		switch missed := missedAtFirst + s.missedAmong(runs); {
		case status.Runs != int64(runs):
			c.addAnomaly(miscounted, "the schedule %s counted %d runs up to the due time %d, but %d different runs were delivered", s.name, status.Runs, status.LastDueMillis, runs)
			return
		case runs > 0 && status.Missed != missed:
			c.addAnomaly(miscounted, "the schedule %s counted %d missed runs up to the due time %d, but %d were left out", s.name, status.Missed, status.LastDueMillis, missed)
			return
		case status.LastAtMillis < status.LastDueMillis:
			c.addAnomaly(Anomaly{Kind: Early, Index: status.index}, "the schedule %s was due at %d, but ran at %d", s.name, status.LastDueMillis, status.LastAtMillis)
		}
	}
}

// runsBefore returns the number of runs that were due before the given time.
func (s *scheduleRecord) runsBefore(millis int64) int {
	n, _ := slices.BinarySearch(s.dues, millis)
	return n
}

// missedAmong returns the number of due times that are missing between the first n runs.
func (s *scheduleRecord) missedAmong(n int) int64 {
	if n == 0 {
		return 0
	}
	return (s.dues[n-1]-s.dues[0])/s.periodMillis - int64(n-1)
}
