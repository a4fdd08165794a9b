package amqp

import (
	"testing"
	"time"
)

// shareOnBeat is the part of two minutes for which a client is read on the beat. rate tells what it sends a second.
func shareOnBeat(rate func(age time.Duration, onBeat bool) float64) float64 {
	const length, step = 2 * time.Minute, time.Millisecond
	var s steadiness
	began, unsent, on := time.Unix(1_800_000_001, 0), 0.0, time.Duration(0)
	for age := time.Duration(0); age < length; age += step {
		onBeat := s.onBeat(began.Add(age))
		if onBeat {
			on += step
		}
		for unsent += rate(age, onBeat) * step.Seconds(); unsent >= 1; unsent-- {
			s.messages++
		}
	}
	return on.Seconds() / length.Seconds()
}

func TestWhoIsReadOnTheBeat(t *testing.T) {
	// A client wants a rate, and on the beat gets one window through with each.
	client := func(window int, first, later float64) func(time.Duration, bool) float64 {
		return func(age time.Duration, onBeat bool) float64 {
			wanted := first
			if age > time.Minute {
				wanted = later
			}
			if onBeat {
				return min(wanted, float64(window)/steadyBeat.Seconds())
			}
			return wanted
		}
	}
	for name, c := range map[string]struct {
		rate        func(time.Duration, bool) float64
		least, most float64
	}{
		"a rate of its own":               {client(256, 750, 750), 0.95, 1},
		"a rate that triples":             {client(256, 750, 2250), 0.95, 1},
		"few messages":                    {client(256, 200, 200), 0, 0},
		"a flood":                         {client(256, 20_000, 20_000), 0, 0},
		"one message at a time":           {client(1, 700, 700), 0, 0.005},
		"four at a time":                  {client(4, 1500, 1500), 0, 0.005},
		"a window that becomes too small": {client(6, 700, 2000), 0.45, 0.55},
	} {
		if got := shareOnBeat(c.rate); got < c.least || got > c.most {
			t.Errorf("%s: on the beat for %.3f of the time, want %v to %v", name, got, c.least, c.most)
		}
	}
}
