package fsm

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file connects package batch to the message path, and handles completion jobs.
// batch_publish.go handles publishes, and batch_member.go decides how members are counted.
//
// A completion job is admitted when it is published, and is a delayed message until its batch's
// timeout. When the batch ends, a copy with the outcome takes its place. Nothing can refuse that
// copy, so no ack can fail. The copy has a new ID, so its TTL, its retention period and its age
// start when the batch ends.

var batchKind = objectKind{
	record: record.KindBatch, level: feature.Level6,
	encodedBytes: func(s *State) int { return s.batches.EncodedBytes() },

	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.batches.Objects() },
	restore:   func(r *restorer) { r.s.batches.Restore(&r.Reader) },
	check:     func(k *checker) { k.s.batches.Check(&k.Checker, batchCensus(k.s)) },
	dropVHost: func(s *State, v *vhost) { s.batches.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	refound:   func(s *State) { s.batches.Reconcile(batchCensus(s)) },
	cost:      func(s *State, _ *allObjects, add kernel.Tally) { s.batches.Cost(add) },
	limits: func(s *State) []fixedLimit {
		return []fixedLimit{{"batches", s.batches.Limit(), func(v *vhost) int { return s.batches.Required(v.name) }}}
	},
	fire: func(s *State, t kernel.Timed) bool {
		b, ok := t.(*batch.Batch)
		if ok && s.batches.OnDeadline(b) {
			releaseComplete(s, b)
		}
		return ok
	},
}

func batchCensus(s *State) *batch.Census {
	c := &batch.Census{
		Members: map[uint64][batch.StateCount]int64{}, Jobs: map[batch.Place]bool{}, Deleted: map[batch.Place]bool{},
	}
	s.store.EachLinked(func(e store.Entry, stored store.Link) {
		l := link(stored)
		if state := l.state(); state != batch.NoMember && state < batch.StateCount {
			counts := c.Members[l.batch()]
			counts[state]++
			c.Members[l.batch()] = counts
		}
		if l&linkCompletes != 0 {
			info := s.store.Info(e)
			place := batch.Place{Generation: info.Queue, ID: info.ID}
			c.Jobs[place], c.Deleted[place] = true, s.generations[info.Queue].holdsDeleted()
		}
	})
	return c
}

// holdsDeleted reports whether the generation's queued messages have been deleted or purged. A
// completion job among them is not released. Its batch ends when the job is removed, unless an undo
// restores the job first.
func (gen *generation) holdsDeleted() bool {
	return gen == nil || gen.queue == nil || gen.draining || gen.queue.name == DeletedQueue
}

// holdCompletionJob records the place that the completion job of a batch is about to take, and
// returns how long it waits there.
func holdCompletionJob(s *State, b *batch.Batch, q *queue, a *arrival, place *store.Placement) (waitMillis int64) {
	s.batches.PlaceJob(b, q.name, batch.Place{Generation: q.newest().serial, ID: arrivingID(s, a)})
	if q.name == DeletedQueue {
		return 0
	}
	place.ExpiresMillis = 0
	return max(b.TimeoutMillis-s.env.NowMillis, 1)
}

// releaseCompleted releases the completion jobs of the batches that the last command has completed.
// It stops as soon as a release adds a queue to State.dispatchList, and reports whether that
// happened.
func releaseCompleted(s *State) bool {
	for listed := len(s.dispatchList); len(s.dispatchList) == listed; {
		switch b := s.batches.NextComplete(); {
		case b == nil:
			return false
		case s.env.Budget <= 0 || s.diverged: // An offline recovery reads no message needlessly.
			s.batches.Defer(b)
		default:
			releaseComplete(s, b)
		}
	}
	return true
}

func releaseComplete(s *State, b *batch.Batch) {
	gen, e := findQueued(s, b.Job.Generation, b.Job.ID)
	if e != 0 && !gen.holdsDeleted() {
		release(s, b, gen, e, b.OutcomeNow(batch.NotEnded), b.NotBeforeMillis)
	}
}

// releaseEarly releases a completion job whose delay has run out or has been ended by an operator.
// It reports whether the job was released.
func releaseEarly(s *State, gen *generation, e store.Entry) bool {
	b := s.batches.WithJob(s.store.Info(e).ID)
	if b == nil || gen.holdsDeleted() {
		return false
	}
	early := batch.Forced
	if b.TimeoutMillis <= s.env.NowMillis {
		early = batch.TimedOut
	}
	release(s, b, gen, e, b.OutcomeNow(early), 0)
	return true
}

// releaseCost is the cost of a release apart from its content, in units of the entry's budget.
const releaseCost = 4

// release ends a batch, and replaces its completion job with a copy that is due at dueMillis.
func release(s *State, b *batch.Batch, gen *generation, e store.Entry, outcome batch.Outcome, dueMillis int64) {
	s.batches.End(b, outcome)
	info := s.store.Info(e)
	m := s.content(info)
	s.env.Charge(releaseCost + s.contentCost(&m))
	m.Properties = withOutcome(m.Properties, &b.Info)
	found, _ := content.Scan(m.Properties) // They were validated.
	a := arrival{cause: causeRelease, vhost: gen.queue.vhost, content: m, queues: []*queue{gen.queue}}
	a.enqueueOptions = enqueueOptions{priority: found.Priority, ttlMillis: ttlOf(&found), flags: flagsOf(info.ID), source: info.Message}
	a.dueTimes.ownMillis = dueMillis
	a.links = takeLinks(s, e, linkOf(s, e).state())
	a.request = notedRequest(s, e)
	s.admit(&a)
	s.enqueue(&a)
	if s.env.Level >= feature.LimitsFromDueTime {
		s.markUsed(gen.queue)
	}
	s.remove(gen, e, departure{reason: removedForwarded})
	s.dropIfEmpty(gen)
}

// withOutcome returns the properties of a completion job whose batch has ended. It removes the
// headers that made the job wait, because frameworks copy headers when they retry a job.
func withOutcome(properties []byte, b *batch.Info) []byte {
	p, err := content.DecodeProperties(properties)
	p.Has |= content.HasHeaders
	p.Headers = p.Headers.Without(content.HeaderAfterBatch).Without(content.HeaderBatchTimeout).Without(content.HeaderBatchAwaitReplay)
	for _, f := range outcomeHeaderFields(b) {
		p.Headers = append(p.Headers.Without(f.Name), f)
	}
	if cmp.Or(err, p.Validate()) != nil {
		return properties // An edit has filled the table of headers. The job must not be lost.
	}
	return p.Append(nil)
}

func outcomeHeaderFields(b *batch.Info) content.Table {
	return content.Table{
		{Name: content.HeaderBatchDone, Value: b.Name},
		{Name: content.HeaderBatchOutcome, Value: b.Outcome.String()},
		{Name: content.HeaderBatchSucceeded, Value: b.Succeeded},
		{Name: content.HeaderBatchFailed, Value: b.Failed},
		{Name: content.HeaderBatchCanceled, Value: b.Canceled},
		{Name: content.HeaderBatchPending, Value: b.Pending},
	}
}

// abandonBatch ends the batch whose completion job is being removed.
func abandonBatch(s *State, job store.ID) {
	if b := s.batches.WithJob(job); b != nil {
		s.batches.End(b, batch.Abandoned)
	}
}
