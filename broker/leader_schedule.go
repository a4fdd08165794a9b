package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/cron"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// The leader executes the runs of schedules. All runs fall on whole seconds of the virtual clock,
// so it looks at its replica once per second and proposes a FireSchedule for each schedule that is
// due. It keeps nothing that matters outside the log. The state machine accepts each run once, so
// a proposal can safely be repeated, or arrive after this node has lost its leadership.

// scheduleBatchMax limits the runs that are proposed together.
const scheduleBatchMax = 128

// scheduler is the state of the leader's schedule task. It only keeps warnings and checks from
// repeating.
type scheduler struct {
	*leaderState
	heldByAlarm bool
	unreadable  map[uint64]bool // versions of the due schedules that this node cannot compute

	replanDueMillis int64
}

// scheduleLoop executes the runs of all schedules until the term ends.
func (l *leaderState) scheduleLoop(<-chan struct{}) {
	s := scheduler{leaderState: l}
	for l.ctx.Err() == nil {
		second := l.clock.NowMillis() / 1000
		s.fireDue()
		s.replan()
		waitMillis := min((second+1)*1000-l.clock.NowMillis(), 1000) // The clock may have gone back.
		timer := time.NewTimer(time.Duration(waitMillis) * time.Millisecond)
		select {
		case <-timer.C:
		case <-l.ctx.Done():
		}
		timer.Stop()
	}
}

// fireDue proposes the runs that are due. Whatever fails is still due in the next round.
func (s *scheduler) fireDue() {
	var due []fsm.ScheduleView
	nowMillis := s.clock.NowMillis()
	s.node.replica.view(func(state *fsm.State) { due = state.DueSchedules(nowMillis) })
	warned := s.unreadable
	s.unreadable = map[uint64]bool{}
	for batch := range slices.Chunk(due, scheduleBatchMax) {
		var fires []*command.FireSchedule
		held := false
		canPublish, _ := s.node.alarms.CanPublish()
		for i := range batch {
			sc := &batch[i]
			fire, err := fireCommand(sc, s.clock.NowMillis())
			switch {
			case err != nil:
				if s.unreadable[sc.Version] = true; !warned[sc.Version] {
					s.node.logger.Error("cannot compute the next run of a schedule", "vhost", sc.VHost, "schedule", sc.Name, "error", err)
				}
			case fire == nil:
			case fire.DueMillis != 0 && !canPublish:
				held = true
			default:
				fires = append(fires, fire)
			}
		}
		s.noteAlarm(held, canPublish)
		if err := s.fire(fires); err != nil {
			s.node.logger.Debug("schedule runs failed", "error", err)
			return
		}
		s.logLostRuns(batch)
	}
}

// noteAlarm warns once when an alarm begins to hold runs back. They wait like any other publisher,
// and count as missed runs when the alarm ends.
func (s *scheduler) noteAlarm(held, canPublish bool) {
	if held && !s.heldByAlarm {
		s.node.logger.Warn("schedules are waiting because an alarm blocks publishers", "reason", s.node.alarms.Reason())
	}
	s.heldByAlarm = held || s.heldByAlarm && !canPublish
}

// fireCommand returns the command for a schedule that has a due run or no stored next run. It
// returns nil if the stored time has come, but is not that of a run (see NextRun).
func fireCommand(sc *fsm.ScheduleView, nowMillis int64) (*command.FireSchedule, error) {
	plan, err := cron.Parse(sc.Cron, sc.Zone)
	if err != nil {
		return nil, err
	}
	c := &command.FireSchedule{VHost: sc.VHost, Name: sc.Name, Version: sc.Version, StoredMillis: sc.NextMillis}
	start, now, next := time.UnixMilli(sc.StartMillis), time.UnixMilli(nowMillis), NextRun(plan, sc)
	if !next.IsZero() && !next.After(now) {
		due, missed := plan.Latest(start, next, now)
		c.DueMillis, c.Missed, next = due.UnixMilli(), missed, plan.Next(start, due)
	}
	if next.IsZero() {
		return nil, errors.New("clock changes skip every time that the cron expression matches")
	}
	if c.DueMillis == 0 && c.StoredMillis != 0 {
		return nil, nil
	}
	c.NextMillis = next.UnixMilli()
	return c, nil
}

