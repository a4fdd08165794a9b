package fsm

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// The virtual clock normally follows the times of the log entries. If it is far from the wall
// clocks, the leader proposes a step instead. docs/design/clock.md has the rules for that.

// clockSteps is what the state remembers about the steps of its clock, apart from kernel.Pause.
type clockSteps struct {
	count uint64
	// deliveryBefore is the last delivery ID before the step in kernel.Pause. Waits with a higher
	// ID began after that step.
	deliveryBefore uint64
}

// ClockView describes the virtual clock.
type ClockView struct {
	NowMillis int64
	Steps     uint64 // the number of the last step
	// PausedUntilMillis is when the timers that the last step has made due will run, or 0 if they
	// are not paused. PausedFromMillis is the time before that step.
	PausedFromMillis, PausedUntilMillis int64
}

// Clock returns the state of the virtual clock.
func (s *State) Clock() ClockView {
	view := ClockView{NowMillis: s.env.NowMillis, Steps: s.clockSteps.count}
	if s.env.IsPaused() {
		view.PausedFromMillis, view.PausedUntilMillis = s.env.Pause.FromMillis, s.env.Pause.UntilMillis
	}
	return view
}

// EarliestDueMillis returns the earliest deadline of any message, object or schedule, even if it is
// paused. It returns math.MaxInt64 if there is none.
func (s *State) EarliestDueMillis() int64 {
	earliest := int64(math.MaxInt64)
	if millis, ok := s.store.NextDue(); ok {
		earliest = millis
	}
	if millis, ok := s.env.Timers.Earliest(); ok {
		earliest = min(earliest, millis)
	}
	return min(earliest, s.schedules.EarliestRunMillis())
}

// AreJobsPaused reports whether a message or a schedule is waiting for the end of a pause.
func (s *State) AreJobsPaused() bool {
	runMillis := s.schedules.EarliestRunMillis()
	return s.areMessagesPaused() || s.env.PausedUntil(runMillis) != runMillis
}

// StreamsAhead returns the number of streams and partitions whose last record is later than
// nowMillis and the state's own time, because the clock has been set back since.
func (s *State) StreamsAhead(nowMillis int64) (count int) {
	for _, p := range s.streams.all {
		if p.log.View().LastMillis() > max(nowMillis, s.env.NowMillis) {
			count++
		}
	}
	return count
}

// stepClock applies an ItemClockStep.
func (s *State) stepClock(step *command.ClockStep) {
	if s.env.Level < feature.ClockSteps {
		return
	}
	if step.Number <= s.clockSteps.count {
		s.setTime(max(s.env.NowMillis, step.ToMillis))
		return
	}
	s.clockSteps.count = step.Number
	if step.Kind == command.StepBack && step.ToMillis < s.env.NowMillis {
		s.setClockBack(kernel.SetBack{FromMillis: s.env.NowMillis, ToMillis: step.ToMillis})
		return
	}
	fromMillis := max(s.env.NowMillis, 0)
	toMillis := max(fromMillis, step.ToMillis)
	if step.Kind == command.StepAndPause {
		s.beginPause(fromMillis, toMillis, int64(step.PauseMillis))
		return
	}
	s.endPause()
	if toMillis == fromMillis {
		return
	}
	if step.LateIndex < s.applied {
		s.postponeLateArrivals(step.LateIndex, toMillis-fromMillis)
	}
	s.beginPause(fromMillis, toMillis, 0) // An operator may undo this step too.
}

func (s *State) setTime(nowMillis int64) {
	s.env.NowMillis = nowMillis
	s.store.SetTime(nowMillis)
}

// beginPause sets the clock forward, and pauses the deadlines that this skips. A step during a
// pause extends the earlier step, which has not been verified either.
func (s *State) beginPause(fromMillis, toMillis, pauseMillis int64) {
	wasPaused := s.env.IsPaused()
	if wasPaused {
		fromMillis = s.env.Pause.FromMillis
	} else {
		s.clockSteps.deliveryBefore = s.lastDelivery
	}
	untilMillis := max(kernel.AddMillis(toMillis, pauseMillis), s.env.Pause.UntilMillis)
	s.env.Pause = kernel.Pause{FromMillis: fromMillis, ToMillis: toMillis, UntilMillis: untilMillis}
	s.setTime(toMillis)
}

// endPause lets the paused deadlines take effect now.
func (s *State) endPause() {
	if !s.env.IsPaused() {
		return
	}
	s.recheckPausedDeadlines()
	s.env.Pause.UntilMillis = s.env.NowMillis
}

// recheckPausedDeadlines makes the objects that use Env.ArmExpiry set their deadlines again.
func (s *State) recheckPausedDeadlines() {
	for _, t := range slices.Clone(s.env.Timers) {
		switch t.(type) {
		case *queue, *idWindow, *producer, *batch.Batch, *consumergroup.Group:
			s.env.Arm(t, s.env.NowMillis)
		}
	}
}

// areMessagesPaused reports whether the earliest deadline of a message is paused. The later ones
// then wait too, so that they take effect in order.
func (s *State) areMessagesPaused() bool {
	if !s.env.IsPaused() {
		return false
	}
	millis, ok := s.store.NextDue()
	return ok && millis < s.env.Pause.ToMillis
}

// appendMillis returns the time of a record that is appended now. The times in a stream never
// decrease, even if the clock has been set back.
func (s *State) appendMillis(p *partition) int64 {
	if s.clockSteps.count == 0 {
		return s.env.NowMillis
	}
	return max(s.env.NowMillis, p.log.View().LastMillis())
}

func (s *State) encodeClockSteps() (value []byte) {
	if s.clockSteps.count == 0 {
		return nil
	}
	value = record.PutUint(record.PutUint(nil, s.clockSteps.count), s.clockSteps.deliveryBefore)
	pause := s.env.Pause
	return record.PutInt(record.PutInt(record.PutInt(value, pause.FromMillis), pause.ToMillis), pause.UntilMillis)
}

func (r *restorer) clockSteps() {
	r.s.clockSteps = clockSteps{count: r.Uint(math.MaxUint64), deliveryBefore: r.Uint(math.MaxUint64)}
	r.s.env.Pause = kernel.Pause{FromMillis: r.Int(), ToMillis: r.Int(), UntilMillis: r.Int()}
	if r.s.clockSteps.count == 0 {
		r.Fail(record.ErrValue)
	}
}
