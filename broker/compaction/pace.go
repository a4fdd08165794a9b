package compaction

import (
	"context"
	"time"
)

const (
	// readDivisor is how many bytes may be read for each byte that may be sent through the log.
	// Reading costs only the leader, and needs no fsync.
	readDivisor = 16
	// waitBytes is the cost after which reading pauses.
	waitBytes = 64 << 10
	// busyRestFactor is how many times as long as a step took the log is left to clients, if some
	// of them are waiting for it.
	busyRestFactor = 4
)

// pacer limits the rate of compaction. Costs are in bytes that are sent through the log.
type pacer struct {
	bytesPerSecond int64 // 0 means no limit
	spent          int64 // the total cost so far

	readBytes int64     // not yet in spent
	paid      int64     // the part of spent that has been waited for
	paidAt    time.Time // when that wait ended
}

func (p *pacer) chargeRead(sizeBytes int64) {
	p.readBytes += sizeBytes
	p.spent += p.readBytes / readDivisor
	p.readBytes %= readDivisor
}

func (p *pacer) shouldWait() bool { return p.spent-p.paid >= waitBytes }

// wait waits until the rate allows the costs so far.
func (p *pacer) wait(ctx context.Context) error { return p.waitAtLeast(ctx, 0) }

// waitAfterStep is wait after a step that took some time to be applied. Whatever the rate is, steps
// are in the log's way for at most half of the time, so they slow down when the log does.
func (p *pacer) waitAfterStep(ctx context.Context, sizeBytes int, took time.Duration, isBusy bool) error {
	p.spent += int64(sizeBytes)
	if isBusy {
		took *= busyRestFactor
	}
	return p.waitAtLeast(ctx, took)
}

func (p *pacer) waitAtLeast(ctx context.Context, rest time.Duration) error {
	if p.bytesPerSecond > 0 {
		cost := time.Duration(p.spent-p.paid) * time.Second / time.Duration(p.bytesPerSecond)
		rest = max(rest, cost-min(time.Since(p.paidAt), cost))
	}
	err := sleep(ctx, rest)
	p.paid, p.paidAt = p.spent, time.Now()
	return err
}

func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
