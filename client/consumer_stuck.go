package client

import (
	"context"
	"sync"
	"time"
)

// watchDelay is the longest time for which a handler runs before warnIfStuck is called for it. Most
// handlers return sooner, and so their context need not be watched.
const watchDelay = 100 * time.Millisecond

// handlerWatch calls warnIfStuck for the running handlers of a pool. They share one timer, which
// the first handler after each expiry starts. The zero value is ready to use.
type handlerWatch struct {
	mu        sync.Mutex // guards the fields below, and watchedCall.stopWarning
	isArmed   bool
	unwatched []*watchedCall // the running handlers that have started since the last expiry
}

// watchedCall is a running handler.
type watchedCall struct {
	ctx         context.Context
	delivery    *Delivery
	index       int    // the position in handlerWatch.unwatched
	stopWarning func() // nil until the call has left handlerWatch.unwatched
}

// watchHandler watches a handler that is about to be called. The caller must call unwatchHandler
// when the handler has returned.
func (p *workerPool) watchHandler(ctx context.Context, d *Delivery) *watchedCall {
	w := &p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	call := &watchedCall{ctx: ctx, delivery: d, index: len(w.unwatched)}
	w.unwatched = append(w.unwatched, call)
	if !w.isArmed {
		w.isArmed = true
		time.AfterFunc(min(watchDelay, p.conf.Timeout), p.watchRunningHandlers)
	}
	return call
}

func (p *workerPool) watchRunningHandlers() {
	w := &p.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, call := range w.unwatched {
		call.stopWarning = p.warnIfStuck(call.ctx, call.delivery)
	}
	w.isArmed, w.unwatched = false, nil
}

func (p *workerPool) unwatchHandler(call *watchedCall) {
	if stopWarning := p.watch.remove(call); stopWarning != nil {
		stopWarning()
	}
}

// remove forgets a call. It returns nil if warnIfStuck has not been called for it.
func (w *handlerWatch) remove(call *watchedCall) (stopWarning func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if call.stopWarning != nil {
		return call.stopWarning
	}
	last := len(w.unwatched) - 1
	moved := w.unwatched[last]
	w.unwatched[call.index], moved.index = moved, call.index
	w.unwatched[last] = nil
	w.unwatched = w.unwatched[:last]
	return nil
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
