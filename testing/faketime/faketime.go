// Package faketime opens the bubbles of testing/synctest for all our tests. It imports nothing of ours: every package's tests may use it.
package faketime

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is synctest.Test, on one processor where the race detector runs. The timers of a bubble share one context of the detector, which crashes when two threads fire them at
// once (go.dev/issue/78156). It finds races on one processor too.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetector {
		bubbles.enter()
		defer bubbles.leave()
	}
	synctest.Test(t, f)
}

// bubbles are those of all tests, which may run in parallel.
var bubbles oneProcessor

// oneProcessor keeps GOMAXPROCS at 1 while anybody is inside.
type oneProcessor struct {
	mu     sync.Mutex // guards what follows
	inside int
	before int // GOMAXPROCS
}

func (p *oneProcessor) enter() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inside++; p.inside == 1 {
		p.before = runtime.GOMAXPROCS(1)
	}
}

func (p *oneProcessor) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inside--; p.inside == 0 {
		runtime.GOMAXPROCS(p.before)
	}
}
