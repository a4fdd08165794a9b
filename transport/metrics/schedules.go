package metrics

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// collectSchedules reports totals over all schedules. Only the leader calls it. The metrics have no
// names of schedules or virtual hosts, because /metrics needs no login.
func (e *Exporter) collectSchedules(s *scrape) {
	var sum fsm.ScheduleTotals
	var due []fsm.ScheduleView
	now := time.Now().UnixMilli()
	e.node.View(func(state *fsm.State) {
		for _, t := range state.ScheduleTotals() {
			sum.Schedules += t.Schedules
			sum.Paused += t.Paused
			sum.Failing += t.Failing
		}
		due = state.DueSchedules(now)
	})
	// This can read zone files, so it does not belong inside View.
	overdue := ageSeconds(now, broker.EarliestRunMillis(due))
	s.gauge("triagemq_schedules", "Schedules in the cluster.", float64(sum.Schedules))
	s.gauge("triagemq_schedules_paused", "Schedules that are paused.", float64(sum.Paused))
	s.gauge("triagemq_schedules_failing", "Schedules that are not paused and whose last run failed.", float64(sum.Failing))
	s.gauge("triagemq_schedules_overdue_seconds", "Time since the earliest run that is due and has not happened, or 0 if there is none.", overdue)
}
