package fsm

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/store"
)

// A node cancels a batch in two steps. It first marks the batch, which from then on drops the
// members that are published. It then searches for the stored members, and cancels them as jobs.
//
// An inner batch is one whose completion job is a member. It is marked when that job is canceled or
// dropped. That job can be published long after the cancellation, when no search is running. The
// members of an inner batch are therefore also canceled when they would be delivered.

// cancelBatch applies a CancelBatch. It leaves the batch unmarked if the user may not cancel its
// members, or if it has ended without any that are pending.
func cancelBatch(s *State, ses *session, c *command.CancelBatch) (Effect, *refusal) {
	b := s.batches.WithSerial(c.Serial)
	if b == nil || b.VHost != ses.vhost.name || !ses.maySee(b) {
		return Effect{}, refuse(NotFound, "the batch no longer exists, or you may not see it")
	}
	// In a diverged state, the serial may be that of another batch.
	if ses.mayCancel(b) && (!b.HasEnded() || b.Pending > 0) && !s.diverged {
		s.batches.Cancel(b, ses.User)
	}
	return Effect{}, nil
}

// mayCancel reports whether the user may read the queue of a batch's first member, or that of its
// completion job if it has stored no member.
func (p *principal) mayCancel(b *batch.Batch) bool {
	return p.checkBrowseAccess(cmp.Or(b.MemberQueue, b.JobQueue)) == nil
}

// cancelAwaitedBatch cancels the batch for which a job is waiting, if the job is a member of a
// canceled batch.
func cancelAwaitedBatch(s *State, p *principal, e store.Entry) {
	outer, inner := s.batches.WithSerial(linkOf(s, e).batch()), s.batches.WithJob(s.store.Info(e).ID)
	if outer != nil && outer.IsCanceled() && inner != nil {
		cancelInnerBatch(s, p, inner, outer)
	}
}

// cancelInnerBatch marks an inner batch as canceled, if the user behind the current command may
// cancel it. Otherwise anyone could cancel a batch by sealing it as a member of a canceled one.
func cancelInnerBatch(s *State, p *principal, inner, outer *batch.Batch) {
	if !inner.IsCanceled() && p.mayCancel(inner) {
		inner.QueuedUpToIndex = s.index
		s.batches.Cancel(inner, outer.CanceledBy)
	}
}

// cancelLaterMember drops a publish that would add members to a canceled batch.
func cancelLaterMember(s *State, ses *session, plan *publishPlan, b *batch.Batch) {
	if inner := plan.links.completes; inner != nil {
		cancelInnerBatch(s, &ses.principal, inner, b)
		s.batches.End(inner, batch.Abandoned)
	}
	copies := plan.copies()
	dropCanceledPublish(s, plan)
	if b.HasEnded() {
		s.batches.CountLate(b)
	} else {
		s.batches.CountCanceled(b, copies-plan.copies())
	}
}

// canceledInnerBatchOf returns the canceled inner batch that keeps a queued message from being
// delivered, or nil. A member that an operator has replayed since the cancellation does run.
func canceledInnerBatchOf(s *State, e store.Entry) *batch.Batch {
	l := linkOf(s, e)
	if l.state() != batch.Pending {
		return nil
	}
	b := s.batches.WithSerial(l.batch())
	if b == nil || s.store.Info(e).ID.Index > b.QueuedUpToIndex {
		return nil
	}
	return b
}

// selectUncanceled selects the next message that is not a member of a canceled inner batch, and
// cancels the members that it skips. If the entry's budget runs out, it selects nothing, and the
// queue's deadline continues the work.
func (s *State) selectUncanceled(q *queue, selectOne func() selection) selection {
	for {
		next := selectOne()
		if next.entry == 0 || !s.store.HasLinks() {
			return next
		}
		b := canceledInnerBatchOf(s, next.entry)
		switch {
		case b == nil:
			return next
		case s.env.Budget <= 0:
			s.env.Arm(q, s.env.NowMillis)
			return selection{}
		}
		cancelQueued(s, next.generation, next.entry, b.CanceledBy)
	}
}
