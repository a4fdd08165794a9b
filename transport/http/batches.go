package http

import (
	"cmp"
	"context"
	"fmt"
	nethttp "net/http"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves the routes that read batches. Those that change one are in batches_change.go,
// and the search for pending members is in batches_pending.go.

// batchBackend is the part of the broker that batchHandlers uses.
type batchBackend interface {
	browse.Source
	SweepMessages(ctx context.Context, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(m *fsm.MessageView) bool) (atEnd, ok bool)
	Inactive() *broker.InactiveError
	ReadBarrier(ctx context.Context) error
	CancelBatch(ctx context.Context, who broker.Principal, serial uint64) (broker.BatchCancellation, error)
}

type batchHandlers struct{ broker batchBackend }

// batchActive selects the batches that are open or sealed.
const batchActive = "active"

var (
	batchStateParam = enumParam("state", batchActive, schema.BatchOpen, schema.BatchSealed, schema.BatchEnded)
	batchLimitParam = intParam("limit", 100, 1, 1000)
)

func (h *batchHandlers) getBatch(r *request) (response, error) {
	b, err := h.findBatch(r)
	if err != nil {
		return response{}, err
	}
	return ok(objectOf(batchJSON(&b)))
}

// findBatch returns the batch that the path names. Every request waits for the node to catch up,
// but only briefly. A client treats a 404 as final, so findBatch first makes sure that the node is
// not behind.
func (h *batchHandlers) findBatch(r *request) (fsm.BatchView, error) {
	name := r.pathArgs["batch"]
	b, found := r.lookupBatch(r.vhost(), name)
	if !found && h.broker.Inactive() == nil {
		if err := h.broker.ReadBarrier(r.ctx()); err != nil {
			return b, err
		}
		b, found = r.lookupBatch(r.vhost(), name)
	}
	if !found {
		reason := fmt.Sprintf("virtual host '%s' has no batch '%s' that you may see", r.vhost(), shorten(name, fsm.BatchNameBytesMax))
		return b, &apiError{status: nethttp.StatusNotFound, code: "not_found", reason: reason}
	}
	return b, nil
}

// lookupBatch returns a batch, if it exists and the user may see it.
func (r *request) lookupBatch(vhost, name string) (b fsm.BatchView, found bool) {
	who := r.principal(vhost)
	r.view(func(s *fsm.State) { b, found = s.Batch(who, name) })
	return b, found
}

// listBatches responds with the active batches, and then those that have ended.
func (h *batchHandlers) listBatches(r *request) (response, error) {
	state, limit := batchStateParam.get(r), batchLimitParam.get(r)
	isAll := !batchStateParam.isSet(r)
	list := schema.BatchList{Items: []schema.Batch{}}
	listed := map[uint64]bool{} // A batch can end between the two walks.
	add := func(b *fsm.BatchView) bool {
		switch {
		case listed[b.Serial], state != batchActive && state != batchState(b):
		case len(list.Items) == limit:
			list.More = true
		default:
			listed[b.Serial] = true
			list.Items = append(list.Items, batchJSON(b))
		}
		return !list.More
	}
	if state != schema.BatchEnded {
		r.walkBatches(fsm.BatchWalk{}, add)
	}
	if isAll || state == schema.BatchEnded {
		r.walkBatches(fsm.BatchWalk{Ended: true}, add)
	}
	return ok(objectOf(list))
}

// walkBatches calls f for the batches that the user may see, until it returns false.
func (r *request) walkBatches(walk fsm.BatchWalk, f func(b *fsm.BatchView) bool) {
	walk.Who = r.principal(r.vhost())
	for done := false; !done; {
		r.view(func(s *fsm.State) { done = s.WalkBatches(&walk, f) })
	}
}

// listFailed responds with the dead letters of a batch that the user may read.
func (h *batchHandlers) listFailed(r *request) (response, error) {
	b, err := h.findBatch(r)
	if err != nil {
		return response{}, err
	}
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	limit := batchLimitParam.get(r)
	failed := schema.FailedMembers{Items: []schema.FailedMember{}}
	var listed map[store.ID]bool // in the current queue
	add := func(m *fsm.MessageView) bool {
		switch {
		case !browse.IsDeadMember(m, b.Serial), listed[m.ID]:
		case len(failed.Items) == limit:
			failed.More = true
		default:
			listed[m.ID] = true
			failed.Items = append(failed.Items, failedMemberJSON(m))
		}
		return !failed.More
	}
	for _, queue := range r.deadMemberQueues(&b) {
		listed = map[store.ID]bool{}
		atEnd, exists := h.broker.SweepMessages(ctx, queue, fsm.MessageSweep{}, add)
		if exists && !atEnd { // The list is full, or the time is up.
			failed.More = true
			break
		}
	}
	return ok(objectOf(failed))
}

// deadMemberQueues returns the queues in which the user can find dead letters of a batch.
func (r *request) deadMemberQueues(b *fsm.BatchView) (queues []fsm.ObjectName) {
	if b.Dead > 0 {
		who := r.principal(b.VHost)
		r.view(func(s *fsm.State) { queues = s.DeadMemberQueues(who) })
	}
	return queues
}

func batchState(b *fsm.BatchView) string {
	switch {
	case b.HasEnded():
		return schema.BatchEnded
	case b.Sealed:
		return schema.BatchSealed
	}
	return schema.BatchOpen
}

func batchJSON(b *fsm.BatchView) schema.Batch {
	return schema.Batch{
		Name: b.Name, VHost: b.VHost, State: batchState(b), Outcome: b.Outcome.String(),
		Total: b.Total(), Pending: b.Pending, Succeeded: b.Succeeded, Failed: b.Failed, Canceled: b.Canceled,
		DeadLetters: b.Dead, Late: b.Late, Repeated: b.Repeated, LastError: fsm.ErrorSummary(b.LastError),
		CreatedBy: b.Creator.Name, MemberQueue: b.MemberQueue, CompletionQueue: b.JobQueue, AwaitReplay: b.AwaitReplay,
		CreatedAt: timeOrZero(b.CreatedMillis), ChangedAt: timeOrZero(b.ChangedMillis), SealedAt: timeOrZero(b.SealedMillis),
		TimeoutAt: timeOrZero(b.TimeoutMillis), EndedAt: timeOrZero(b.EndedMillis),
		CanceledAt: timeOrZero(b.CanceledMillis), CanceledBy: b.CanceledBy,
	}
}

func failedMemberJSON(m *fsm.MessageView) schema.FailedMember {
	identity := m.Identity()
	member := schema.FailedMember{
		Queue: m.Queue, MessageID: m.ID.Text(), Type: string(identity.Type), Error: fsm.ErrorSummary(browse.FailureOf(m)),
		ID: cmp.Or(string(identity.MessageID), string(identity.TaskID), string(identity.CorrelationID), string(identity.SQSID)),
	}
	if m.IsReplayable() { // An operator can also move a member to the dead-letter queue.
		member.FailedIn = shorten(m.Home(), command.ShortStringBytesMax)
		member.Reason = excerpt(m.DeathReason())
	}
	return member
}
