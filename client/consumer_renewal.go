package client

import (
	"context"
	"sync"
	"time"
)

// A renewal restarts the broker's consumer timeout for all deliveries of a consumer, and carries a
// progress text. The client renews while a handler runs, but stops as soon as any handler outlives
// its context. The broker's timeout therefore still takes the message away from a hung handler.

const (
	renewExchange    = "triagemq.renew"
	progressBytesMax = 256

	// renewCheckInterval is how often a consumer decides whether to renew. It is also the time for
	// which a handler runs before its first renewal, so short jobs cost the broker nothing.
	renewCheckInterval = time.Second
	// renewInterval is the time between renewals if the progress does not change.
	renewInterval = 20 * time.Second
)

// Progress reports how far the handler has come, such as "page 3 of 10". The broker shows the first
// 256 bytes of the text with the job, in "triagemq job find", the web UI and the management API. It
// shows the latest text of any handler with the consumer, which is all that TriageMQ does before
// 0.6.0.
//
// Progress does not block and is safe for concurrent use. Call it as often as you like, because the
// client sends at most one report per job and second. Brokers other than TriageMQ get no reports.
// With ConsumerConfig.TimeoutFromProgress, each call also restarts the handler's timeout.
func (d *Delivery) Progress(text string) {
	if d.job != nil {
		d.channel.jobs.report(d.job, text[:min(len(text), progressBytesMax+utf8Slack)])
	}
}

// utf8Slack keeps the rest of a character that the limit splits, so that the broker can drop it.
const utf8Slack = 3

// job is the state of one delivery, from its arrival until its handler has returned.
type job struct {
	tag        uint64
	receivedAt time.Time

	// These fields are set when the handler is called.
	ctx   context.Context
	began time.Time
	// restartTimeout is nil unless ConsumerConfig.TimeoutFromProgress is set.
	restartTimeout func()

	// These fields are guarded by runningJobs.mu.
	progress     string
	report       uint64 // the number of the job's latest call of Progress, or 0
	sentProgress string
	reportedAt   time.Time               // zero until the first progress report
	check        <-chan struct{}         // see beginCheck
	refusals     int                     // the number of the job's reports that the broker has returned
	lastRefusal  string                  // the reason for the latest of those
	revoked      error                   // ErrJobCanceled, errJobTakenBack or nil
	cancel       context.CancelCauseFunc // cancels ctx; nil unless the handler is running
}

// beginJob returns the context for a handler call. The caller must call end when it has returned.
func (cc *consumeChannel) beginJob(d *Delivery) (ctx context.Context, end func()) {
	if d.job == nil { // a message of a stream
		d.job = &job{}
	}
	conf, j := &cc.pool.conf, d.job
	j.began = time.Now()
	if conf.TimeoutFromProgress {
		return cc.beginJobWithRestartableTimeout(j)
	}
	parent := cc.jobs.takeParent(cc.ctx)
	handlerCtx := &handlerContext{parent: parent.ctx, deadline: j.began.Add(conf.Timeout)}
	j.ctx = handlerCtx
	cc.jobs.add(j, parent.cancel)
	return handlerCtx, func() {
		cc.jobs.remove(j) // first, because a job with a canceled context counts as hung
		handlerCtx.end(cc.finished)
		cc.jobs.keepParent(parent)
	}
}

func (cc *consumeChannel) beginJobWithRestartableTimeout(j *job) (ctx context.Context, end func()) {
	timeout := cc.pool.conf.Timeout
	ctx, cancel := context.WithCancelCause(cc.ctx)
	timer := time.AfterFunc(timeout, func() { cancel(errHandlerTimeout) })
	j.ctx, j.restartTimeout = ctx, func() { timer.Reset(timeout) }
	cc.jobs.add(j, cancel)
	return ctx, func() {
		cc.jobs.remove(j)
		timer.Stop()
		cancel(nil)
	}
}

// jobParent is the parent of a handler's context, through which the job is revoked. It serves one
// job after another until that happens, which saves allocations for each job.
type jobParent struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// takeParent returns a parent that no running job has. It ends with the channel's context.
func (r *runningJobs) takeParent(channel context.Context) (p jobParent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := len(r.idleParents) - 1
	if last < 0 {
		p.ctx, p.cancel = context.WithCancelCause(channel)
		return p
	}
	p, r.idleParents = r.idleParents[last], r.idleParents[:last]
	return p
}

