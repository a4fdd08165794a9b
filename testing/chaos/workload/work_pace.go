package workload

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// workPace makes the consumers of a workload slow enough that order and limits hold messages back.
// Each job takes a short time, and all consumers take a break together at regular intervals, so
// that a backlog builds up. A nil workPace lets consumers settle each delivery at once.
//
// The breaks and the cuts of connections end with the publishing. Otherwise, a consumer that
// reconnects would wake up a queue that is stuck.
type workPace struct {
	began time.Time
	// disconnects is set if consumers are offline during a break. Otherwise, they keep their
	// deliveries until it ends.
	disconnects bool
	over        atomic.Bool
}

const (
	jobTimeMax  = 20 * time.Millisecond
	breakEvery  = 5 * time.Second
	breakLength = time.Second
)

// end ends the breaks.
func (p *workPace) end() {
	if p != nil {
		p.over.Store(true)
	}
}

func (p *workPace) isOver() bool { return p != nil && p.over.Load() }

// breakLeft returns how long the current break still lasts, or 0 if there is none.
func (p *workPace) breakLeft() time.Duration {
	if p.isOver() {
		return 0
	}
	return max(0, breakLength-time.Since(p.began)%breakEvery)
}

// holdTime returns how long a consumer keeps a delivery that it receives now.
func (p *workPace) holdTime() time.Duration {
	if p == nil {
		return 0
	}
	return p.breakLeft() + rand.N(jobTimeMax)
}

// awaitOnline waits until consumers may connect, or ctx ends.
func (p *workPace) awaitOnline(ctx context.Context) {
	if p != nil && p.disconnects {
		select {
		case <-ctx.Done():
		case <-time.After(p.breakLeft()):
		}
	}
}

// nextOffline returns a channel that receives when consumers must disconnect, or nil for never.
func (p *workPace) nextOffline() <-chan time.Time {
	if p == nil || !p.disconnects || p.isOver() {
		return nil
	}
	return time.After(breakEvery - time.Since(p.began)%breakEvery)
}
