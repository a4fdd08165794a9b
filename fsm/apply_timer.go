package fsm

import "github.com/triagemq/triagemq/fsm/internal/kernel"

// timed is an object of this package that may have a deadline.
type timed interface {
	kernel.Timed
	// onDeadline is called when the deadline has passed, after it has been disarmed.
	onDeadline(s *State)
}

// NextDeadline returns the earliest time at which a Tick item in the log would have work to do. ok
// is false if there is no such time. Continuations, the bulk work left over from earlier log
// entries, are due immediately unless they wait for an alarm to end.
func (s *State) NextDeadline() (millis int64, ok bool) {
	if s.timersArePaused() {
		return 0, false
	}
	for _, cont := range s.continuations {
		if !s.waitsForAlarm(cont) {
			return s.env.NowMillis, true
		}
	}
	millis, ok = s.store.NextDue()
	millis = s.env.PausedUntil(millis)
	if earliest, armed := s.env.Timers.Earliest(); armed && (!ok || earliest < millis) {
		millis, ok = earliest, true
	}
	return millis, ok
}

// tick runs the continuations and fires the deadlines that have passed.
func (s *State) tick() {
	if s.timersArePaused() {
		return
	}
	s.runContinuations(beforeDeadlines)
	for s.env.Budget > 0 && len(s.env.Timers) > 0 && s.env.Timers[0].TimerState().DeadlineMillis <= s.env.NowMillis {
		t := s.env.Timers[0]
		s.env.Disarm(t)
		s.progress.timer = currentTimer{deadline: t}
		s.fire(t)
		s.progress.timer = currentTimer{}
	}
	s.dropUnackedIndexes()
	s.runContinuations(afterDeadlines)
}

// fire passes a deadline to the owner of its object.
func (s *State) fire(t kernel.Timed) {
	for i := range laterKinds {
		if fire := laterKinds[i].fire; fire != nil && fire(s, t) {
			return
		}
	}
	t.(timed).onDeadline(s)
}
