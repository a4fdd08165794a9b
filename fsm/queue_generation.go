package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// generation is one list of a queue's messages, kept in a store.Queue. A queue normally has a
// single generation.
//
// A purge that exceeds the work budget of one log entry starts a new generation for new messages.
// The old generation is then draining. Its ready messages are logically gone, and a continuation
// removes them in later entries. Messages that consumers requeue in the meantime are deferred, so
// that the purge does not remove them. Once the generation is empty, it is an ordinary generation
// again, and the deferred messages return to it in as many entries as that takes.
//
// A deleted queue leaves its generations behind, orphaned, until their messages are gone.
type generation struct {
	serial   uint64 // identifies the store.Queue
	messages *store.Queue
	queue    *queue    // nil if the queue was deleted, or if exchange is set
	exchange *exchange // set if the generation belongs to a delayed exchange
	vhost    *vhost    // see countFor; may be nil if the generation is orphaned
	draining bool      // a continuation is removing the ready messages
	deferred []deferredRequeue
	// ids counts the messages per deduplication ID. It is nil unless the queue deduplicates without
	// x-cache-ttl. It is derived.
	ids map[dedupID]int
	// memberIDs counts the messages with x-batch per deduplication ID and batch. It is nil if ids
	// is nil.
	memberIDs map[dedupID]memberCounts
	idPeak    idPeak

	deletedAs removalReason // why the queue or exchange was deleted, for the counters (node-local)
	// historyIndex is the last log entry that added a message that may be a dead letter
	// (node-local).
	historyIndex uint64
	insertIndex  uint64 // see JobList.InsertIndex (node-local)
}

// deferredRequeue is a message that was requeued while its generation was draining. It no longer
// belongs to a channel, but the store still counts it as unacked.
type deferredRequeue struct {
	delivery uint64
	entry    store.Entry
	cause    store.ReturnCause // or deferredPurged

	pauseMillis  int64 // retry delay that the consumer asked for; always 0 before level 3
	isExactPause bool
}

// deferredPurged marks a deferred requeue that a later purge has discarded.
const deferredPurged store.ReturnCause = 0

// hasContinuation reports whether a continuation is working on the generation.
func (gen *generation) hasContinuation() bool { return gen.draining || len(gen.deferred) > 0 }

// queued returns the number of ready and delayed messages.
func (gen *generation) queued() int { return gen.messages.Ready() + gen.messages.Delayed() }

// purgeable returns the number of ready, delayed and leased messages.
func (gen *generation) purgeable() int { return gen.queued() + gen.messages.Leased() }

// firstPurgeable returns the next message that draining removes.
func (gen *generation) firstPurgeable() (e store.Entry, ok bool) {
	if e, ok = gen.messages.Front(); !ok {
		e, ok = gen.messages.FirstDelayed()
	}
	if !ok {
		e, ok = gen.messages.FirstReceived()
	}
	return e, ok
}

// draining reports whether a purge is still removing messages from the queue.
func (q *queue) draining() bool {
	// The newest generation never drains.
	return len(q.generations) > 1 && slices.ContainsFunc(q.generations, func(gen *generation) bool { return gen.draining })
}

// generationOf returns the generation that holds one of the queue's messages.
func (s *State) generationOf(q *queue, e store.Entry) *generation {
	if len(q.generations) == 1 {
		return q.generations[0]
	}
	return s.generations[s.store.Info(e).Queue]
}

func (s *State) addGeneration(q *queue, serial uint64) *generation {
	gen := &generation{serial: serial, messages: s.store.Queue(serial), queue: q}
	gen.countFor(q.vhost)
	gen.initIDs(q)
	if keys := q.keys(); keys != nil {
		gen.messages.UseKeys(keys)
	}
	q.generations = append(q.generations, gen)
	s.generations[serial] = gen
	return gen
}

// dropIfEmpty removes an old or orphaned generation once it has no messages left. Call it after
// removing a message.
func (s *State) dropIfEmpty(gen *generation) {
	if gen.exchange != nil || gen.queue != nil && gen.queue.newest() == gen {
		return
	}
	if gen.draining || gen.queued() > 0 || gen.messages.Held() > 0 {
		return
	}
	if q := gen.queue; q != nil {
		q.generations = slices.DeleteFunc(q.generations, func(other *generation) bool { return other == gen })
		s.env.MarkDirty(q)
	}
	delete(s.generations, gen.serial)
	s.store.DropQueue(gen.serial)
}

func (s *State) validatePurgeQueue(ch *channel, c *command.PurgeQueue) (*queue, *refusal) {
	return ch.session.accessQueueFor("queue.purge", c.Name)
}

