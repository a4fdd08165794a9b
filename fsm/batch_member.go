package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file decides how a member of a batch is counted when it enters or leaves a queue.
// docs/reference/batches.md has the same rules as a table.

// countMember counts the copy that a destination is about to store, and returns its link.
func countMember(s *State, links *arrivalLinks, destination uint64, name string) link {
	l := links.link &^ linkCompletes
	if l == 0 || links.only != 0 && links.only != destination {
		return 0
	}
	if b := s.batches.Count(l.batch(), l.state(), 1); b.MemberQueue == "" {
		b.MemberQueue = name
	}
	return l
}

// isTemporary reports whether the queue ends with its client, as a queue for debugging does.
func (q *queue) isTemporary() bool { return q.owner != nil || q.autoDelete && !q.durable }

// hasLastingDestination reports whether an arrival is routed anywhere other than to temporary
// queues and streams. That includes the queues that are full, or drop it as a duplicate.
func (a *arrival) hasLastingDestination() bool {
	isLasting := func(q *queue) bool { return q.stream == nil && !q.isTemporary() }
	return len(a.delay.exchanges) > 0 || slices.ContainsFunc(a.queues, isLasting) ||
		slices.ContainsFunc(a.duplicateIn, isLasting) || slices.ContainsFunc(a.full, isLasting)
}

// isExtraCopy reports whether the copy of a member in a queue is only for an observer. If such a
// copy were a member, the batch would wait for it, and would count it as canceled when its queue is
// deleted.
func isExtraCopy(s *State, a *arrival, q *queue) bool {
	if s.env.Level < feature.ExactBatchCounts || a.links.only != 0 || !q.isTemporary() {
		return false
	}
	if !a.links.knowsLasting {
		a.links.knowsLasting, a.links.hasLasting = true, a.hasLastingDestination()
	}
	return a.links.hasLasting
}

// isQueued reports whether an arrival has a destination that is not a stream.
func (a *arrival) isQueued() bool {
	return len(a.delay.exchanges) > 0 || slices.ContainsFunc(a.queues, func(q *queue) bool { return q.stream == nil })
}

// linkRouted passes on the link of a member whose delay has ended. Each copy of a pending member is
// a member. A member that has failed counts once, however many copies it has.
func linkRouted(s *State, a *arrival, e store.Entry) {
	state := linkOf(s, e).state()
	if state == batch.NoMember || !a.isQueued() {
		return
	}
	a.links = takeLinks(s, e, state)
	if state != batch.Pending {
		a.links.only = a.deadLetterKeeper()
	}
}

// linkDeadLetter passes the link of a member to its dead letter. e is 0 for a message that was in
// no queue. Frameworks delay and retry jobs by dead-lettering them into and out of delay queues, so
// such a member stays pending. Otherwise it has failed once, however many copies are made of it.
func linkDeadLetter(s *State, a *arrival, from *queue, e store.Entry, cause deathCause) {
	l := linkOf(s, e)
	if l.state() == batch.NoMember || l&linkCompletes != 0 || !a.isQueued() {
		return
	}
	state := l.state()
	if state == batch.Pending && cause.reason == reasonExpired && from.delaysJobsFor(a.queues) {
		a.links = takeLinks(s, e, state)
		return
	}
	var only uint64
	if state == batch.Pending {
		only = a.firstDelaying(s)
	}
	if only == 0 {
		only = a.deadLetterKeeper()
		if state == batch.Pending {
			state = batch.Dead
		}
	}
	a.links = takeLinks(s, e, state)
	a.links.only = only
}

// deadLetterKeeper returns the serial of the destination whose copy of a dead letter keeps the
// link. It prefers a dead-letter queue, because operators replay from there, whereas a logger may
// consume the other copies.
func (a *arrival) deadLetterKeeper() uint64 {
	var first uint64
	for _, q := range a.queues {
		if q.stream != nil {
			continue
		}
		if q.keepsDeadLetters() {
			return q.serial
		}
		first = cmp.Or(first, q.serial)
	}
	if first != 0 {
		return first
	}
	return a.delay.exchanges[0].serial
}

// firstDelaying returns the serial of the first destination that only makes a dead letter wait, or
// 0. A dead letter has no TTL of its own.
func (a *arrival) firstDelaying(s *State) uint64 {
	if s.env.Level >= feature.ExactBatchCounts {
		return a.firstLeadingTo(s, lastFailedIn(headersOf(a.content.Properties)), false)
	}
	for _, q := range a.queues {
		if q.args.MessageTTL != noTTL && q.mayBeDelayQueue() {
			return q.serial
		}
	}
	if len(a.delay.exchanges) > 0 {
		return a.delay.exchanges[0].serial
	}
	return 0
}

