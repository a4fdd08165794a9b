package broker

import (
	"math"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// If most wall clocks are far from the virtual clock, the leader does not slew that clock, but
// sets it in one step. docs/design/clock.md has the rule and its cases.

// clockStepper holds the leader's state for steps of the virtual clock.
type clockStepper struct {
	probation clock.Probation // used only by the leader's main goroutine

	// mu guards the other fields, and makes a step atomic for the entries that are being sealed.
	mu    sync.Mutex
	count uint64 // the number of the last step
	// agreedIndex is the last entry that had been applied while the wall clocks were not far off.
	agreedIndex uint64
	clocksAgree bool // as far as the leader has noticed; agreedIndex is then not final
	// pending is the last step until it has been applied. Every entry repeats it until then.
	pending *command.ClockStep
}

// stamp returns the time of the next log entry, and an item that must precede its commands, or
// nil. The time does not include a pending step, so that only the item moves the state's clock.
func (l *leaderState) stamp() (millis int64, item []byte) {
	l.stepper.mu.Lock()
	defer l.stepper.mu.Unlock()
	nowMillis := l.clock.NowMillis()
	// The leader's own clock shows a step at once. The median shows it only after a second.
	if l.node.isOwnClockFarOff(nowMillis) {
		l.noteAgreementLocked(false)
	}
	if l.stepper.pending == nil {
		return nowMillis, nil
	}
	step := *l.stepper.pending
	step.ToMillis = nowMillis
	return 0, command.AppendClockStep(nil, step)
}

func (l *leaderState) clockReading() clock.Reading {
	l.stepper.mu.Lock()
	defer l.stepper.mu.Unlock()
	return clock.Reading{Term: l.term, Millis: l.clock.NowMillis(), Steps: l.stepper.count, AgreedIndex: l.stepper.agreedIndex}
}

// followWallClocks moves the virtual clock toward the median of the wall clocks. isFarOff says
// whether most of them are far from it.
func (l *leaderState) followWallClocks(medianMillis int64, isFarOff bool) {
	state, nowMillis := l.node.stateClock(), l.clock.NowMillis()
	isAhead := isFarOff && medianMillis > nowMillis
	l.noteApplied(state.Steps, !isFarOff && !l.node.isOwnClockFarOff(nowMillis))
	if isAhead {
		l.clock.Steer(nowMillis)
		l.watchStep(medianMillis, nowMillis)
		return
	}
	l.stepper.probation.Reset()
	l.node.recentSuspension() // It must be sampled regularly.
	isPaused := nowMillis < state.PausedUntilMillis
	if isFarOff && isPaused && medianMillis > state.PausedFromMillis-clock.FarOff.Milliseconds() {
		l.node.logger.Warn("undoing the step of the cluster's clock; the nodes' clocks have gone back",
			"step_millis", medianMillis-nowMillis)
		l.step(command.StepBack, max(medianMillis, state.PausedFromMillis))
		return
	}
	l.clock.Steer(medianMillis)
}

// noteApplied ends a pending step that the state has taken. clocksAgree says whether the wall
// clocks are near the virtual clock, so that the messages so far have the right deadlines.
func (l *leaderState) noteApplied(steps uint64, clocksAgree bool) {
	l.stepper.mu.Lock()
	defer l.stepper.mu.Unlock()
	if steps >= l.stepper.count {
		l.stepper.pending = nil
	}
	l.noteAgreementLocked(clocksAgree)
}

// noteAgreementLocked advances agreedIndex up to the moment at which the clocks stop agreeing.
func (l *leaderState) noteAgreementLocked(clocksAgree bool) {
	if clocksAgree || l.stepper.clocksAgree {
		l.stepper.agreedIndex = l.node.applied.get()
	}
	l.stepper.clocksAgree = clocksAgree
}

// watchStep follows wall clocks that are far ahead, once that has lasted long enough.
func (l *leaderState) watchStep(medianMillis, nowMillis int64) {
	step, logger := millisDuration(medianMillis-nowMillis), l.node.logger
	isNew := !l.stepper.probation.IsWatching()
	switch {
	case l.stepper.probation.Passes(step, l.node.recentSuspension()):
		logger.Warn("setting the cluster's clock forward to the nodes' clocks", "step", step)
		l.step(command.StepForward, medianMillis)
	case isNew:
		logger.Warn("the nodes' clocks are far ahead of the cluster's clock; not following them yet", "step", step)
	}
}

// pauseTimers keeps the time that the cluster was down from expiring or releasing anything, until
// the wall clocks have had time to be corrected. The virtual clock is already at toMillis.
func (l *leaderState) pauseTimers(fromMillis, toMillis int64) {
	if l.node.FeatureLevel() < feature.ClockSteps {
		return
	}
	var dueMillis int64
	l.node.replica.view(func(s *fsm.State) { dueMillis = s.EarliestDueMillis() })
	if dueMillis < toMillis {
		// An idle cluster writes no entries, so it may have been running until this deadline.
		fromMillis = max(fromMillis, dueMillis)
	}
	pause := clock.PauseFor(millisDuration(toMillis - fromMillis))
	if dueMillis < toMillis && pause >= time.Second {
		l.node.logger.Info("overdue timers are paused in case the nodes' clocks are wrong", "pause", pause)
	}
	l.stepper.count++
	l.stepper.pending = &command.ClockStep{
		Number: l.stepper.count, Kind: command.StepAndPause, PauseMillis: uint32(pause.Milliseconds()),
	}
}

// step sets the virtual clock, and returns the number of steps that the state must reach. ok is
// false if an earlier step has not been applied yet. Below feature.ClockSteps, the clock can only
// go forward, which needs no item.
func (l *leaderState) step(kind command.ClockStepKind, toMillis int64) (number uint64, ok bool) {
	hasSteps, applied := l.node.FeatureLevel() >= feature.ClockSteps, l.node.stateClock().Steps
	s := &l.stepper
	s.mu.Lock()
	if ok = applied >= s.count; ok {
		l.clock.Set(toMillis)
	}
	if ok && hasSteps {
		s.count++
		s.pending = &command.ClockStep{Number: s.count, Kind: kind, LateIndex: s.agreedIndex}
	}
	number = s.count
	s.mu.Unlock()
	l.propose(command.AppendTick(nil), "tick") // An idle cluster would seal no entry.
	return number, ok
}

func (n *Node) isOwnClockFarOff(millis int64) bool {
	return millisDuration(n.cfg.Clock.Now().UnixMilli()-millis).Abs() >= clock.FarOff
}

// recentSuspension returns how long this machine was suspended, if it has just resumed.
func (n *Node) recentSuspension() time.Duration {
	if machine, ok := n.cfg.Clock.(interface{ Suspended() time.Duration }); ok {
		return n.suspensions.Observe(machine.Suspended())
	}
	return 0
}

// Suspended returns how long the machine has been suspended since it booted.
func (SystemClock) Suspended() time.Duration { return clock.SuspendedTotal() }

// millisDuration converts the distance between two clocks, which may exceed a time.Duration.
func millisDuration(millis int64) time.Duration {
	const limit = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(millis, -limit), limit)) * time.Millisecond
}
