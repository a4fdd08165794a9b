package forkcopy

import (
	"bytes"
	"context"
	"iter"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// forkOffset returns an offset of a partition below which the new cluster has all records.
func (old *Old) forkOffset(src *source) uint64 {
	if old.atFork != nil {
		return old.atFork.offsets[src.serial]
	}
	for segment := range src.partition.Segments() {
		if segment.LastMillis >= old.sharedMillis {
			return segment.First
		}
	}
	return src.partition.Next
}

// isShared reports whether a record was appended before the fork. from is the fork's offset.
func (old *Old) isShared(r *stream.Record, from uint64) bool {
	return r.Offset < from || old.atFork == nil && r.TimeMillis < old.sharedMillis
}

// appended returns the committed messages of a partition from an offset on, except those whose time
// shows that they were appended before the fork. It adds the earlier messages of transactions that
// were committed after the fork, because the new cluster has aborted those.
func (c *copier) appended(ctx context.Context, view *stream.View, from uint64) iter.Seq2[*message, error] {
	return func(yield func(*message, error) bool) {
		files := segment.NewOffline(*view, c.old.SegmentPath)
		late, err := c.old.lateCommits(ctx, files, view, from)
		if err != nil {
			yield(nil, err)
			return
		}
		start := stream.Position{Offset: from}
		for _, first := range late {
			start.Offset = min(start.Offset, first)
		}
		reader := cursor.At(files.Read, view.Serial, start, cursor.Options{})
		defer reader.Release()
		for {
			e, err := reader.Next(ctx)
			if err != nil {
				yield(nil, err)
			}
			if e == nil {
				return
			}
			isShared := c.old.isShared(&e.Record, from)
			if e.Gap != cursor.NoGap || isShared && !late.has(reader, e.Offset) {
				continue
			}
			if !yield(c.streamMessage(&e.Record)) {
				return
			}
		}
	}
}

// firstOffsets has the first offset of one transaction for each of some producers.
type firstOffsets map[int64]uint64

// has reports whether the reader's last message is from one of the transactions, or a later one.
func (f firstOffsets) has(reader *cursor.Cursor, offset uint64) bool {
	producerID, inTransaction := reader.Transaction()
	first, ok := f[producerID]
	return inTransaction && ok && offset >= first
}

// lateCommits returns the first transaction that each producer has committed after the fork.
func (old *Old) lateCommits(ctx context.Context, files segment.Offline, view *stream.View, from uint64) (firstOffsets, error) {
	if view.Vacant == 0 {
		return nil, nil
	}
	options := cursor.Options{Stored: true, Uncommitted: true}
	reader := cursor.At(files.Read, view.Serial, stream.Position{Offset: from}, options)
	defer reader.Release()
	late := firstOffsets{}
	for {
		e, err := reader.Next(ctx)
		if e == nil {
			return late, err
		}
		if e.Gap != cursor.Marker || e.Marker.Aborted || old.isShared(&e.Record, from) {
			continue
		}
		if _, ok := late[e.Marker.ProducerID]; !ok {
			late[e.Marker.ProducerID] = e.Marker.First
		}
	}
}

// streamMessage copies a message out of the cursor's buffer.
func (c *copier) streamMessage(r *stream.Record) (*message, error) {
	properties, err := content.DecodeProperties(bytes.Clone(r.Properties))
	return &message{
		position: position{r.Offset + 1}, exchange: string(r.Exchange), routingKey: string(r.RoutingKey),
		properties: properties, body: bytes.Clone(r.Body),
		mayBeShared: c.old.atFork == nil && r.TimeMillis <= c.fork.ClockMillis,
	}, err
}
