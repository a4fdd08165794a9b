package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// Queued jobs have no index, so a node searches for a job's ID (view_job_search.go) and submits the
// places that it has found. The command acts on each job in the state that it has by then. It
// removes a waiting job. It marks a running one, which is then removed when its delivery ends.
// Every path that returns an unacked message to its queue must call endIfCanceled first.

// cancelJobs applies a CancelJobs.
func cancelJobs(s *State, ses *session, c *command.CancelJobs) (Effect, *refusal) {
	q, r := ses.accessCanceled(c)
	if r != nil {
		return Effect{}, r
	}
	outcomes := []byte{}
	found := findJobs(s, q, &c.FoundJobs)
	for i, e := range found {
		outcome := command.CancelMissed
		// In a diverged state, the place may be that of another message.
		if e != 0 && !s.diverged && !slices.Contains(found[:i], e) {
			outcome = cancelJob(s, ses, e, c.BoundFor != "")
		}
		outcomes = append(outcomes, byte(outcome))
	}
	return Effect{Body: outcomes}, nil
}

// accessCanceled returns the queue or the delayed exchange from which a command removes jobs.
func (p *principal) accessCanceled(c *command.CancelJobs) (*queue, *refusal) {
	if c.BoundFor == "" {
		return p.accessMoveSource(c.Queue)
	}
	_, r := p.accessQueue(read, c.BoundFor)
	q := p.vhost.moveSource(c.Queue)
	if q == nil {
		return nil, cmp.Or(r, noQueue(c.Queue, p.vhost))
	}
	return q, cmp.Or(r, p.checkOwner(q))
}

func cancelJob(s *State, ses *session, e store.Entry, isBound bool) command.CancelOutcome {
	info := s.store.Info(e)
	switch {
	case info.Held && isBound: // It has a worker, so it is no longer waiting for the other queue.
		return command.CancelMissed
	case info.Held:
		s.running.Cancel(ses.vhost.name, info.Hold.Delivery, ses.User)
		s.unique.Forget(info.ID)
		freeRunningID(s, s.generations[info.Queue], &info)
		freeRequest(s, ses.vhost, e)
		watchJob(s, ses.vhost, e) // so that the cancellation also covers a retry
		return command.CancelMarked
	}
	cancelAwaitedBatch(s, &ses.principal, e)
	cancelQueued(s, s.generations[info.Queue], e, ses.User)
	return command.CancelRemoved
}

// cancelQueued cancels a job that no worker has.
func cancelQueued(s *State, gen *generation, e store.Entry, user string) {
	info := s.store.Info(e)
	s.env.Budget--
	removeCanceled(s, gen, e, departure{canceledBy: user, wasRead: freeWindowIDs(s, gen, &info)})
	s.dropIfEmpty(gen)
}

// endIfCanceled is called when the delivery of an unacked message ends. If the job has been
// canceled, it removes the message and returns true. The caller must then call dropIfEmpty. end
// needs only its worker, its report, and its outcome if that is an ack.
func endIfCanceled(s *State, gen *generation, e store.Entry, info *store.Info, end attempt) bool {
	ended := endRunning(s, gen, info)
	if !ended.EndsAsCanceled(end.outcome == job.Acked) {
		return false
	}
	a := attempt{outcome: job.Canceled, worker: end.worker, report: end.report, text: ended.Progress}
	s.endAttempt(gen, e, info, &a)
	removeCanceled(s, gen, e, departure{canceledBy: ended.CanceledBy, attempt: &a})
	return true
}

func removeCanceled(s *State, gen *generation, e store.Entry, d departure) {
	d.reason = dropCanceled
	freeRequest(s, gen.vhost, e)
	s.remove(gen, e, d)
	if gen.queue != nil {
		s.scheduleDispatch(gen.queue) // The job may have held up its key or a poison candidate.
	}
}

// dropCanceledPublish removes the destination queues from a publish whose job or batch has been
// canceled. The message is confirmed, because a refusal would make its publisher try again. Streams
// keep it.
func dropCanceledPublish(s *State, plan *publishPlan) {
	recordDuplicate(s, plan.queues, duplicate{content: &plan.content, reason: job.ReasonCanceled})
	copies := plan.copies()
	plan.queues = slices.DeleteFunc(slices.Clone(plan.queues), func(q *queue) bool { return q.stream == nil })
	plan.delay.exchanges, plan.links, plan.isCanceled = nil, arrivalLinks{}, true
	s.removals[dropCanceled] += uint64(copies - plan.copies())
}
