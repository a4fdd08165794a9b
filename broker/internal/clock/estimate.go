package clock

import (
	"cmp"
	"sync"
	"time"
)

// Reading is the time on the virtual clock of a term's leader, or a lower bound for it. Nodes
// exchange readings in their heartbeats. The zero value means that there is no reading.
type Reading struct {
	Term   uint64 `json:"term"`
	Millis int64  `json:"millis"`
	// Steps is the number of the clock's last step. Times before and after a step are not related.
	Steps uint64 `json:"steps,omitempty"`
	// AgreedIndex is the last log entry that was applied while the wall clocks were not far off.
	AgreedIndex uint64 `json:"agreed,omitempty"`
}

// Estimate is a node's lower bound for the virtual clock of the most recent leader. The zero value
// is ready to use.
//
// A new leader that continues from its Estimate sets the time back by the transmission delay of a
// reading. It never sets the time forward, which would release delayed messages early.
type Estimate struct {
	mu   sync.Mutex
	last Reading
	at   time.Time // when last was received
}

// Observe records a reading that came from the leader, directly or through another node. It ignores
// a reading that is from an older term or step, or so far behind the last one that it must have
// been delayed.
//
// It does not compare the reading with the estimate. The leader may steer toward another time than
// this node expects, because it knows other wall clocks. The estimate would then run ahead, and no
// later reading could correct it.
func (e *Estimate) Observe(r Reading) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	order := cmp.Or(cmp.Compare(r.Term, e.last.Term), cmp.Compare(r.Steps, e.last.Steps))
	agreedIndex := max(e.last.AgreedIndex, r.AgreedIndex)
	if order > 0 || order == 0 && r.Millis >= e.slowestMillisAt(now) {
		e.last, e.at = r, now
	}
	e.last.AgreedIndex = agreedIndex
}

// Now returns a lower bound for the current virtual time, or the zero Reading if no recent reading
// exists. wallMillis is the wall clock time toward which the leader steers its clock.
func (e *Estimate) Now(wallMillis int64) Reading {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	if e.last.Term == 0 || now.Sub(e.at) > readingAgeMax {
		return Reading{}
	}
	reading := e.last
	reading.Millis = e.millisAt(now, wallMillis)
	return reading
}

// millisAt extrapolates the last reading. It assumes that a virtual clock that is ahead of the wall
// clocks runs at its slowest speed until they have caught up.
func (e *Estimate) millisAt(now time.Time, wallMillis int64) int64 {
	steadyMillis := e.last.Millis + now.Sub(e.at).Milliseconds()
	return min(steadyMillis, max(e.slowestMillisAt(now), wallMillis))
}

// slowestMillisAt extrapolates the last reading at the lowest speed of a virtual clock. It rounds
// down, so that the readings of such a clock are not taken for delayed ones.
func (e *Estimate) slowestMillisAt(now time.Time) int64 {
	elapsedMicros := now.Sub(e.at).Microseconds()
	return e.last.Millis + (elapsedMicros-elapsedMicros*slewPPMMax/1_000_000)/1000
}
