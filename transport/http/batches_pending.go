package http

import (
	"context"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// listPending responds with the places that hold pending members of a batch.
func (h *batchHandlers) listPending(r *request) (response, error) {
	b, err := h.findBatch(r)
	if err != nil {
		return response{}, err
	}
	var places []fsm.ObjectName
	if who := r.principal(b.VHost); b.Pending > 0 {
		r.view(func(s *fsm.State) { places = s.PendingMemberPlaces(who) })
	}
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	pending := schema.PendingMembers{Items: []schema.PendingPlace{}}
	for _, place := range places {
		counts, isWhole := r.countPending(ctx, place, b.Serial)
		switch {
		case counts.Ready+counts.Running+counts.Delayed == 0:
		case len(pending.Items) == batchLimitParam.get(r):
			isWhole = false
		default:
			pending.Items = append(pending.Items, counts)
		}
		if !isWhole {
			pending.More = true
			break
		}
	}
	return ok(objectOf(pending))
}

// countPending counts the pending members of a batch in one place, until ctx ends.
func (r *request) countPending(ctx context.Context, place fsm.ObjectName, serial uint64) (counts schema.PendingPlace, isWhole bool) {
	counts.Queue = place.Name
	count := func(batch uint64, info store.Info) {
		switch {
		case batch != serial:
		case info.Held:
			counts.Running++
		case info.Delayed:
			counts.Delayed++
		default:
			counts.Ready++
		}
	}
	for at := (store.Position{}); ctx.Err() == nil; {
		r.view(func(s *fsm.State) { at = s.WalkPendingMembers(place, at, count) })
		if at.Section == store.SectionNone {
			return counts, true
		}
	}
	return counts, false
}
