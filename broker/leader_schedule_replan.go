package broker

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/broker/cron"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// A schedule's next run is stored in advance, and may follow zone rules that have changed since.
// NextRun corrects a stored time that is too early, and this file corrects one that is too late.
// The state machine accepts the second correction from feature level 5 on.

// replanIntervalMillis is how often the leader compares the stored times with its zone rules.
const replanIntervalMillis = 60_000

// replan moves the stored runs that are too late, unless it has checked them recently.
func (s *scheduler) replan() {
	nowMillis := s.clock.NowMillis()
	waitMillis := s.replanDueMillis - nowMillis // above the interval if the clock has gone back
	isRecent := waitMillis > 0 && waitMillis <= replanIntervalMillis
	if isRecent || s.node.FeatureLevel() < feature.Level5 {
		return
	}
	s.replanDueMillis = nowMillis + replanIntervalMillis
	var active []fsm.ScheduleView
	s.node.replica.view(func(state *fsm.State) { active = state.DueSchedules(math.MaxInt64) })
	for batch := range slices.Chunk(active, scheduleBatchMax) {
		var fires []*command.FireSchedule
		for i := range batch {
			if fire := replanCommand(&batch[i], nowMillis); fire != nil {
				fires = append(fires, fire)
			}
		}
		if err := s.fire(fires); err != nil {
			s.node.logger.Debug("moving the next runs of schedules failed", "error", err)
			return
		}
	}
}

// replanCommand returns the command that moves a stored run to an earlier time, or nil.
func replanCommand(sc *fsm.ScheduleView, nowMillis int64) *command.FireSchedule {
	if sc.Zone == "UTC" || sc.NextMillis <= nowMillis {
		return nil
	}
	plan, err := cron.Parse(sc.Cron, sc.Zone)
	if err != nil {
		return nil // fireDue reports it.
	}
	next := plannedRun(plan, sc)
	if next.UnixMilli() <= nowMillis || next.UnixMilli() >= sc.NextMillis {
		return nil
	}
	return &command.FireSchedule{
		VHost: sc.VHost, Name: sc.Name, Version: sc.Version, StoredMillis: sc.NextMillis, NextMillis: next.UnixMilli(),
	}
}
