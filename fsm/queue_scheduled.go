package fsm

import (
	"cmp"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A scheduled job waits in its queue and has never been delivered. No worker can take it yet, so
// from feature.LimitsFromDueTime on, the queue's TTL and retention period start only when that wait
// ends. The job's own expiration is a deadline that the publisher has set, and counts from the
// publish.

// isScheduled reports whether a message is in its first wait.
func isScheduled(info *store.Info) bool {
	return info.Delayed && info.Acquired == 0 && info.Delay.Postponed == 0
}

// scheduled returns the number of the queue's scheduled jobs.
func (q *queue) scheduled() (n int) {
	for _, gen := range q.generations {
		if !gen.draining {
			n += gen.messages.Scheduled()
		}
	}
	return n
}

// keyOpensMillis returns the time until which scheduled jobs will hold up a message that joins an
// ordered key now, or 0. The queue's limits start at that time for the message too. Each message
// passes the time on to the next, so only the newest ones of the key are read.
func (s *State) keyOpensMillis(q *queue, key store.KeyID) (millis int64) {
	if s.env.Level < feature.LimitsFromDueTime || !q.isOrdered() || q.scheduled() == 0 {
		return 0
	}
	for _, e := range q.keys().Newest(key) {
		if e == 0 {
			continue
		}
		if info := s.store.Info(e); isScheduled(&info) {
			millis = max(millis, info.Delay.DueMillis)
		}
		millis = max(millis, s.store.Note(e, store.FirstDue))
	}
	if millis <= s.env.NowMillis {
		return 0
	}
	return millis
}

// postponedTTL returns the queue's TTL, counted from now, for a message whose TTL starts later.
func (s *State) postponedTTL(q *queue, startMillis int64) int64 {
	if q.args.MessageTTL == noTTL {
		return noTTL
	}
	// With a TTL of 0, a waiting consumer must still get the job.
	return kernel.AddMillis(startMillis-s.env.NowMillis, max(q.args.MessageTTL, 1))
}

// defersTTL reports whether the queue's TTL starts when a job is due. The exception is a delay
// queue that a due-from policy happens to match. Its TTL is a part of the wait that the header
// describes, as in Celery's chain of delay queues, and must not be added to it.
func (q *queue) defersTTL(level uint32) bool {
	if level < feature.LimitsFromDueTime {
		return false
	}
	if q.args.DueHeader == "" || !q.mayBeDelayQueue() {
		return true
	}
	// mayBeDelayQueue is also true for a work queue until its first worker starts. Only the queue's
	// setting or Celery's naming scheme identifies a delay queue here.
	return q.delayQueueSetting() != true && !strings.HasPrefix(q.name, "celery_delayed_")
}

// startLimits starts the queue's time limits for a scheduled job that is about to become ready.
func (s *State) startLimits(gen *generation, e store.Entry, info *store.Info) {
	q := gen.queue
	startMillis := max(s.env.NowMillis, s.store.Note(e, store.FirstDue)) // see keyOpensMillis
	gen.messages.SetNote(e, store.FirstDue, startMillis)
	gen.messages.SetNote(e, store.RelativeDue, 0)
	s.markUsed(q)
	if q.args.MessageTTL == noTTL || !q.defersTTL(s.env.Level) {
		return
	}
	deadline := kernel.AddMillis(s.env.NowMillis, s.postponedTTL(q, startMillis))
	gen.messages.Replace(e, info.Message, info.Priority, min(deadline, cmp.Or(info.ExpiresMillis, deadline)))
}

// dropEarlyDeadline removes the expired deadline of a job that is still scheduled. Lower feature
// levels set such deadlines, because they start the queue's TTL on arrival. It reports whether it
// has removed the deadline.
func (s *State) dropEarlyDeadline(gen *generation, e store.Entry, info *store.Info) bool {
	if !isScheduled(info) || !gen.queue.defersTTL(s.env.Level) || s.diverged {
		return false
	}
	c := s.content(*info)
	s.chargeContent(&c)
	if found, _ := content.Scan(c.Properties); ttlOf(&found) != noTTL {
		return false
	}
	gen.messages.Replace(e, info.Message, info.Priority, 0)
	return true
}

// scheduledRecheckMillis is how far ahead a queue with scheduled jobs is marked as used. A short
// x-expires would otherwise cause a stream of log entries while the job waits.
const scheduledRecheckMillis = 60_000

// keepForScheduledJobs postpones the expiry of a queue that has scheduled jobs.
func (s *State) keepForScheduledJobs(q *queue) {
	q.usedMillis = kernel.AddMillis(s.env.NowMillis, scheduledRecheckMillis)
	s.env.Arm(q, q.expiresMillis())
}

// dueHeaderNames returns the headers that make a stored job wait in one of the queues.
func dueHeaderNames(s *State, v *vhost, queues ...*queue) (names []string) {
	if !v.hasPlainHeaders(s.env.Level) {
		names = append(names, content.HeaderRunAt)
	}
	for _, q := range queues {
		if q.args.DueHeader != "" {
			names = append(names, q.args.DueHeader)
		}
	}
	return names
}

// headerETA holds the due time of a Celery task. A worker holds the task until then.
const headerETA = "eta"

// asDueNow returns the properties of a job whose wait an operator has ended, and whether they have
// changed. Headers that name a later time get the present time. Otherwise a worker would wait for
// that time itself, and so would a retry that copies the headers.
func (s *State) asDueNow(v *vhost, queues []*queue, properties []byte) (_ []byte, changed bool) {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return properties, false
	}
	s.env.Work += len(properties) / propertyBytesPerWork
	names := dueHeaderNames(s, v, queues...)
	if isCeleryTask(p.Headers) {
		names = append(names, headerETA)
	}
	for _, name := range names {
		value, _ := p.Headers.Get(name)
		if millis, _ := instantMillis(value, s.env.Level); millis > s.env.NowMillis {
			p.Headers, changed = p.Headers.With(name, content.InstantLike(value, s.env.NowMillis)), true
		}
	}
	if !changed {
		return properties, false
	}
	return p.Append(nil), true
}

// markDueNow applies asDueNow to a delayed message of a queue.
func (s *State) markDueNow(gen *generation, e store.Entry, info *store.Info) {
	c := s.content(*info)
	s.chargeContent(&c)
	properties, changed := s.asDueNow(gen.vhost, []*queue{gen.queue}, c.Properties)
	if !changed {
		return
	}
	c.Properties = properties
	m := s.store.Share(info.Message, c)
	gen.messages.Replace(e, m, info.Priority, info.ExpiresMillis)
	s.store.Release(m)
	s.yieldJobRecords(gen.vhost)
}