// keepParent keeps the parent of a job that has been removed, unless the job was revoked.
func (r *runningJobs) keepParent(p jobParent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.ctx.Err() == nil {
		r.idleParents = append(r.idleParents, p)
	}
}

// runningJobs tracks the running handlers of one channel, and decides when to renew and to report.
// The zero value is ready to use.
type runningJobs struct {
	mu        sync.Mutex // guards the fields below
	jobs      map[*job]struct{}
	reports   uint64
	renewedAt time.Time
	sent      string // the progress in the last renewal
	draining  bool   // the consumer has been canceled

	reported   map[uint64]*job          // the unsettled jobs that have had a report, by tag
	reportedAt time.Time                // the time of the last report
	checks     map[string]chan struct{} // the unanswered checks, by the key of their last report
	saves      uint64                   // the number of checkpoints, which makes the keys of their checks unique
	hasHung    bool                     // a handler had outlived its context at the last tick

	startsSinceCheck int         // see beginCheck
	idleParents      []jobParent // at most ConsumerConfig.Concurrency
}

func (r *runningJobs) add(j *job, cancel context.CancelCauseFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.jobs == nil {
		r.jobs = map[*job]struct{}{}
	}
	r.jobs[j], j.cancel = struct{}{}, cancel
	if j.revoked != nil { // The refusal has arrived since admit.
		cancel(j.revoked)
	}
}

func (r *runningJobs) remove(j *job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.jobs, j)
	// A refusal can still arrive for this job, and must not cancel the next one with its parent.
	j.cancel = nil
}

func (r *runningJobs) report(j *job, progress string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, running := r.jobs[j]; !running {
		return
	}
	r.reports++
	j.progress, j.report = progress, r.reports
	if j.restartTimeout != nil {
		j.restartTimeout()
	}
}

// renewal is a publish to renewExchange.
type renewal struct{ tag, progress string }

// next returns the renewal that is due, if there is one, and records it as sent.
//
// A renewal follows all progress reports, so that the prefetched jobs are never due before a
// running one. If the consumer hangs, the broker would otherwise count a failure for each of them.
func (r *runningJobs) next(now time.Time) (_ renewal, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	progress, longest, hung := r.summarize(now)
	switch {
	case hung:
		return renewal{}, false
	// The queue's timeout, which may be short, applies to the deliveries of a canceled consumer.
	// The empty tag selects them.
	case r.draining:
		return renewal{}, len(r.jobs) > 0
	case r.reportedAt.After(r.renewedAt):
	case progress == r.sent && (longest < renewCheckInterval || now.Sub(r.renewedAt) < renewInterval):
		return renewal{}, false
	}
	r.renewedAt, r.sent = now, progress
	return renewal{consumerTag, progress}, true
}

// beginDrain returns the last renewal of a consumer that is about to be canceled. It is due even if
// no handler is running, because the ack of a job that has just finished follows the cancel.
func (r *runningJobs) beginDrain(now time.Time) (_ renewal, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draining = true
	progress, _, hung := r.summarize(now)
	return renewal{consumerTag, progress}, !hung
}

// summarize returns the latest progress of a running handler, the longest running time, and whether
// a handler has outlived its context. The caller must hold r.mu.
func (r *runningJobs) summarize(now time.Time) (progress string, longest time.Duration, hung bool) {
	var latest uint64
	for j := range r.jobs {
		if j.report > latest {
			latest, progress = j.report, j.progress
		}
		longest, hung = max(longest, now.Sub(j.began)), hung || j.ctx.Err() != nil
	}
	return progress, longest, hung
}

// startRenewing renews and reports in the background until stop is called.
func (cc *consumeChannel) startRenewing() (stop func()) {
	if !cc.renews {
		return func() {}
	}
	stopped := make(chan struct{})
	var renewer sync.WaitGroup
	renewer.Go(func() {
		ticker := time.NewTicker(renewCheckInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				if cc.reportsProgress {
					cc.sendReports(cc.jobs.dueReports(time.Now(), func() []*job { return cc.pool.waitingJobs(cc, prefetchMax) }))
				}
				cc.sendRenewal(cc.jobs.next(time.Now()))
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		renewer.Wait()
	}
}

// sendRenewal sends a renewal if it is due. It asks for no answer, because the broker reports a
// timeout by canceling the consumer or closing the channel.
func (cc *consumeChannel) sendRenewal(r renewal, due bool) {
	if due && cc.renews {
		cc.publishToBroker(renewExchange, r.tag, r.progress)
	}
}
