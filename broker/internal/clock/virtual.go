package clock

import (
	"sync"
	"time"
)

const (
	slewPPMMax  = 10_000          // 1%
	slewHorizon = 5 * time.Second // time in which an offset is corrected, subject to slewPPMMax
)

// Virtual is the clock with which a leader stamps entries during one term.
//
// It follows the monotonic clock, and a wall clock can only change its speed by up to 1%. A wall
// clock that jumps to 2099 therefore expires no messages, and correcting it does not stop time.
type Virtual struct {
	mu      sync.Mutex
	micros  int64     // virtual time in Unix microseconds
	at      time.Time // when micros was current; only its monotonic reading is used
	slewPPM int64     // deviation from the monotonic clock's speed, in parts per million
}

// NewVirtual returns a clock that starts at the given Unix time.
func NewVirtual(startMillis int64) *Virtual {
	return &Virtual{micros: startMillis * 1000, at: time.Now()}
}

// NowMillis returns the virtual time in Unix milliseconds.
func (c *Virtual) NowMillis() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	return c.micros / 1000
}

// Set makes the clock jump to a Unix time, and ends its slewing.
func (c *Virtual) Set(millis int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.micros, c.at, c.slewPPM = millis*1000, time.Now(), 0
}

// Steer adjusts the clock's speed so that it approaches targetMillis.
func (c *Virtual) Steer(targetMillis int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance()
	offsetMillis := targetMillis - c.micros/1000
	ppm := offsetMillis * 1_000_000 / slewHorizon.Milliseconds()
	c.slewPPM = min(max(ppm, -slewPPMMax), slewPPMMax)
}

// advance brings micros up to date. Time never runs backward, because the slew is far below 100%.
func (c *Virtual) advance() {
	now := time.Now()
	elapsed := max(0, now.Sub(c.at).Microseconds())
	c.at = c.at.Add(time.Duration(elapsed) * time.Microsecond) // keep fractions of a microsecond
	c.micros += elapsed + elapsed/1000*c.slewPPM/1000
}
