package http

import (
	"context"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// createParam lets a reset create the consumer name. Without it, a misspelled name is an error.
var createParam = nonEmpty(boolParam("create"))

// listOffsets responds with the stored offsets of a stream, sorted by consumer name. It adds up the
// selected partitions.
func listOffsets(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	items := []object{}
	for _, o := range r.consumerNames(&s) {
		items = append(items, objectOf(schema.StoredOffset{
			Name: o.Name, Offset: o.Offset, Lag: o.Lag, Missed: o.Missed, Consumers: o.Consumers,
			Updated: timeOrNil(o.MovedMillis), IsGroup: o.IsGroup,
		}))
	}
	return ok(items)
}

func (r *request) consumerNames(s *streamSelection) (names []broker.ConsumerName) {
	views := make([]stream.View, s.total)
	for _, p := range s.partitions {
		views[p.partition] = p.View
	}
	r.view(func(state *fsm.State) { names = broker.ConsumerNames(state, s.name.VHost, s.name.Name, views) })
	return names
}

// putOffset sets the stored offsets of a consumer name.
func (h *streamHandlers) putOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	targets, err := h.resetTargets(r, &s)
	if err != nil {
		return response{}, err
	}
	isNamed := func(o broker.ConsumerName) bool { return o.Name == r.pathArgs["name"] }
	existed := slices.ContainsFunc(r.consumerNames(&s), isNamed)
	err = r.resetOffsets(&s, command.ResetOffsets{Offsets: targets, Create: createParam.get(r)})
	if err != nil {
		return response{}, err
	}
	return respondPut(existed)
}

// resetTargets converts the position of a reset to an offset in each selected partition.
func (h *streamHandlers) resetTargets(r *request, s *streamSelection) (targets []command.PartitionOffset, err error) {
	if offsetParam.isSet(r) == sinceParam.isSet(r) {
		return nil, badRequest(`give either "offset" or "since"`)
	}
	if offsetParam.get(r).absolute && len(s.partitions) > 1 {
		return nil, s.partitionNeeded()
	}
	for i := range s.partitions {
		p := &s.partitions[i]
		if o := offsetParam.get(r); o.absolute && o.n > p.Next {
			return nil, badRequest(fmt.Sprintf("offset %d is beyond the end of stream '%s', whose next offset is %d",
				o.n, s.name.Name, p.Next))
		}
		offsets, err := h.requestedRange(r, p)
		if err != nil {
			return nil, err
		}
		offset := p.Nearest(offsets.start).Offset
		targets = append(targets, command.PartitionOffset{Partition: uint32(p.partition), Offset: offset})
	}
	return targets, nil
}

// deleteOffset forgets a consumer name that has no consumers.
func deleteOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	c := command.ResetOffsets{Delete: true}
	for _, p := range s.partitions {
		c.Offsets = append(c.Offsets, command.PartitionOffset{Partition: uint32(p.partition)})
	}
	if err := r.resetOffsets(&s, c); err != nil {
		return response{}, err
	}
	return noContent()
}

// resetOffsets runs a command for the consumer name in the path.
func (r *request) resetOffsets(s *streamSelection, c command.ResetOffsets) error {
	c.Queue, c.Name = s.name.Name, r.pathArgs["name"]
	if len(c.Name) > command.ShortStringBytesMax {
		return badRequest("the consumer name is longer than 255 bytes")
	}
	return r.withSession(r.vhost(), func(ctx context.Context, ses *session) error {
		_, err := ses.do(ctx, func(ref command.Ref) command.Command {
			if s.total == 1 { // This command also exists at the feature levels that have no partitions.
				return &command.ResetOffset{
					Ref: ref, Queue: c.Queue, Name: c.Name, Offset: c.Offsets[0].Offset, Create: c.Create, Delete: c.Delete,
				}
			}
			c.Ref = ref
			return &c
		})
		return err
	})
}