// NextRun returns the time of the first run that a schedule has not executed, which may be in the
// past. plan is the schedule's parsed cron expression.
//
// The state machine accepts no run before the stored time, so a run that was planned too late
// keeps that time unless scheduler.replan has moved it.
func NextRun(plan *cron.Plan, sc *fsm.ScheduleView) time.Time {
	next := plannedRun(plan, sc)
	if sc.NextMillis != 0 && sc.NextMillis > next.UnixMilli() {
		return time.UnixMilli(sc.NextMillis).In(plan.Zone())
	}
	return next
}

// plannedRun returns the run that a schedule's stored time stands for. The two differ if an earlier
// leader read the expression or the zone differently. The stored time then stands for the nearest
// run that has not been handled. For example, the old rules ran a daily 09:00 job at 08:00, and
// stored 08:00 tomorrow. Under the new rules, today's 09:00 run looks unhandled, but the stored
// time is nearer to 09:00 tomorrow.
func plannedRun(plan *cron.Plan, sc *fsm.ScheduleView) time.Time {
	start, stored := time.UnixMilli(sc.StartMillis), time.UnixMilli(sc.NextMillis)
	first := plan.Next(start, time.UnixMilli(sc.AfterMillis))
	if first.IsZero() || !first.Before(stored) {
		return first
	}
	before, _ := plan.Latest(start, first, stored)
	after := plan.Next(start, before)
	if !after.IsZero() && after.Sub(stored) < stored.Sub(before) {
		return after
	}
	return before
}

// EarliestRunMillis returns the earliest next run of the schedules that have a stored time, or 0 if
// none has. It reorders the schedules.
func EarliestRunMillis(schedules []fsm.ScheduleView) (earliest int64) {
	// No run is before its stored time, so usually only one expression needs to be parsed.
	slices.SortFunc(schedules, func(a, b fsm.ScheduleView) int { return cmp.Compare(a.NextMillis, b.NextMillis) })
	for i := range schedules {
		sc := &schedules[i]
		if sc.NextMillis == 0 {
			continue
		}
		if earliest != 0 && earliest <= sc.NextMillis {
			break
		}
		next := sc.NextMillis
		if plan, err := cron.Parse(sc.Cron, sc.Zone); err == nil {
			next = NextRun(plan, sc).UnixMilli()
		}
		earliest = min(cmp.Or(earliest, next), next)
	}
	return earliest
}

// fire proposes runs, and waits until this node has applied them.
func (s *scheduler) fire(fires []*command.FireSchedule) error {
	if len(fires) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, proposeTimeout)
	defer cancel()
	_, err := s.node.Operate(ctx, func(ref command.Ref) command.Command {
		last := fires[len(fires)-1]
		last.Ref = ref
		return commandBatch[*command.FireSchedule]{last, fires[:len(fires)-1]}
	})
	if refusal := (*Refusal)(nil); errors.As(err, &refusal) {
		return nil // The schedule has changed in the meantime.
	}
	return err
}

// logLostRuns warns about the schedules whose run has just failed or was skipped, unless the run
// before it had the same outcome.
func (s *scheduler) logLostRuns(before []fsm.ScheduleView) {
	var lost []fsm.ScheduleView
	s.node.replica.view(func(state *fsm.State) {
		for i := range before {
			sc, _ := state.Schedule(before[i].VHost, before[i].Name)
			if outcome := sc.Last.Outcome; outcome != before[i].Last.Outcome && (outcome.Failed() || outcome == fsm.RunSkipped) {
				lost = append(lost, sc)
			}
		}
	})
	for i := range lost {
		sc := &lost[i]
		s.node.logger.Warn("a run of a schedule was not published", "vhost", sc.VHost, "schedule", sc.Name, "outcome", sc.Last.Outcome.String(), "reason", sc.Last.Reason)
	}
}
