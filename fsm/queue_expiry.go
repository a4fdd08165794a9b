package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A message can expire at any position in its queue, but not while it is unacked. The store keeps
// the times at which messages expire and delays end. Due messages are processed before a log
// entry's commands and after each command, so an expired message is never delivered. Each log entry
// has a budget for such bulk work. When it is spent, the remaining messages stay due, and a later
// entry continues with them.
//
// A message with a TTL of 0 can be delivered only by the command that enqueues it.

// noTTL is the TTL of a message that never expires.
const noTTL = -1

// ttlOf returns the TTL from a message's expiration property, or noTTL.
func ttlOf(p *content.Summary) int64 {
	if p.Expiration == nil {
		return noTTL
	}
	millis, fault := content.ExpirationMillis(p.Expiration)
	if fault != "" { // the front ends reject an invalid expiration
		return noTTL
	}
	return millis
}

// expiryMillis returns when a message that is enqueued now expires, or 0 for never. That is the
// earliest time given by the queue's TTL, the message's TTL and any deadline from a previous queue.
func (s *State) expiryMillis(queueTTL int64, opts *enqueueOptions) int64 {
	ttlMillis := opts.ttlMillis
	if queueTTL != noTTL && (ttlMillis == noTTL || queueTTL < ttlMillis) {
		ttlMillis = queueTTL
	}
	if ttlMillis == noTTL {
		return opts.expiresMillis
	}
	deadline := max(kernel.AddMillis(s.env.NowMillis, ttlMillis), 1) // 0 would mean never
	if opts.expiresMillis != 0 {
		return min(deadline, opts.expiresMillis)
	}
	return deadline
}

// processDueMessages processes expired messages and ended delays in order of time, until the
// entry's budget is spent.
func (s *State) processDueMessages() {
	if s.areMessagesPaused() {
		return
	}
	for ; s.env.Budget > 0; s.env.Budget-- {
		e, what, ok := s.store.Due(s.env.NowMillis)
		if !ok || s.timersArePaused() {
			return
		}
		s.processDue(e, what)
		s.dispatchScheduled()
		s.progress.timer = currentTimer{}
	}
}

// processDue handles one queued message that has expired, or whose delay or lease has ended.
func (s *State) processDue(e store.Entry, dueKind store.Due) {
	info := s.store.Info(e)
	gen := s.generations[info.Queue]
	s.progress.timer = currentTimer{generation: gen, message: info.ID}
	switch {
	case gen.exchange != nil:
		if !s.releaseDelayed(gen, e, &info, gen.messages.Postponed() > 0) {
			s.postpone(gen, e, postponedDue)
		}
	case gen.queue == nil || gen.draining: // already deleted or purged
		s.remove(gen, e, departure{reason: gen.drainReason()})
	case dueKind == store.LeaseEnded:
		s.endLease(gen, e)
	case dueKind == store.Matured:
		s.promote(gen, e)
	case s.dropEarlyDeadline(gen, e, &info):
	default:
		s.chargeDeadLetter(gen.queue)
		s.deadLetter(gen, e, &info, deathCause{reason: reasonExpired})
		s.scheduleDispatch(gen.queue)
	}
	s.dropIfEmpty(gen)
}

// isExpired reports whether a message has expired but has not been removed yet. That happens only
// if the entry's budget is spent, the timers are paused or the current command requeued the
// message. An expired message at the front of a queue blocks the messages behind it until it is
// removed.
func (s *State) isExpired(e store.Entry) bool {
	if millis, waits := s.store.NextDue(); !waits || millis > s.env.NowMillis {
		return false
	}
	info := s.store.Info(e)
	if info.ExpiresMillis == s.env.NowMillis && info.ID.Index == s.index {
		// The message was just enqueued with a TTL of 0, and this is its only chance.
		return false
	}
	return info.ExpiresMillis != 0 && info.ExpiresMillis <= s.env.NowMillis
}

// A queue with x-expires is deleted once it has been unused for that long. Consumers, declarations
// (including passive ones), gets, and moves into or out of the queue count as use. A use only
// records the time and does not move the deadline. When the deadline fires, it is set again if the
// queue has been used since. A queue with consumers does not expire, and its time starts again when
// the last consumer leaves.

// markUsed restarts the x-expires period of a queue.
func (s *State) markUsed(q *queue) {
	if q.args.Expires < 0 || q.Removed() {
		return
	}
	q.usedMillis = s.env.NowMillis
	s.env.MarkDirty(q)
	if len(q.consumers) == 0 {
		s.env.Arm(q, q.expiresMillis())
	}
}

// resetQueueExpiry starts a new period after x-expires has changed. The caller must schedule a
// dispatch, which sets the deadline again if the queue's scheduler needs it.
func (s *State) resetQueueExpiry(q *queue) {
	s.env.Disarm(q)
	s.markUsed(q)
	if q.postponed() > 0 {
		s.env.Arm(q, kernel.AddMillis(s.env.NowMillis, postponedRetryMillis))
	}
}

func (q *queue) expiresMillis() int64 { return kernel.AddMillis(q.usedMillis, q.args.Expires) }

// onDeadline implements timed.
func (q *queue) onDeadline(s *State) {
	if q.stream != nil {
		s.endJobPeriods(q.stream)
		s.trimStream(q.stream)
		s.batchProducers.Expire(q.stream)
	}
	if q.scheduler != nil {
		s.wake(q)
	}
	// The dispatch also sets the deadline for the next wake-up or expiry, and continues the work of
	// selectUncanceled.
	if q.scheduler != nil || q.attributes.RetentionMillis != 0 || s.env.Level >= feature.LastingCancellation && q.stream == nil {
		s.scheduleDispatch(q)
	}
	// This must not wait for the dispatch. If enough queues are due at once, their deadlines alone
	// spend the budget of every Tick, and no message would ever expire.
	s.enforceRetention(q)
	if q.postponed() > 0 {
		s.retryPostponed(q, q.generations)
		s.markUsed(q) // deleting the queue would lose its dead letters
	}
	s.env.Budget-- // many queues may expire at once
	switch {
	case q.args.Expires < 0 || len(q.consumers) > 0:
	case q.vhost.isLocked(): // Unlocking starts a new period.
	case q.expiresMillis() > s.env.ExpiryMillis():
		s.env.ArmExpiry(q, q.expiresMillis())
	case s.env.Level >= feature.LimitsFromDueTime && q.scheduled() > 0:
		s.keepForScheduledJobs(q)
	case s.diverged: // The cluster may have replaced the queue with one that does not expire.
		s.markUsed(q)
	default:
		s.chargeDeletion()
		s.dropQueue(q, dropQueueExpired)
	}
}
