package cron

import (
	"math"
	"sort"
	"time"
)

const (
	// searchYears is longer than the longest gap between two matching dates, which is the eight
	// years between the leap days around 2100.
	searchYears = 10
	// libraryYears is how far the library searches at least.
	libraryYears = 5
	// countedMax limits how many missed runs of a cron expression are counted one by one.
	countedMax = 1000
)

// Next returns the first run that is later than after, in the plan's time zone. The runs of an
// interval are whole multiples of it after start, which is rounded down to a second. They therefore
// do not drift, however late each one is executed.
//
// Next returns the zero time if there is no such run. That can happen only if clock changes skip
// every matching time.
func (p *Plan) Next(start, after time.Time) time.Time {
	if p.interval == 0 {
		return p.nextInZone(after.In(p.zone))
	}
	seconds := int64(p.interval / time.Second)
	passed := max(after.Unix()-start.Unix(), 0) / seconds
	return time.Unix(start.Unix()+(passed+1)*seconds, 0).In(p.zone)
}

// Latest returns the last run that is due at now, given the first one that is. It also returns the
// number of runs from first on that precede the result. For a cron expression it counts at most
// countedMax of them, so that a long outage takes no longer to catch up with than a short one.
func (p *Plan) Latest(start, first, now time.Time) (latest time.Time, earlier uint32) {
	if p.interval != 0 {
		earlier := now.Sub(first) / p.interval
		return first.Add(earlier * p.interval), uint32(min(earlier, math.MaxUint32))
	}
	isLast := func(t time.Time) bool {
		next := p.Next(start, t)
		return next.IsZero() || next.After(now)
	}
	for latest = first; earlier < countedMax; earlier++ {
		next := p.Next(start, latest)
		if next.IsZero() || next.After(now) {
			return latest, earlier
		}
		latest = next
	}
	// The last run is the earliest second after which no other run is due.
	from := latest.Unix()
	seconds := sort.Search(int(now.Unix()-from), func(i int) bool { return isLast(time.Unix(from+int64(i), 0)) })
	return time.Unix(from+int64(seconds), 0), earlier
}

// nextInZone searches the zone's periods of constant offset one after another.
func (p *Plan) nextInZone(after time.Time) time.Time {
	// Only wall clock times later than passed can still run.
	passed := wallClock(after)
	if begin, _ := after.ZoneBounds(); !p.everyHour && !begin.IsZero() {
		// If the clock was set back, it has already shown later times.
		if shown := wallClock(begin.Add(-time.Second)); shown.After(passed) {
			passed = shown
		}
	}
	match := p.nextOnWall(passed)
	for t := after; !match.IsZero() && t.Year() <= after.Year()+searchYears; {
		// t is in the current period. A match before t lies in the gap that ends at t.
		run := t.Add(max(match.Sub(wallClock(t)), 0))
		end := periodEnd(t)
		if end.IsZero() || run.Before(end) {
			return run
		}
		t = end
		if p.everyHour {
			match = p.nextOnWall(wallClock(t).Add(-time.Second))
		}
	}
	return time.Time{}
}

// periodEnd returns a time after t up to which the zone's offset does not change, or the zero time
// if it never changes.
func periodEnd(t time.Time) time.Time {
	_, end := t.ZoneBounds()
	if !end.IsZero() && !end.After(t) {
		// Where a rule replaces the zone's table, ZoneBounds ends each year after 365 days. On the
		// last day of a leap year, that is in the past.
		return time.Date(t.UTC().Year()+1, 1, 1, 0, 0, 0, 0, time.UTC).In(t.Location())
	}
	return end
}

// wallClock returns the time in UTC that has the same date and time of day as t has in its zone.
func wallClock(t time.Time) time.Time {
	_, offsetSeconds := t.Zone()
	return t.UTC().Add(time.Duration(offsetSeconds) * time.Second)
}

// nextOnWall returns the first matching wall clock time after the given one, or the zero time.
func (p *Plan) nextOnWall(after time.Time) time.Time {
	for years := 0; years < searchYears; years += libraryYears {
		if match := p.fields.Next(after.AddDate(years, 0, 0)); !match.IsZero() {
			return match
		}
	}
	return time.Time{}
}
