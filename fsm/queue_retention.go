package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A queue with a retention period expires its ready messages once they have been in the queue for
// that long. Unlike a TTL, the period is not stored with the messages. The queue compares it with
// the age of its oldest ready message whenever it is dispatched, and sets its deadline for that
// message. A new period therefore applies to the whole backlog at once, and costs no memory.
//
// Ages come from the timeIndex, so a message expires late by up to a second or 1/32 of the
// period, but never early. An unacked or delayed message expires when it becomes ready. A
// redriven message keeps its age, but does not expire before those that entered the queue earlier.
//
// The age of a scheduled job counts from when it was due (see queue_scheduled.go). Such a job can
// be the first in its queue without being the oldest, so the queue also looks behind it.

// scheduledSkippedMax limits how many formerly scheduled jobs the search for the oldest message
// skips. A message that is behind more of them expires late.
const scheduledSkippedMax = 64

// enforceRetention expires the ready messages that have outlived the queue's retention period. If
// the entry's budget runs out, the next Tick continues.
func (s *State) enforceRetention(q *queue) {
	if q.attributes.RetentionMillis == 0 || q.Removed() {
		return
	}
	if s.timersArePaused() {
		s.env.Arm(q, s.env.NowMillis)
		return
	}
	s.expireOldest(q, (*store.Queue).OldestEntry)
	if s.env.Level >= feature.LimitsFromDueTime {
		s.expireOldest(q, func(messages *store.Queue) (store.Entry, bool) {
			return messages.OldestNeverDelayed(scheduledSkippedMax)
		})
	}
}

// oldestFinder returns the ready message of a generation that retention should look at next.
type oldestFinder func(*store.Queue) (store.Entry, bool)

func (s *State) expireOldest(q *queue, find oldestFinder) {
	for ; ; s.env.Budget-- {
		gen, e, ok := q.oldestReady(find)
		if !ok {
			return
		}
		info := s.store.Info(e)
		dueMillis := s.retainedUntil(q, e, &info)
		if s.diverged { // an offline recovery must not dead-letter a message that may be corrupt
			dueMillis = max(dueMillis, kernel.AddMillis(s.env.NowMillis, 1))
		}
		if dueMillis > s.env.ExpiryMillis() || s.env.Budget <= 0 {
			s.env.ArmExpiry(q, dueMillis)
			return
		}
		s.chargeDeadLetter(q)
		s.deadLetter(gen, e, &info, deathCause{reason: reasonExpired})
		s.dropIfEmpty(gen)
	}
}

// oldestReady returns the ready message that arrived first.
func (q *queue) oldestReady(find oldestFinder) (*generation, store.Entry, bool) {
	for _, gen := range q.generations {
		if e, ok := find(gen.messages); ok && !gen.draining {
			return gen, e, true
		}
	}
	return nil, 0, false
}

// retainedUntil returns a time at which a message is certain to be older than the queue's retention
// period.
func (s *State) retainedUntil(q *queue, e store.Entry, info *store.Info) int64 {
	periodMillis := q.attributes.RetentionMillis
	if dueMillis := s.store.Note(e, store.FirstDue); dueMillis != 0 {
		return kernel.AddMillis(dueMillis, periodMillis)
	}
	index := s.arrivalIndex(q, e, info)
	if index == s.index { // the timeIndex does not have this entry yet
		return kernel.AddMillis(s.env.NowMillis, periodMillis)
	}
	return kernel.AddMillis(s.timeIndex.latestTimeOf(index, periodMillis), periodMillis)
}