func (s *State) purgeQueue(ch *channel, c *command.PurgeQueue, q *queue) {
	count := s.purge(ch.session, q)
	ch.reply(s, command.KindPurgeQueue, c.NoWait, Effect{Count: countOf(count)})
}

// purgeDurable applies a Purge. A queue that is not durable does not exist for requests.
func (s *State) purgeDurable(ses *session, c *command.Purge) (Effect, *refusal) {
	q, r := ses.accessQueue(read, c.Queue)
	if r == nil && !q.durable {
		r = noQueue(c.Queue, ses.vhost)
	}
	if r == nil {
		s.purge(ses, q)
	}
	return Effect{}, r
}

// purge removes the messages of a queue that no channel has, and returns their number.
func (s *State) purge(ses *session, q *queue) (count int) {
	if s.doubtsDrops() {
		if q.name == DeadQueue {
			return 0
		}
		s.setAllAside(q, dropPurged)
	}
	count = q.ready() + q.delayed() + q.leased() + q.deferredCount()
	s.recordBulk(q, count, dropPurged, &ses.principal)
	s.forgetCrowdedKeys(q)
	s.forgetIDs(q)
	if q.leased() > 0 { // their slots are free at once, even if the budget is spent
		s.unblock(q)
		s.scheduleDispatch(q)
	}
	if q.newest().purgeable() > max(s.env.Budget, 0) {
		s.addGeneration(q, s.env.NextSerial())
		s.env.MarkDirty(q)
	}
	// Drain the newest generation first, because it receives new messages and must not be left half
	// drained. Older generations can have ready messages that were requeued.
	for _, gen := range slices.Backward(slices.Clone(q.generations)) {
		if gen.hasContinuation() || gen.purgeable() > 0 {
			s.drain(gen)
		}
	}
	return count
}

// deferredCount returns the number of requeued messages that become ready when a running purge
// ends.
func (q *queue) deferredCount() int {
	n := 0
	for _, gen := range q.generations {
		for _, e := range gen.deferred {
			if e.cause != deferredPurged {
				n++
			}
		}
	}
	return n
}

// drain removes the ready, delayed, leased and deferred messages of a generation. It leaves the
// rest to a continuation when the entry's budget is spent.
func (s *State) drain(gen *generation) {
	if gen.queue != nil {
		s.env.MarkDirty(gen.queue)
	}
	underWay := gen.hasContinuation()
	gen.draining = true
	for i := range gen.deferred {
		gen.deferred[i].cause = deferredPurged
	}
	switch {
	case underWay: // the existing continuation takes over
	case s.drainSome(gen):
		s.dropIfEmpty(gen)
	default:
		s.continuations = append(s.continuations, &continuation{generation: gen})
	}
}

// drainSome works on a generation until the budget is spent, and reports whether it has finished.
// The generation stops draining as soon as it is empty, because messages that return to it from
// then on must stay.
func (s *State) drainSome(gen *generation) (done bool) {
	if gen.queue != nil {
		s.env.MarkDirty(gen.queue)
	}
	for ; gen.draining && s.env.Budget > 0; s.env.Budget-- {
		e, ok := gen.firstPurgeable()
		if !ok {
			break
		}
		s.remove(gen, e, departure{reason: gen.drainReason()})
	}
	gen.draining = gen.draining && gen.purgeable() > 0
	for ; !gen.draining && s.env.Budget > 0 && len(gen.deferred) > 0; s.env.Budget-- {
		s.resumeDeferred(gen)
	}
	if gen.queue != nil && !gen.draining {
		s.unblock(gen.queue)
		s.scheduleDispatch(gen.queue)
	}
	return !gen.hasContinuation()
}

// deferRequeue postpones the requeue of a message whose generation is draining, so that the purge
// does not remove it.
func (s *State) deferRequeue(gen *generation, e store.Entry, info *store.Info, end *settlement) {
	one := deferredRequeue{delivery: info.Hold.Delivery, entry: e, cause: s.causeOf(end.kind)}
	if s.env.Level >= feature.Level3 {
		one.pauseMillis, one.isExactPause = end.pauseMillis, end.isExactPause
	}
	gen.deferred = append(gen.deferred, one)
	s.env.MarkDirty(gen.queue)
}

// resumeDeferred completes the oldest deferred requeue of a generation that has finished draining.
func (s *State) resumeDeferred(gen *generation) {
	one := gen.deferred[0]
	gen.deferred = gen.deferred[1:]
	if gen.queue == nil || one.cause == deferredPurged {
		s.remove(gen, one.entry, departure{reason: gen.drainReason()})
		return
	}
	info := s.store.Info(one.entry)
	if !endIfCanceled(s, gen, one.entry, &info, attempt{}) {
		s.requeue(gen, one.entry, &info, one.cause, &settlement{pauseMillis: one.pauseMillis, isExactPause: one.isExactPause})
	}
}
