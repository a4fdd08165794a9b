package findings

import (
	"slices"
	"time"
)

// reading is the state of something that fills and drains, such as a backlog or a disk.
type reading struct {
	level   int64 // how much it holds
	arrived int64 // how much has ever been added
}

// change is the difference between two readings.
type change struct {
	reading
	span time.Duration
}

func (c change) perSecond(n int64) float64 {
	if c.span <= 0 {
		return 0
	}
	return float64(n) / c.span.Seconds()
}

func (c change) growth() float64     { return c.perSecond(c.level) }
func (c change) arrivals() float64   { return c.perSecond(c.arrived) }
func (c change) departures() float64 { return c.perSecond(max(c.arrived-c.level, 0)) }

// trend holds recent readings. An object that does not change needs only two of them.
type trend struct {
	samples []sample // oldest first
	current sample
}

type sample struct {
	reading
	atMillis int64
}

// trendSamples is about the number of samples that cover a trend's horizon.
const trendSamples = 60

// record adds a reading, and forgets those that are older than the horizon.
func (t *trend) record(now time.Time, r reading, horizon time.Duration) {
	// The counters restart when a snapshot is restored, and a clock can be set back. The estimate
	// of another node's clock also steps back a little whenever a heartbeat is late.
	atMillis := max(now.UnixMilli(), t.current.atMillis)
	if r.arrived < t.current.arrived || atMillis-now.UnixMilli() > workInterval.Milliseconds() {
		t.samples, atMillis = nil, now.UnixMilli()
	}
	t.current = sample{reading: r, atMillis: atMillis}
	n := len(t.samples)
	switch {
	case n >= 2 && t.samples[n-1].reading == r && t.samples[n-2].reading == r:
		t.samples[n-1] = t.current
	case n == 0 || t.current.atMillis-t.samples[n-1].atMillis >= horizon.Milliseconds()/trendSamples:
		t.samples = append(t.samples, t.current)
	}
	for len(t.samples) > 1 && t.samples[1].atMillis <= t.current.atMillis-horizon.Milliseconds() {
		t.samples = slices.Delete(t.samples, 0, 1)
	}
}

// restart forgets all readings but the current one.
func (t *trend) restart() { t.samples = append(t.samples[:0], t.current) }

// over returns the change during the last window. Its span is shorter if the trend has no reading
// from the start of the window.
func (t *trend) over(window time.Duration) change {
	startMillis := t.current.atMillis - window.Milliseconds()
	i := slices.IndexFunc(t.samples, func(s sample) bool { return s.atMillis >= startMillis })
	if i < 0 {
		return change{}
	}
	from := t.samples[i]
	if i > 0 && t.samples[i-1].reading == from.reading {
		from.atMillis = startMillis
	}
	return change{
		reading: reading{level: t.current.level - from.level, arrived: t.current.arrived - from.arrived},
		span:    time.Duration(t.current.atMillis-from.atMillis) * time.Millisecond,
	}
}

// A backlog is evaluated over half of the time that its oldest message has waited, within these
// bounds. The window thus begins after the arrival of a spike, which therefore counts as draining.
const (
	backlogWindowMin = 10 * time.Second
	backlogHorizon   = 2 * time.Minute
)

// backlogChange returns the change of a backlog whose oldest message has the given age, and whether
// the backlog is overloaded: messages keep arriving, and it does not shrink. A backlog that was
// overloaded stays so until it shrinks by more than 5% of the arrivals.
func (t *trend) backlogChange(age time.Duration, wasOverloaded bool) (_ change, overloaded bool) {
	window := min(max(age/2, backlogWindowMin), backlogHorizon)
	whole, recent := t.over(window), t.over(window/2)
	if wasOverloaded {
		shrinks := -whole.level > max(whole.arrived/20, 1) && recent.level <= 0
		return whole, !shrinks
	}
	return whole, whole.span >= backlogWindowMin/2 && recent.arrived > 0 && recent.level >= 0 && whole.level >= 0
}

// Storage is forecast from steady growth over a minute or more, and for at most forecastReach times
// as long as that growth has been observed. A burst therefore raises no finding.
const (
	forecastSpanMin = time.Minute
	storageHorizon  = 10 * time.Minute
	forecastReach   = 60
)

// steadyGrowth returns the change over the longest of a few windows in which the level has risen
// throughout. Its rate is that of the recent part of that window. Growth that was already reported
// only has to continue on the whole.
func (t *trend) steadyGrowth(wasReported bool) (_ change, steady bool) {
	for _, window := range []time.Duration{storageHorizon, 4 * forecastSpanMin, forecastSpanMin * 3 / 2} {
		whole := t.over(window)
		recent, last := t.over(whole.span*2/3), t.over(whole.span/3)
		leastThird := min(whole.level-recent.level, recent.level-last.level, last.level)
		if whole.span >= forecastSpanMin && leastThird > 0 && leastThird >= whole.level/12 {
			whole.level = int64(recent.growth() * whole.span.Seconds())
			return whole, true
		}
	}
	lately := t.over(4 * forecastSpanMin)
	if !wasReported || lately.level <= 0 {
		return change{}, false
	}
	whole := t.over(storageHorizon)
	whole.level = int64(lately.growth() * whole.span.Seconds())
	return whole, true
}

// forecast returns when growth uses up the room that is left, and whether that is within the
// forecast's range. The limit is wider for a forecast that was already reported.
func forecast(growth change, room int64, wasReported bool) (left time.Duration, soon bool) {
	left = timeToCover(float64(room), growth.growth())
	reach := forecastReach * growth.span
	if wasReported {
		reach *= 2
	}
	return left, left <= reach
}
