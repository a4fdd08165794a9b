package amqp

import "time"

// An entry of the log costs as much as fifty messages in it. So clients that send at a steady rate of their own are read at the same moments, on all nodes as far as
// their clocks agree, and share one entry. A client whose rate hangs on our answers would lose by that, and only a trial tells the two apart:
//
//	measuring ── steadyRateMin to steadyRateMax ──▶ on the beat ── another rate, or steadyRenewal ──▶ measuring
const (
	steadyBeat    = 8 * time.Millisecond
	steadyRateMin = 400    // publishes and acknowledgements a second: three for each beat
	steadyRateMax = 10_000 // more fill entries by themselves
	steadyMeasure = 200 * time.Millisecond
	steadyRenewal = 5 * time.Second // a client may have come to the end of its window meanwhile
	steadyRestMax = time.Minute
)

// steadiness finds out whether a client keeps its rate when it is read on the beat. It is the reader's own.
type steadiness struct {
	messages int // since then
	since    time.Time
	rate     float64       // a second, as measured; 0 while it is measured
	rest     time.Duration // how long the next trial that slows the client puts off the one after
	restEnd  time.Time
}

// onBeat is asked before each read.
func (s *steadiness) onBeat(now time.Time) bool {
	elapsed, sent := now.Sub(s.since), float64(s.messages)
	const unread = 4 * steadyBeat // what may be on its way
	switch {
	case s.rate == 0 && elapsed < steadyMeasure:
		return false
	case s.rate == 0:
		if rate := sent / elapsed.Seconds(); rate >= steadyRateMin && rate <= steadyRateMax && now.After(s.restEnd) {
			s.rate = rate
		}
	case sent < 0.9*s.rate*(elapsed-unread).Seconds():
		s.rate, s.restEnd = 0, now.Add(s.rest)
		s.rest = min(4*s.rest+steadyMeasure, steadyRestMax)
	case sent > 1.5*s.rate*(elapsed+unread).Seconds():
		s.rate = 0
	case !now.Truncate(steadyRenewal).Equal(s.since.Truncate(steadyRenewal)): // all at once: one who is off the beat makes entries for all
		if s.rate = 0; elapsed > steadyMeasure {
			s.rest = 0
		}
	default:
		return true
	}
	s.messages, s.since = 0, now
	return s.rate > 0
}

// untilBeat goes by the wall clock, which nodes have in common.
func untilBeat(now time.Time) time.Duration {
	return now.Truncate(steadyBeat).Add(steadyBeat).Sub(now)
}
