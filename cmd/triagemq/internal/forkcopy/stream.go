package forkcopy

import (
	"bytes"
	"context"
	"iter"
	"slices"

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
		late, open, err := c.old.findTransactions(ctx, view, from)
		if err != nil {
			yield(nil, err)
			return
		}
		files := segment.NewOffline(withAborted(*view, open), c.old.SegmentPath)
		start := stream.Position{Offset: c.old.startOffset(view, from, late)}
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
			// Compaction hides to which transaction a record belonged.
			stored, _ := view.Find(stream.Position{Offset: e.Offset})
			isRewritten, isShared := stored.Generation != 0, c.old.isShared(&e.Record, from)
			isInDoubt := isShared && isRewritten && e.Offset < from
			if e.Gap != cursor.NoGap || isShared && !isInDoubt && !late.has(reader, e.Offset) {
				continue
			}
			m, err := c.streamMessage(&e.Record)
			_, inTransaction := reader.Transaction()
			m.mayBeShared, m.mayBeTransactional = m.mayBeShared || isInDoubt, inTransaction || isRewritten
			if !yield(m, err) {
				return
			}
		}
	}
}

// startOffset returns the first offset of the transactions that were open at the fork, or from.
func (old *Old) startOffset(view *stream.View, from uint64, late firstOffsets) uint64 {
	for _, first := range late {
		from = min(from, first)
	}
	if old.atFork != nil {
		from = min(from, old.atFork.readableEnd(view.Serial))
	}
	return from
}

// withAborted returns a view in which the open transactions are aborted. The old cluster can never
// end them, and they must not hide the confirmed messages behind them.
func withAborted(view stream.View, open firstOffsets) stream.View {
	view.HasOpen, view.OpenFrom, view.Aborted = false, 0, slices.Clone(view.Aborted)
	for producerID, first := range open {
		view.Aborted = append(view.Aborted, stream.AbortedRange{ProducerID: producerID, First: first, Marker: view.Next})
	}
	return view
}

// firstOffsets has the first offset of one transaction for each of some producers.
type firstOffsets map[int64]uint64

// add adds a transaction, unless its producer already has one.
func (f firstOffsets) add(producerID int64, first uint64) {
	if _, ok := f[producerID]; !ok {
		f[producerID] = first
	}
}

// has reports whether the reader's last message is from one of the transactions, or a later one.
func (f firstOffsets) has(reader *cursor.Cursor, offset uint64) bool {
	producerID, inTransaction := reader.Transaction()
	first, ok := f[producerID]
	return inTransaction && ok && offset >= first
}

// findTransactions returns the first transaction that each producer has committed after the fork,
// and the transactions that are still open.
func (old *Old) findTransactions(ctx context.Context, view *stream.View, from uint64) (late, open firstOffsets, err error) {
	if view.Vacant == 0 && !view.HasOpen {
		return nil, nil, nil
	}
	files := segment.NewOffline(*view, old.SegmentPath)
	start := stream.Position{Offset: min(from, view.ReadableEnd())}
	reader := cursor.At(files.Read, view.Serial, start, cursor.Options{Stored: true, Uncommitted: true})
	defer reader.Release()
	late, open = firstOffsets{}, firstOffsets{}
	for {
		e, err := reader.Next(ctx)
		if e == nil {
			return late, open, err
		}
		if producerID, ok := e.Transaction(); ok && e.End > view.ReadableEnd() {
			open.add(producerID, e.Offset)
		}
		if e.Gap != cursor.Marker {
			continue
		}
		delete(open, e.Marker.ProducerID)
		if !e.Marker.Aborted && !old.isShared(&e.Record, from) {
			late.add(e.Marker.ProducerID, e.Marker.First)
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
