package clock

import (
	"sync"
	"time"
)

const (
	// suspensionRecentFor is how long a suspension explains a step of the wall clocks. It allows
	// for an election after the machine has resumed.
	suspensionRecentFor = time.Minute
	// suspensionMin is above the error of reading two clocks one after the other.
	suspensionMin = time.Second
)

// Suspensions tracks how long this machine has recently been suspended. The zero value is ready to
// use.
type Suspensions struct {
	mu       sync.Mutex
	hasTotal bool
	total    time.Duration
	recent   time.Duration
	at       time.Time // when recent last grew
}

// Observe takes a result of SuspendedTotal, and returns the length of the recent suspensions. It
// must be called regularly, because it cannot tell when a suspension ended.
func (s *Suspensions) Observe(total time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.at) > suspensionRecentFor {
		s.recent = 0
	}
	if growth := total - s.total; s.hasTotal && growth >= suspensionMin {
		s.recent, s.at = s.recent+growth, time.Now()
	}
	s.total, s.hasTotal = total, true
	return s.recent
}
