package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A dead letter or a due message that State.admit tells to wait is postponed. It stays in its queue
// or delayed exchange as it is, so waiting takes no more space, and a purge or a move can still
// take it. It is never delivered from there. A timer of the queue or exchange retries the postponed
// messages in order, and stops at the first one that still has to wait.

// These are the intervals between tries. With polling, the many operations that free space need not
// wake postponed messages. It writes one Tick per interval however many messages wait.
const (
	postponedRetryMillis     = 1000
	postponedRetrySoonMillis = 100 // after a try in which some messages moved on
)

// postponement says what has to be done with a postponed message. It is stored in
// store.Delay.Postponed, so the numbers are part of the snapshot format.
type postponement uint8

const (
	postponedDue postponement = iota + 1 // it leaves a delayed exchange
	postponedExpired
	postponedMaxLen
	postponedRejected
	postponedDeliveryLimit

	// postponedWithReason is a flag. The consumer's reason is in the header x-failure-reason.
	postponedWithReason postponement = 0x80
)

// postponedReasons has the reason in x-death for each postponement of a dead letter.
var postponedReasons = [...]string{
	postponedExpired: reasonExpired, postponedMaxLen: reasonMaxLen,
	postponedRejected: reasonRejected, postponedDeliveryLimit: reasonDeliveryLimit,
}

// reason returns the reason for x-death, or "" if the message is not a dead letter.
func (p postponement) reason() string {
	if i := int(p &^ postponedWithReason); i < len(postponedReasons) {
		return postponedReasons[i]
	}
	return ""
}

// postpone leaves a message in its generation until retryPostponed can pass it on.
func (s *State) postpone(gen *generation, e store.Entry, why postponement) {
	if gen.ids != nil {
		s.uncountID(gen, e) // A retry that has the same ID must not count as a duplicate.
	}
	s.unique.Forget(s.store.Info(e).ID) // The job will not run here.
	delay := s.nextDelay(0)
	delay.Postponed = uint8(why)
	gen.messages.Postpone(e, delay)
	s.unblock(gen.queue)
	s.env.Arm(gen.owner(), kernel.AddMillis(s.env.NowMillis, postponedRetryMillis))
}

// owner returns the queue or the exchange of a generation that is not orphaned.
func (gen *generation) owner() timed {
	if gen.exchange != nil {
		return gen.exchange
	}
	return gen.queue
}

func (s *State) postponeDeadLetter(gen *generation, e store.Entry, info *store.Info, cause deathCause) {
	why := postponement(slices.Index(postponedReasons[:], cause.reason))
	if cause.consumerReason == "" {
		s.postpone(gen, e, why)
		return
	}
	s.postpone(gen, e, why|postponedWithReason)
	c := s.content(*info)
	p, err := content.DecodeProperties(c.Properties)
	p.Has |= content.HasHeaders
	p.Headers = p.Headers.With(headerFailureReason, cause.consumerReason)
	if err != nil || p.Validate() != nil {
		return // The headers are at the codec's limits, so the dead letter has no reason.
	}
	c.Properties = p.Append(nil)
	m := s.store.Share(info.Message, c)
	gen.messages.Replace(e, m, info.Priority, 0)
	s.store.Release(m)
	s.yieldJobRecords(gen.vhost)
}

// retryPostponed passes on the postponed messages of a queue or an exchange, and sets its deadline
// if any are left.
func (s *State) retryPostponed(owner timed, generations []*generation) {
	waitMillis := int64(postponedRetryMillis)
	for _, gen := range slices.Clone(generations) {
		for !gen.draining && gen.messages.Postponed() > 0 {
			if s.env.Budget <= 0 {
				s.env.Arm(owner, s.env.NowMillis)
				return
			}
			s.env.Budget--
			if !s.passOnFirstPostponed(gen) {
				s.env.Arm(owner, kernel.AddMillis(s.env.NowMillis, waitMillis))
				return
			}
			waitMillis = postponedRetrySoonMillis
		}
		s.dropIfEmpty(gen)
	}
}

// passOnFirstPostponed tries the oldest postponed message of a generation, with the settings and
// bindings that exist now. It reports whether the message has left.
func (s *State) passOnFirstPostponed(gen *generation) bool {
	e, _ := gen.messages.FirstPostponed()
	info := s.store.Info(e)
	if gen.exchange != nil {
		return s.releaseDelayed(gen, e, &info, false)
	}
	why := postponement(info.Delay.Postponed)
	cause := deathCause{reason: why.reason()}
	if why&postponedWithReason != 0 {
		cause.consumerReason = findText(headersOf(s.content(info).Properties), headerFailureReason)
	}
	s.chargeDeadLetter(gen.queue)
	sent, ok := s.sendDeadLetter(gen.queue, e, &info, cause, false)
	if ok {
		s.remove(gen, e, sent)
	}
	return ok
}

// postponed returns the number of the queue's postponed messages, which are included in delayed.
func (q *queue) postponed() (n int) {
	for _, gen := range q.generations {
		if !gen.draining {
			n += gen.messages.Postponed()
		}
	}
	return n
}

// postponed returns the number of the exchange's postponed messages.
func (x *exchange) postponed() int {
	if x.delayed == nil {
		return 0
	}
	return x.delayed.messages.Postponed()
}

// onDeadline implements timed.
func (x *exchange) onDeadline(s *State) {
	s.retryPostponed(x, []*generation{x.delayed})
	s.env.Budget-- // many exchanges may be due at once
}

// checkPostponed verifies that every postponed message has a deadline at which it is retried. Its
// reason must be postponedDue in an exchange, and a dead-letter reason in a queue.
func (k *checker) checkPostponed() {
	for _, gen := range kernel.BySerial(k.s.generations) {
		if gen.draining || gen.messages.Postponed() == 0 {
			continue
		}
		due := gen.owner().TimerState().DeadlineMillis
		if due == 0 || due > kernel.AddMillis(k.s.env.NowMillis, postponedRetryMillis) {
			k.Failf("generation %d has postponed messages and the deadline %d", gen.serial, due)
		}
		gen.messages.EachDelayed(func(_ store.Entry, info store.Info) bool {
			why := postponement(info.Delay.Postponed)
			if why != 0 && (why.reason() == "") != (gen.exchange != nil) {
				k.Failf("generation %d has a message with the postponement %d", gen.serial, why)
			}
			return true
		})
	}
}
