// Package scrub schedules the scrubbers, which verify a node's data files and stream segments in
// the background. It decides when a scrubber takes a step, and how long it pauses between two
// passes over its files. The scrubbers decide what to read and how to repair it.
//
// [Run] starts one goroutine for each scrubber, and joins them. The package has no locks, because a
// [Schedule] belongs to one scrubber.
package scrub

import (
	"context"
	"sync"
	"time"
)

const (
	// Interval is the time between two steps of a scrubber.
	Interval = time.Second
	// BytesPerSecond is the rate at which each scrubber reads during a regular pass.
	BytesPerSecond = 8 << 20
	// PauseMin is the shortest time between two passes, and between two attempts at a repair.
	PauseMin = 30 * time.Second

	// The pause after a pass is at least this many times as long as the pass.
	pauseFactor = 9
)

// Run calls each step function once per Interval until ctx ends, except while ready returns false.
// Each function has its own goroutine, so that a slow repair does not delay the other scrubbers.
func Run(ctx context.Context, ready func() bool, steps ...func(context.Context)) {
	var loops sync.WaitGroup
	for _, step := range steps {
		loops.Go(func() { repeat(ctx, ready, step) })
	}
	loops.Wait()
}

func repeat(ctx context.Context, ready func() bool, step func(context.Context)) {
	tick := time.NewTicker(Interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if ready() {
			step(ctx)
		}
	}
}

// Schedule holds the time at which a scrubber may continue to read. The zero value is due at once.
type Schedule struct{ nextAt time.Time }

// Due reports whether the current pause is over.
func (s *Schedule) Due() bool { return !time.Now().Before(s.nextAt) }

// Pace starts the pause within a pass that keeps a read of sizeBytes to BytesPerSecond.
func (s *Schedule) Pace(sizeBytes int64) {
	// Subtract half an interval, or the tick on which the next read is due would come just too
	// early.
	s.nextAt = time.Now().Add(Duration(sizeBytes) - Interval/2)
}

// EndPass starts the pause after a pass of the given duration.
func (s *Schedule) EndPass(took time.Duration) {
	s.nextAt = time.Now().Add(max(PauseMin, pauseFactor*took))
}

// Duration returns how long it takes to read sizeBytes at BytesPerSecond, in whole seconds.
func Duration(sizeBytes int64) time.Duration {
	return time.Duration(sizeBytes/BytesPerSecond) * time.Second
}
