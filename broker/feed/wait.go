package feed

import "time"

const (
	// recheckDelay is the longest time between checks of a hold that may have ended.
	recheckDelay = time.Second
	// recheckDivisor shortens that time for a recent hold, to the hold's age divided by this.
	recheckDivisor = 8
)

// signals are what a tenant has seen of the log. A hold can end only when one of them changes, or
// at a time that its stepper asks for.
type signals struct {
	applied uint64 // the index of the last entry
	freed   uint64 // rises whenever the virtual host stores less than before
}

// wait decides when the holds of a feed are checked again. That happens at once if messages have
// left the virtual host. Any other entry could end a hold too, but few do.
type wait struct {
	checks    uint64 // counts the checks, each of which covers all held partitions
	checkedAt time.Time
	seen      signals   // at that time
	isHeld    bool      // the last check has found a hold
	since     time.Time // when the first hold was found or the last one ended, or zero
	wakeAt    time.Time // when a check is needed even if no entry is applied, or zero
}

// endsAt returns the time of the next check, or zero if none is needed so far.
func (w *wait) endsAt(current signals) time.Time {
	switch {
	case !w.isHeld || current == w.seen:
		return w.wakeAt
	case current.freed != w.seen.freed:
		return w.checkedAt
	}
	delay := min(w.checkedAt.Sub(w.since)/recheckDivisor, recheckDelay)
	return earliest(w.wakeAt, w.checkedAt.Add(delay))
}

// beginCheck forgets what the last check has found.
func (w *wait) beginCheck(now time.Time, current signals) {
	*w = wait{checks: w.checks + 1, checkedAt: now, seen: current, since: w.since}
}

// noteHold records that something is held.
func (w *wait) noteHold() {
	w.isHeld = true
	if w.since.IsZero() {
		w.since = time.Now()
	}
}

// noteRelease records that a hold has ended, which makes it likely that the next one is short.
func (w *wait) noteRelease() { w.since = time.Now() }

// wakeBy makes sure that there is a check at the given time.
func (w *wait) wakeBy(t time.Time) { w.wakeAt = earliest(w.wakeAt, t) }

// earliest returns the earlier of two times. A zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// hasCome reports whether t has been reached. A zero time means never.
func hasCome(t, now time.Time) bool { return !t.IsZero() && !t.After(now) }
