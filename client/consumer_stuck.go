package client

import (
	"context"
	"sync"
	"time"
)

// watchDelay is how long a handler runs before warnIfStuck is called for it. Most handlers return
// sooner, and a timer takes fewer allocations than watching their context.
const watchDelay = 100 * time.Millisecond

// handlerWatch calls warnIfStuck for a handler that is still running after watchDelay.
type handlerWatch struct {
	timer *time.Timer

	mu          sync.Mutex // guards the fields below
	hasReturned bool
	stopWarning func() // nil until the timer has fired
}

// watchHandler watches a handler that is about to be called. The caller must call stop when the
// handler has returned.
func (p *workerPool) watchHandler(ctx context.Context, d *Delivery) *handlerWatch {
	w := &handlerWatch{}
	w.timer = time.AfterFunc(min(watchDelay, p.conf.Timeout), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.hasReturned {
			w.stopWarning = p.warnIfStuck(ctx, d)
		}
	})
	return w
}

func (w *handlerWatch) stop() {
	w.timer.Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasReturned = true
	if w.stopWarning != nil {
		w.stopWarning()
	}
}

// stuckHandlerDelay is how long a handler may keep running after its context has ended before a
// warning is logged.
const stuckHandlerDelay = 5 * time.Second

// warnIfStuck logs a warning if the handler keeps running after its context has ended. Such a
// handler occupies a worker and delays the consumer's shutdown. The caller must call stop when the
// handler has returned.
func (p *workerPool) warnIfStuck(ctx context.Context, d *Delivery) (stop func()) {
	returned, watcherDone := make(chan struct{}), make(chan struct{})
	unwatch := context.AfterFunc(ctx, func() {
		defer close(watcherDone)
		timer := time.NewTimer(min(stuckHandlerDelay, p.conf.Timeout))
		defer timer.Stop()
		select {
		case <-returned:
		case <-timer.C:
			p.log.Warn("client: handler is still running after its context was canceled; check that it passes the context to blocking calls", "queue", d.Queue, "id", d.ID, "cause", context.Cause(ctx))
		}
	})
	return func() {
		if close(returned); !unwatch() {
			<-watcherDone
		}
	}
}