// These constants bound the work of firstLeadingTo. A visit is one queue that a route has found.
const (
	forecastVisitsMax     = 128
	forecastVisitsPerUnit = 4 // of the entry's budget
)

// firstLeadingTo returns the serial of the first delay queue from which the message will reach the
// named queue, or any queue if the name is empty. If there is none, it returns the serial of the
// first delayed exchange, or 0. It follows the same rule as Forecast, which decides whether a dead
// letter is listed as dead.
func (a *arrival) firstLeadingTo(s *State, name string, hasOwnTTL bool) uint64 {
	f := forecaster{isReplicated: true}
	defer func() { s.env.Charge(f.visits / forecastVisitsPerUnit) }()
	for _, q := range a.queues {
		if q.stream != nil || !q.mayBeDelayQueue() || q.args.MessageTTL == noTTL && !hasOwnTTL {
			continue
		}
		j := journey{state: s, forecaster: &f, properties: a.content.Properties, failedIn: name}
		forecast := Forecast{queues: j.destinations(q, a.content.RoutingKey, true)}
		if forecast.BoundFor(name) || name == "" && len(forecast.queues) > 0 || f.hasGivenUp() {
			return q.serial
		}
	}
	if len(a.delay.exchanges) > 0 {
		return a.delay.exchanges[0].serial
	}
	return 0
}

// delaysJobsFor reports whether a message that expires from the queue into the given ones was only
// being delayed. Otherwise it has expired because no worker took it. MessageView.IsDead makes
// nearly the same distinction.
func (q *queue) delaysJobsFor(to []*queue) bool {
	if !q.mayBeDelayQueue() {
		return false
	}
	isWorkQueue := func(next *queue) bool {
		isUnread := next.keepsDeadLetters() && !next.hadGet // The name alone must not end a batch.
		return next.stream == nil && !isUnread && (next.hadConsumer || !q.hadGet)
	}
	return q.delayQueueSetting() == true || slices.ContainsFunc(to, isWorkQueue)
}

// noteBatchState names the field of a note in x-moved that holds the batch.State for an undo.
const noteBatchState = "batch-state"

// batchStateIn returns the state in a note, or batch.NoMember.
func batchStateIn(note content.Table) batch.State {
	n := integerField(note, noteBatchState)
	if n < 0 || n >= int64(batch.StateCount) {
		return batch.NoMember
	}
	return batch.State(n)
}

// linkMoved passes the links of a stored message to the copy that a move, an edit or an undo is
// about to enqueue. A stream takes no links, so the message then counts as deleted.
func linkMoved(s *State, m *movedMessage, from *queue, e store.Entry) {
	m.unique, m.request = takeUniqueKey(s, e), notedRequest(s, e)
	if l := linkOf(s, e); l != 0 && (m.deleted || m.to.stream == nil) {
		m.links = takeLinks(s, e, m.nextBatchState(from, l.state()))
	}
}

func (m *movedMessage) nextBatchState(from *queue, state batch.State) batch.State {
	hasFailed := state == batch.Dead || state == batch.DeletedDead
	switch isDeleted := m.deleted || m.to.name == DeletedQueue; {
	case m.isUndo && m.batchState != batch.NoMember:
		return m.batchState
	case isDeleted && hasFailed:
		return batch.DeletedDead
	case isDeleted:
		return batch.Deleted
	case m.to == from:
		return state
	case m.to.name == DeadQueue:
		return batch.Dead
	case hasFailed && m.flags&fromDeadLetter != 0 && m.to.keepsDeadLetters(): // It is only parked.
		return batch.Dead
	}
	return batch.Pending
}

// batchResult returns what a departure means for a pending member, and the reason for a failure.
func (d *departure) batchResult() (_ batch.Result, reason string) {
	if d.superseded {
		return batch.Supersession, ""
	}
	switch d.reason {
	case removedAcked, removedAutoAcked:
		if d.attempt.failed {
			return batch.Failure, cmp.Or(d.attempt.text, "reported as failed")
		}
		return batch.Success, ""
	case removedForwarded: // It was forwarded only to streams.
		if d.deathReason != "" {
			return batch.Failure, d.deathReason
		}
		return batch.Cancellation, ""
	case dropPurged, dropQueueDeleted, dropQueueAutoDeleted, dropQueueExpired, dropExchangeDeleted, dropCanceled, dropReplaced:
		return batch.Cancellation, ""
	case dropDeleted:
		if d.damaged {
			return batch.Failure, "lost in a recovery"
		}
		return batch.Cancellation, ""
	}
	return batch.Failure, d.reason.dropLabel()
}
