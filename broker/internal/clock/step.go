package clock

import "time"

const (
	// StepProbation is how long an ordinary step of the wall clocks must last.
	StepProbation = time.Minute
	// StepPlausibleMax is the largest ordinary step. It covers a weekend or a short holiday.
	StepPlausibleMax = 7 * 24 * time.Hour
	// PauseMax is how long timers wait after a start, if they are overdue by more than
	// StepPlausibleMax. That leaves a machine that has just booted time to synchronize its clock.
	PauseMax = 10 * time.Minute

	// pauseDivisor keeps the pause after a short outage from being noticeable.
	pauseDivisor = 60
)

// PauseFor returns how long timers wait after a start of the cluster, if the earliest is overdue by
// the given duration.
func PauseFor(overdue time.Duration) time.Duration {
	if overdue > StepPlausibleMax {
		return PauseMax
	}
	return min(overdue/pauseDivisor, StepProbation)
}

// Probation watches a step of the wall clocks while the cluster is running. The zero value is ready
// to use. It is not safe for concurrent use.
type Probation struct {
	step  time.Duration
	since time.Time // zero if no step is being watched
}

// Passes records that the wall clocks are ahead of the virtual clock by step, and reports whether
// the virtual clock should follow them. suspended is how long this machine has recently been
// suspended, which explains a step of that size.
func (p *Probation) Passes(step, suspended time.Duration) bool {
	if p.since.IsZero() || (step-p.step).Abs() >= FarOff {
		p.step, p.since = step, time.Now()
	}
	if step < suspended+FarOff {
		return true
	}
	return step <= StepPlausibleMax && time.Since(p.since) >= StepProbation
}

// IsWatching reports whether Passes has been called since the last Reset.
func (p *Probation) IsWatching() bool { return !p.since.IsZero() }

// Reset forgets the step.
func (p *Probation) Reset() { *p = Probation{} }
