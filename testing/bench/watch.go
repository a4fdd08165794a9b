package bench

import (
	"cmp"
	"time"
)

// Watch calls sample at once and then at each interval, until work returns. If sample fails, Watch
// stops sampling but still waits for work.
func Watch(interval time.Duration, sample, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if err := sample(); err != nil {
			return cmp.Or(<-done, err)
		}
		select {
		case err := <-done:
			return err
		case <-tick.C:
		}
	}
}

// peakInterval is the time between two samples of [Peak].
const peakInterval = 100 * time.Millisecond

// Peak returns the largest value that read reports while work runs.
func Peak(read func() (int64, error), work func() error) (peak int64, err error) {
	sample := func() error {
		value, err := read()
		peak = max(peak, value)
		return err
	}
	err = Watch(peakInterval, sample, work)
	return peak, err
}
