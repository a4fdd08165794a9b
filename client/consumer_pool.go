package client

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
)

// workerPool runs the handlers of one Consumer.Run, and outlives the run's channels. It has at most
// Concurrency goroutines, which exit when no delivery is waiting.
type workerPool struct {
	runCtx   context.Context // the context of Run; no handler starts after it ends
	conf     ConsumerConfig
	log      *slog.Logger
	handle   Handler
	workers  sync.WaitGroup
	failures failureCounts
	watch    handlerWatch
	limit    *messageLimit // nil unless conf.Limit is set

	mu      sync.Mutex  // guards the fields below
	waiting []*Delivery // bounded by the prefetch limit of the open channel
	running int
	stopped bool
}

// submit queues a delivery, and starts a worker if the concurrency limit allows.
func (p *workerPool) submit(d *Delivery) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped || p.runCtx.Err() != nil {
		return
	}
	p.waiting = append(p.waiting, d)
	if p.running < p.conf.Concurrency {
		p.running++
		p.workers.Go(p.work)
	}
}

func (p *workerPool) work() {
	for d := p.next(); d != nil; d = p.next() {
		if !d.channel.admit(d) {
			continue
		}
		d.channel.settle(d, p.callHandler(d, func() {
			// This goroutine is exiting, so start a replacement.
			d.channel.settle(d, errGoexit)
			p.workers.Go(p.work)
		}))
	}
}

func (p *workerPool) next() *Delivery {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 || p.runCtx.Err() != nil {
		p.running--
		return nil
	}
	d := p.waiting[0]
	p.waiting = dropFirst(p.waiting)
	return d
}

// waitingJobs returns the jobs of a channel that are next in line, up to limit.
func (p *workerPool) waitingJobs(cc *consumeChannel, limit int) (jobs []*job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, d := range p.waiting[:min(len(p.waiting), limit)] {
		if d.channel == cc {
			jobs = append(jobs, d.job)
		}
	}
	return jobs
}

// callHandler calls the handler for one delivery. It converts a panic to an error. If the handler
// calls runtime.Goexit, for example through t.Fatal, callHandler calls exiting and does not return.
func (p *workerPool) callHandler(d *Delivery, exiting func()) (err error) {
	ctx, endJob := d.channel.beginJob(d)
	defer endJob()
	defer p.unwatchHandler(p.watchHandler(ctx, d))
	returned := false
	defer func() {
		switch panicValue := recover(); {
		case panicValue != nil:
			stack := string(debug.Stack())
			p.log.Error("client: handler panicked", "queue", d.Queue, "id", d.ID, "panic", panicValue, "stack", stack)
			err = &panicError{value: panicValue, stack: stack}
		case !returned:
			exiting()
		}
	}()
	if d.decodeErr != nil {
		err = Reject(d.decodeErr)
	} else {
		err = p.handle(ctx, d)
	}
	returned = true
	return err
}

var errGoexit = errors.New("the handler called runtime.Goexit")

// dropChannel discards the waiting deliveries of a channel that has ended.
func (p *workerPool) dropChannel(cc *consumeChannel) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = slices.DeleteFunc(p.waiting, func(d *Delivery) bool { return d.channel == cc })
}

// stopAndWait discards the waiting deliveries, rejects new ones, and waits for the running
// handlers.
func (p *workerPool) stopAndWait() {
	p.mu.Lock()
	p.stopped, p.waiting = true, nil
	p.mu.Unlock()
	p.workers.Wait()
}
