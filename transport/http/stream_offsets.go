package http

import (
	"context"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// createParam lets a reset create the consumer name. Without it, a misspelled name is an error.
var createParam = nonEmpty(boolParam("create"))

// listOffsets responds with the stored offsets of a stream, sorted by consumer name.
func listOffsets(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	items := []object{}
	for _, o := range r.storedOffsets(&s) {
		items = append(items, objectOf(schema.StoredOffset{
			Name: o.Name, Offset: o.Offset, Lag: o.Lag, Missed: o.Missed, Consumers: o.Consumers,
			Updated: timeOrNil(o.MovedMillis),
		}))
	}
	return ok(items)
}

func (r *request) storedOffsets(s *namedStream) (offsets []fsm.StoredOffsetView) {
	r.view(func(state *fsm.State) { offsets = state.StoredOffsets(s.name) })
	return offsets
}

// putOffset sets the stored offset of a consumer name.
func (h *streamHandlers) putOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	if offsetParam.isSet(r) == sinceParam.isSet(r) {
		return response{}, badRequest(`give either "offset" or "since"`)
	}
	if offset := offsetParam.get(r).in(&s.View); offset > s.Next {
		return response{}, badRequest(fmt.Sprintf("offset %d is beyond the end of stream '%s', whose next offset is %d", offset, s.name.Name, s.Next))
	}
	offsets, err := h.rangeOf(r, &s)
	if err != nil {
		return response{}, err
	}
	existed := slices.ContainsFunc(r.storedOffsets(&s), func(o fsm.StoredOffsetView) bool { return o.Name == r.pathArgs["name"] })
	if err := r.resetOffset(&s, command.ResetOffset{Offset: offsets.start, Create: createParam.get(r)}); err != nil {
		return response{}, err
	}
	return respondPut(existed)
}

// deleteOffset forgets a consumer name that has no consumers.
func deleteOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	if err := r.resetOffset(&s, command.ResetOffset{Delete: true}); err != nil {
		return response{}, err
	}
	return noContent()
}

// resetOffset runs a command for the consumer name in the path.
func (r *request) resetOffset(s *namedStream, c command.ResetOffset) error {
	if c.Queue, c.Name = s.name.Name, r.pathArgs["name"]; len(c.Name) > command.ShortStringBytesMax {
		return badRequest("the consumer name is longer than 255 bytes")
	}
	return r.withSession(r.vhost(), func(ctx context.Context, ses *session) error {
		_, err := ses.do(ctx, func(ref command.Ref) command.Command {
			c.Ref = ref
			return &c
		})
		return err
	})
}
