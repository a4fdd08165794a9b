package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// scheduler holds the state of a queue that has keys or delivery limits. Other queues have none,
// and pay only for a comparison with nil. The settings are in queue.args.Scheduling, and
// State.selectNext applies them.
//
// The store files each key as open or closed whenever one of its messages changes. The state
// machine has one duty in return: after such a change it calls State.unblock, or at least
// State.scheduleDispatch if the change cannot have opened anything. The dispatch then wakes the
// keys that are due, delivers, and sets the queue's deadline for the next wake-up.
type scheduler struct {
	keys *store.KeyIndex // shared by all generations; nil without key-from

	rate   store.Rate // the queue's own rate (derived)
	bucket store.Bucket
	// asleep is set from the delivery that uses up the queue's rate until the next wake-up. The
	// passing of time alone thus never makes a message deliverable.
	asleep bool

	// crowdedKeys has one element for each arrival that may have to displace the first message of
	// its key, oldest first (see queue_key_length.go).
	crowdedKeys []store.KeyID
}

// wakeUpGridMillis is the grid to which wake-ups are rounded up. All rates of a cluster together
// therefore cause at most 40 Ticks per second. A store.Rate makes up for the delay.
const wakeUpGridMillis = 25

// keys returns the queue's key index, or nil if the queue has no keys.
func (q *queue) keys() *store.KeyIndex {
	if q.scheduler == nil {
		return nil
	}
	return q.scheduler.keys
}

// configureScheduler brings a queue's scheduler in line with its settings, which were old before.
// The dispatch that it schedules does the work that depends on the number of messages or keys.
func (s *State) configureScheduler(q *queue, old *arguments.Scheduling) {
	settings := &q.args.Scheduling
	if !settings.Equal(old) {
		if q.scheduler == nil {
			q.scheduler = &scheduler{}
		}
		s.env.MarkDirty(q)
		s.unblock(q)
		s.configureKeys(q, old)
		if settings.QueueLimits.Rate != old.QueueLimits.Rate {
			q.scheduler.setRate(settings.QueueLimits.Rate, s.env.NowMillis)
		}
		if *settings == (arguments.Scheduling{}) {
			q.scheduler = nil
		}
	}
	if sc := q.scheduler; sc != nil && len(sc.crowdedKeys) > 0 && !q.dropsKeyHeads() {
		s.forgetCrowdedKeys(q)
	}
}

// setRate changes the queue's rate. Earlier deliveries still count, but for no longer than a full
// burst at the new rate would.
func (sc *scheduler) setRate(limit arguments.Rate, nowMillis int64) {
	sc.rate = compileRate(limit)
	sc.bucket = sc.rate.Clamp(sc.bucket, nowMillis)
	sc.asleep = !sc.rate.Allows(sc.bucket, nowMillis)
}

func compileRate(r arguments.Rate) store.Rate { return store.NewRate(r.Count, r.PeriodMillis, r.Burst) }

// dropScheduler removes the scheduler of a queue that is being deleted.
func (s *State) dropScheduler(q *queue) {
	if keys := q.keys(); keys != nil {
		keys.Drop()
	}
	q.scheduler = nil
}

// unblock must be called after a change that may have opened a key or freed a slot of the queue.
// Consumers may have been waiting all along, so nothing else would schedule a dispatch or a search
// for the consumer of a poison candidate. q may be nil.
func (s *State) unblock(q *queue) {
	if q != nil && q.scheduler != nil {
		s.unblockScheduler(q) // a separate function, so that the check is inlined
	}
}

func (s *State) unblockScheduler(q *queue) {
	s.searchIfCandidates(q)
	s.scheduleDispatch(q)
}

func (s *State) searchIfCandidates(q *queue) {
	if _, _, ok := q.firstCandidate(); ok {
		s.setSearch(q, true)
	}
}

// atConcurrencyLimit reports whether the queue has as many unacked messages as it may have.
func (q *queue) atConcurrencyLimit() bool {
	limit := q.args.Scheduling.QueueLimits.Concurrency
	return limit > 0 && int64(q.unacked()) >= limit
}

// holdsBackAll reports whether a queue with a scheduler may deliver nothing, whatever the key.
func (q *queue) holdsBackAll() bool {
	sc := q.scheduler
	return sc.asleep || q.atConcurrencyLimit() || sc.keys != nil && (q.reindexing() || q.draining())
}

// chargeDelivery counts a delivery against the rates of a queue with a scheduler, and against its
// key's turn. For a delivery that must be acked, the store charges the key itself.
func (s *State) chargeDelivery(gen *generation, e store.Entry, noAck bool) {
	q := gen.queue
	sc := q.scheduler
	if sc.keys != nil {
		s.env.Work += workKey
		if noAck {
			gen.messages.Charge(e)
		}
	}
	if q.args.Scheduling.QueueLimits.Rate.Count > 0 {
		sc.bucket = sc.rate.Charge(sc.bucket, s.env.NowMillis)
		sc.asleep = !sc.rate.Allows(sc.bucket, s.env.NowMillis)
		s.env.MarkDirty(q)
	}
}

// wake opens the queue and those of its keys that their rates allow again, as far as the entry's
// budget goes. It runs before every selection, so a busy queue does not wait for a Tick.
func (s *State) wake(q *queue) {
	sc, woken := q.scheduler, 0
	if sc.asleep && sc.rate.Allows(sc.bucket, s.env.NowMillis) {
		sc.asleep = false
		s.env.MarkDirty(q)
		// The deliveries that follow are bulk work, because many queues may wake at once.
		woken = 1 + int(min(int64(q.ready()), sc.rate.Available(sc.bucket, s.env.NowMillis), int64(s.limits.bulkBudget)))
	}
	for keys := sc.keys; keys != nil && woken < s.env.Budget; {
		before := keys.Deliverable()
		if keys.Wake(1) == 0 {
			break
		}
		woken += keyCost + max(keys.Deliverable()-before-1, 0) // a key may deliver a whole burst
	}
	s.env.Budget -= woken
	// Any change to a key opens it if its rate allows that, even before its wake-up.
	if woken > 0 || q.mayHaveKeyRates() && s.env.Level >= feature.RatesFindCandidates {
		s.searchIfCandidates(q)
	}
}

func (q *queue) mayHaveKeyRates() bool {
	return q.args.Scheduling.KeyLimits.Rate.Count > 0 || q.args.Scheduling.KeyRules != nil
}

// wakeUpMillis returns when the queue's deadline must fire for the sake of its rates.
func (sc *scheduler) wakeUpMillis() (millis int64, ok bool) {
	if sc.keys != nil {
		millis, ok = sc.keys.NextWake()
	}
	if sc.asleep {
		if allowed := sc.rate.AllowedMillis(sc.bucket); !ok || allowed < millis {
			millis, ok = allowed, true
		}
	}
	if millis <= math.MaxInt64-wakeUpGridMillis {
		millis = (millis + wakeUpGridMillis - 1) / wakeUpGridMillis * wakeUpGridMillis
	}
	return max(millis, 1), ok
}

// armWakeUp sets the deadline of a queue with a scheduler to its next wake-up, if it needs one.
func (s *State) armWakeUp(q *queue) {
	if millis, ok := q.scheduler.wakeUpMillis(); ok {
		s.env.Arm(q, millis)
	}
}
