package clock

import (
	"slices"
	"sync"
	"time"
)

// FarOff is the difference from which two clocks are considered to disagree, and not merely to be
// imprecise.
const FarOff = 10 * time.Second

const (
	// readingAgeMax is how long a reading is extrapolated. A clock that has been corrected in the
	// meantime normally produces a new reading much sooner.
	readingAgeMax = 10 * time.Minute
	// readingPreferredFor is how long a reading is preferred to later ones that were delayed more.
	readingPreferredFor = 2 * time.Minute
)

// Peers tracks the wall clocks of the other nodes. The zero value is ready to use.
type Peers struct {
	mu       sync.Mutex
	readings map[string]wallReading // by server ID
}

type wallReading struct {
	millis int64
	at     time.Time // when the reading was received, by the local monotonic clock
}

// Observe records a reading of a node's wall clock.
//
// A reading is behind by its transmission delay, which is long if either node was paused or busy.
// Observe therefore keeps the least delayed of the recent readings. An apparent delay of FarOff or
// more is not a slow message but a clock that was set back, so such a reading is accepted.
func (p *Peers) Observe(node string, millis int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.readings == nil {
		p.readings = map[string]wallReading{}
	}
	now := time.Now()
	if r, ok := p.readings[node]; ok && now.Sub(r.at) < readingPreferredFor {
		extraDelay := time.Duration(r.millis-millis)*time.Millisecond + now.Sub(r.at)
		if extraDelay > 0 && extraDelay < FarOff {
			return
		}
	}
	p.readings[node] = wallReading{millis: millis, at: now}
}

// Now returns the current wall clock time, in Unix milliseconds, of each of the given nodes that
// has a recent reading.
func (p *Peers) Now(nodes []string) map[string]int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	millis := make(map[string]int64, len(nodes))
	for _, node := range nodes {
		if r, ok := p.readings[node]; ok && now.Sub(r.at) <= readingAgeMax {
			millis[node] = r.millis + now.Sub(r.at).Milliseconds()
		}
	}
	return millis
}

// Median returns the median of a non-empty list of times. Of two middle values it returns the
// earlier one, because a fast clock expires messages too soon, while a slow one only delays timers.
func Median(millis []int64) int64 {
	sorted := slices.Sorted(slices.Values(millis))
	return sorted[(len(sorted)-1)/2]
}

// IsFarOff reports whether a majority of the wall clocks is at least FarOff from a time, all in the
// same direction. One of two clocks is not enough, because it may be the wrong one.
func IsFarOff(millis int64, walls []int64) bool {
	ahead, behind := 0, 0
	for _, wall := range walls {
		switch {
		case wall-millis >= FarOff.Milliseconds():
			ahead++
		case millis-wall >= FarOff.Milliseconds():
			behind++
		}
	}
	return max(ahead, behind) > len(walls)/2
}

// Agreed returns the median of the known wall clocks of a number of voters. ok is false unless a
// majority of all voters is within FarOff of it.
func Agreed(walls []int64, voters int) (millis int64, ok bool) {
	if len(walls) == 0 {
		return 0, false
	}
	millis = Median(walls)
	near := 0
	for _, wall := range walls {
		if !IsFarOff(millis, []int64{wall}) {
			near++
		}
	}
	return millis, near > voters/2
}
