package fsm

import (
	"bytes"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/running"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// Many frameworks retry a job by publishing it again, and then acknowledge or reject the original.
// From feature.RetryCopies on, a copy of a running job is that job's retry. It takes over the job's
// membership in a batch, and never replaces a newer debounced job.
//
// A copy has the same Celery task ID, or the same message ID and body. The message ID alone is not
// enough, because a follow-up job often copies all properties of its parent, and the batch would
// then miss a failure of the parent.

// workRetry is the cost of watching a running job, or of looking for the original of a publish.
const workRetry = 20

// copyIDOf returns the hash of the ID that a copy of a job shares with it. ok is false if the job
// has no such ID.
func copyIDOf(properties []byte) (id running.IDHash, isTask, ok bool) {
	var identity job.Identity
	identity.Scan(properties)
	text, isTask := identity.TaskID, len(identity.TaskID) > 0
	if !isTask {
		text = identity.MessageID
	}
	if len(text) == 0 {
		return id, false, false
	}
	return running.IDHash(hashID(text)), isTask, true
}

// isDeclaredRetry reports whether a message says that it is a retry, as those of Celery do. Such a
// message is not a duplicate of its first attempt, even after that attempt has ended.
func isDeclaredRetry(level uint32, headers []byte) bool {
	if level < feature.RetryCopies {
		return false
	}
	value, _ := content.Find(headers, "retries")
	retries, _ := value.Integer()
	return retries > 0 && findText(headers, "task") != "" && findText(headers, "id") != ""
}

// isOwnRetry reports whether a routed publish is a copy of a job that its own channel is running.
// Such a copy is not a duplicate. One from elsewhere may be a resend or a repeated request.
func isOwnRetry(s *State, ch *channel, c *scannedPublish, plan *publishPlan) bool {
	if ch.unacked.Live() == 0 {
		return false
	}
	plan.vhost, plan.content = ch.session.vhost, store.Content{RoutingKey: c.RoutingKey, Properties: c.Properties, Body: c.Body}
	// If the job runs more than once, it does not matter which run the copy continues.
	return slices.ContainsFunc(findOriginals(s, ch, plan, &c.found, false), func(o original) bool {
		return o.isOwn && !o.isTask // Celery declares its retries.
	})
}

// noteDebounceID marks an arriving job with a debounce ID, so that it is watched while it runs. Its
// queue may begin to debounce only after the delivery, but before the job's retry arrives. A job
// that is published with x-job-debounce-for is not marked, because enqueuing it again would then be
// mistaken for a retry.
func noteDebounceID(s *State, q *queue, a *arrival, e store.Entry) {
	if s.env.Level >= feature.RetryCopies && !a.ownDebounce.On() && a.hasSeriesIn(s, q) {
		q.newest().messages.SetNote(e, store.HasDebounceID, 1)
	}
}

// watchIfNeeded is called for each delivery to a channel. It reads the message only if a copy of it
// would need to be recognized.
func watchIfNeeded(s *State, q *queue, e store.Entry) {
	isMember := s.store.HasLinks() && linkOf(s, e).state() == batch.Pending
	if isMember || q.watchesAllJobs() || s.store.Note(e, store.HasDebounceID) != 0 {
		watchJob(s, q.vhost, e)
	}
}

func (q *queue) watchesAllJobs() bool { return q.args.Debounce.On() || q.args.Deduplication.On }

// watchJob makes a running job known to findOriginals.
func watchJob(s *State, v *vhost, e store.Entry) {
	if s.env.Level < feature.RetryCopies || s.diverged {
		return
	}
	info := s.store.Info(e)
	c := s.content(info)
	s.env.Work += workRetry + len(c.Properties)/propertyBytesPerWork
	if id, _, ok := copyIDOf(c.Properties); ok {
		s.running.Watch(v.name, info.Hold.Delivery, e, id)
	}
}

// original is a running job of which a publish is a copy.
type original struct {
	entry    store.Entry
	delivery uint64
	queue    *queue
	isTask   bool
	isOwn    bool // it runs on the channel that publishes the copy
	// hasOnlyDebounceID means that the job's queue does not debounce yet, and that the job has no
	// membership or cancellation to pass on.
	hasOnlyDebounceID bool
	// next is the serial of the destination at which the job continues, and state is what a member
	// counts as there.
	next  uint64
	state batch.State
}

// applyRetryRule treats a publish that is about to be enqueued as a retry, if it is one. It reports
// whether it has decided the message's batch membership.
func applyRetryRule(s *State, ch *channel, plan *publishPlan, found *content.Summary) (isSettled bool) {
	if found.Completion || !plan.isQueued() {
		return false
	}
	isDeclared := isDeclaredRetry(s.env.Level, found.Headers)
	fitting := findOriginals(s, ch, plan, found, isDeclared)
	if found.Debounce && (len(fitting) > 0 || isDeclared) && mayReplaceNewerJob(s, &plan.arrival) {
		plan.content.Properties = withoutDebounceID(plan.content.Properties)
		plan.series = arrivalSeries{}
	}
	from, isCopy := chooseOriginal(s, fitting)
	return isCopy && continueJob(s, plan, &from, isDeclared)
}

// continueJob passes a running job's membership or its cancellation to its retry, and reports
// whether the job had either.
func continueJob(s *State, plan *publishPlan, from *original, isDeclared bool) bool {
	vhost, l := plan.vhost.name, linkOf(s, from.entry)
	s.running.Unwatch(vhost, from.delivery) // A job has one retry at a time.
	if isDeclared {
		// The retry can send its report before this delivery ends. This delivery must not take that
		// report.
		s.running.SetLastReport(vhost, from.delivery, s.lastDelivery)
	}
	isMember, isCanceled := l.state() == batch.Pending, s.running.Get(from.delivery).Canceled
	switch b := s.batches.WithSerial(l.batch()); {
	case isMember && b != nil && b.IsCanceled():
		s.running.Cancel(vhost, from.delivery, b.CanceledBy)
	case isCanceled && isDeclared:
		// This retry is dropped below. Any other copy may be a user's attempt to restart the job.
	case isMember && !isCanceled:
		plan.links = takeLinks(s, from.entry, from.state)
		plan.links.only = from.next
		return true
	default:
		if isMember { // It was canceled, and the ack that follows a copy is no success.
			s.running.MarkTold(vhost, from.delivery)
		}
		return from.state == batch.Dead // A copy in an error queue is never a new member.
	}
	s.running.MarkTold(vhost, from.delivery)
	dropCanceledPublish(s, plan)
	return true
}

// findOriginals returns the running jobs that a publish on a channel fits best. There can be
// several, because a job that was routed to several queues runs in each of them.
func findOriginals(s *State, ch *channel, plan *publishPlan, found *content.Summary, isDeclared bool) []original {
	if s.diverged || !s.running.HasWatched(plan.vhost.name) {
		return nil
	}
	s.env.Work += workRetry + len(plan.content.Properties)/propertyBytesPerWork
	id, isTask, hasID := copyIDOf(plan.content.Properties)
	if !hasID {
		return nil
	}
	bestRank := -1
	var fitting []original // those that have bestRank
	for _, e := range s.running.Watched(plan.vhost.name, id) {
		info := s.store.Info(e)
		from := original{entry: e, delivery: info.Hold.Delivery, queue: s.generations[info.Queue].queue, isTask: isTask}
		from.isOwn = ch.serial != 0 && info.Hold.Channel == ch.serial
		if from.queue == nil || namesOtherBatch(s, e, found) || !isTask && !hasBody(s, &info, plan.content.Body) {
			continue
		}
		from.hasOnlyDebounceID = isWatchedOnlyForDebounceID(s, from.queue, e)
		if from.hasOnlyDebounceID && len(plan.delay.exchanges) == 0 {
			continue // Only a delayed copy can arrive after this queue has begun to debounce.
		}
		from.next, from.state = plan.continuationOf(s, from.queue, ttlOf(found) != noTTL, isDeclared)
		switch rank := from.rank(); {
		case from.next == 0:
		case rank > bestRank:
			fitting, bestRank = append(fitting[:0], from), rank
		case rank == bestRank:
			fitting = append(fitting, from)
		}
	}
	return fitting
}

// isWatchedOnlyForDebounceID reports whether noteDebounceID is the only reason to watch a job.
func isWatchedOnlyForDebounceID(s *State, q *queue, e store.Entry) bool {
	hasOtherReason := q.watchesAllJobs() || linkOf(s, e).state() == batch.Pending || isRunningCanceled(s, e)
	return !hasOtherReason && s.store.Note(e, store.HasDebounceID) != 0
}

// chooseOriginal returns the running job that a copy continues. If jobs in two queues fit equally
// well, it continues neither, because taking the wrong one would hide that one's failure. A job can
// also run twice in one queue, for example after a replay of an attempt that has been retried.
// Both runs do the same work, so the one for which a batch is waiting counts as the original.
func chooseOriginal(s *State, fitting []original) (chosen original, ok bool) {
	inOtherQueue := func(o original) bool { return o.queue != fitting[0].queue }
	if len(fitting) > 1 && !slices.ContainsFunc(fitting, inOtherQueue) {
		fitting = slices.DeleteFunc(fitting, func(o original) bool {
			return linkOf(s, o.entry).state() != batch.Pending || isRunningCanceled(s, o.entry)
		})
	}
	if len(fitting) != 1 {
		return chosen, false
	}
	return fitting[0], true
}

// isRunningCanceled reports whether a running job or its batch has been canceled.
func isRunningCanceled(s *State, e store.Entry) bool {
	b := s.batches.WithSerial(linkOf(s, e).batch())
	return s.running.Get(s.store.Info(e).Hold.Delivery).Canceled || b != nil && b.IsCanceled()
}

// rank says how well a running job fits a copy.
func (o *original) rank() int {
	switch {
	case o.hasOnlyDebounceID:
		return 0
	case o.isOwn:
		return 3
	case o.next == o.queue.serial:
		return 2
	}
	return 1
}

// namesOtherBatch reports whether a publish names a batch to which the running job does not belong.
// A copy need not name any, because some frameworks drop the headers that they do not know.
func namesOtherBatch(s *State, e store.Entry, found *content.Summary) bool {
	if !found.Batch {
		return false
	}
	name, _ := batchNameIn(found.Headers, content.HeaderBatch)
	b := s.batches.WithSerial(linkOf(s, e).batch())
	return len(name) > 0 && b != nil && b.Name != string(name)
}

func hasBody(s *State, info *store.Info, body []byte) bool {
	if info.SizeBytes != len(body) {
		return false
	}
	c := s.content(*info)
	s.chargeContent(&c)
	return bytes.Equal(c.Body, body)
}

// continuationOf returns the destination at which a copy continues a running job. The copy either
// returns to from, which is the job's queue, or its worker has given up and has put it into an
// error queue. The result is 0 if it goes only to other queues, where it is a job of its own. A
// declared retry continues in any queue.
func (a *arrival) continuationOf(s *State, from *queue, hasOwnTTL, isDeclared bool) (serial uint64, state batch.State) {
	if slices.Contains(a.queues, from) {
		return from.serial, batch.Pending
	}
	if serial := a.firstLeadingTo(s, from.name, hasOwnTTL); serial != 0 {
		return serial, batch.Pending
	}
	for _, q := range a.queues {
		switch {
		case q.stream != nil:
		case isDeclared && !q.keepsDeadLetters(): // A task that is given up keeps its count of retries.
			return q.serial, batch.Pending
		case isDeadLetterQueueName(q.name):
			return q.serial, batch.Dead
		}
	}
	return 0, batch.NoMember
}

// mayReplaceNewerJob reports whether an arrival would replace a debounced job, now or when it
// leaves a delayed exchange.
func mayReplaceNewerJob(s *State, a *arrival) bool {
	return len(a.delay.exchanges) > 0 || slices.ContainsFunc(a.queues, func(q *queue) bool {
		key, ok := debounceKey(s, q, a)
		return ok && findPredecessor(s, key).replaceable
	})
}

func withoutDebounceID(properties []byte) []byte {
	p, _ := content.DecodeProperties(properties) // They were validated.
	p.Headers = p.Headers.Without(content.HeaderDebounceID)
	return p.Append(nil)
}
