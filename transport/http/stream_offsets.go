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

// resetPartitionParam limits a reset to one partition of a Kafka topic.
var resetPartitionParam = nonEmpty(intParam("partition", 0, 0, fsm.PartitionsMax-1))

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

// putOffset sets the stored offset of a consumer name, in one partition or in all.
func (h *streamHandlers) putOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	if offsetParam.isSet(r) == sinceParam.isSet(r) {
		return response{}, badRequest(`give either "offset" or "since"`)
	}
	partitions, err := r.partitionsToReset(&s)
	if err != nil {
		return response{}, err
	}
	if len(partitions) > 1 && offsetParam.get(r).absolute {
		return response{}, badRequest(fmt.Sprintf(`stream '%s' has %d partitions, so an exact offset needs "partition"`,
			s.name.Name, len(partitions)))
	}
	reset, existed := command.ResetOffsets{Create: createParam.get(r)}, false
	hasName := func(o fsm.StoredOffsetView) bool { return o.Name == r.pathArgs["name"] }
	for _, index := range partitions {
		p := s.partitionAt(index)
		start, err := h.resetTarget(r, &p)
		if err != nil {
			return response{}, err
		}
		reset.Offsets = append(reset.Offsets, command.PartitionOffset{Partition: index, Offset: start})
		existed = existed || slices.ContainsFunc(r.storedOffsets(&p), hasName)
	}
	if err := r.resetOffsets(&s, reset); err != nil {
		return response{}, err
	}
	return respondPut(existed)
}

// resetTarget returns the offset in one partition that a reset asks for.
func (h *streamHandlers) resetTarget(r *request, p *namedStream) (uint64, error) {
	if offset := offsetParam.get(r).in(&p.View); offset > p.Next {
		return 0, badRequest(fmt.Sprintf("offset %d is beyond the end of stream '%s', whose next offset is %d",
			offset, p.name.Name, p.Next))
	}
	offsets, err := h.rangeOf(r, p)
	return offsets.start, err
}

// deleteOffset forgets a consumer name that has no consumers, in one partition or in all.
func deleteOffset(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	partitions, err := r.partitionsToReset(&s)
	if err != nil {
		return response{}, err
	}
	reset := command.ResetOffsets{Delete: true}
	for _, index := range partitions {
		reset.Offsets = append(reset.Offsets, command.PartitionOffset{Partition: index})
	}
	if err := r.resetOffsets(&s, reset); err != nil {
		return response{}, err
	}
	return noContent()
}

// partitionsToReset returns the partition that the request names, or else all of them.
func (r *request) partitionsToReset(s *namedStream) (indexes []uint32, err error) {
	for i := range 1 + len(s.Further) {
		if !resetPartitionParam.isSet(r) || i == resetPartitionParam.get(r) {
			indexes = append(indexes, uint32(i))
		}
	}
	if len(indexes) == 0 {
		return nil, badRequest(fmt.Sprintf("stream '%s' has no partition %d", s.name.Name, resetPartitionParam.get(r)))
	}
	return indexes, nil
}

// partitionAt returns a partition as if it were a stream of its own.
func (s *namedStream) partitionAt(index uint32) namedStream {
	p := namedStream{name: s.name, StreamView: &fsm.StreamView{View: s.View}}
	if index > 0 {
		p.View = s.Further[index-1]
		p.name.Serial = p.Serial
	}
	return p
}

// resetOffsets runs a command for the consumer name in the path.
func (r *request) resetOffsets(s *namedStream, c command.ResetOffsets) error {
	c.Queue, c.Name = s.name.Name, r.pathArgs["name"]
	if len(c.Name) > command.ShortStringBytesMax {
		return badRequest("the consumer name is longer than 255 bytes")
	}
	return r.withSession(r.vhost(), func(ctx context.Context, ses *session) error {
		_, err := ses.do(ctx, func(ref command.Ref) command.Command {
			if len(s.Further) == 0 { // This form also works below feature level 5.
				return &command.ResetOffset{
					Ref: ref, Queue: c.Queue, Name: c.Name,
					Offset: c.Offsets[0].Offset, Create: c.Create, Delete: c.Delete,
				}
			}
			c.Ref = ref
			return &c
		})
		return err
	})
}
