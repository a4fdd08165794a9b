package throttle

import (
	"math"
	"time"
)

// tokens is a balance that grows at a constant rate up to a limit. It may be negative.
type tokens struct {
	balance   float64
	perSecond float64
	limit     float64
}

func (t *tokens) refill(elapsed time.Duration) { t.add(elapsed.Seconds() * t.perSecond) }

func (t *tokens) add(n float64) { t.balance = min(t.balance+n, t.limit) }

func (t *tokens) hasOne() bool { return t.balance >= 1 }

// secondsUntilOne returns how long it takes until the balance is 1.
func (t *tokens) secondsUntilOne() float64 {
	if t.perSecond == 0 {
		return math.Inf(1)
	}
	return max(1-t.balance, 0) / t.perSecond
}
