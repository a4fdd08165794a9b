package kernel

// Pause describes the last step forward of the clock. If the leader could not verify that step, the
// deadlines that it has skipped wait until UntilMillis, so that it can be undone without harm.
type Pause struct {
	FromMillis, ToMillis int64 // the step
	UntilMillis          int64
}

// IsPaused reports whether the deadlines that the last step has skipped must still wait.
func (e *Env) IsPaused() bool { return e.Pause.UntilMillis > max(e.NowMillis, 0) }

// PausedUntil returns the time at which a deadline takes effect.
func (e *Env) PausedUntil(deadlineMillis int64) int64 {
	if deadlineMillis < e.Pause.ToMillis && e.IsPaused() {
		return e.Pause.UntilMillis
	}
	return deadlineMillis
}

// ExpiryMillis returns the time by which a retention period is judged. During a pause, that is the
// time before the step.
func (e *Env) ExpiryMillis() int64 {
	if e.IsPaused() {
		return e.Pause.FromMillis
	}
	return e.NowMillis
}

// ArmExpiry is like Arm, for a deadline that is compared with ExpiryMillis.
func (e *Env) ArmExpiry(t Timed, deadlineMillis int64) {
	if e.IsPaused() && deadlineMillis > e.Pause.FromMillis {
		deadlineMillis = max(deadlineMillis, e.Pause.UntilMillis)
	}
	e.Arm(t, deadlineMillis)
}

// SetBack is a step of the clock to an earlier time.
type SetBack struct{ FromMillis, ToMillis int64 }

// Of returns what a time of the old clock becomes. A deadline keeps its distance from the present,
// and an event that would lie in the future moves to the present. Earlier times do not change, so
// the order of any two times is never reversed.
func (b SetBack) Of(millis int64) int64 {
	if millis <= b.ToMillis {
		return millis
	}
	return max(b.ToMillis, millis-(b.FromMillis-b.ToMillis))
}

// Apply replaces each of the times with the result of Of.
func (b SetBack) Apply(times ...*int64) {
	for _, millis := range times {
		*millis = b.Of(*millis)
	}
}
