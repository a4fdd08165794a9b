package segment

import (
	"context"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// ErrDamaged is wrapped by a Reader's error if a message is corrupt on this node, and no other node
// has supplied a copy.
var ErrDamaged = errors.New("the stream is corrupt on this node, and no reachable node has a copy")

const (
	headBytes = uint32(len(stream.SegmentHead))
	// recordBytesMax keeps a corrupt length from causing a huge allocation. A record holds one
	// command's message, to which the broker may have added headers.
	recordBytesMax = command.BytesMax + 1<<20
)

// Reader reads what one stream stores, in order. That includes the batches of open and aborted
// transactions, so only package cursor may use it. It is not safe for concurrent use.
type Reader struct {
	store  *Store
	stream *streamState
	from   stream.Position // selects the next record to return
	end    uint64          // the readable end when TryNext last reached the end, or Extent was called

	segment  stream.Segment // as far as it is known to be written; zero before a seek
	position uint32         // of the next record in the file, which may precede from
	offset   uint64         // of that record
	buffer   *buffer
	unread   []byte // the part of buffer that starts at position

	last          place
	expansion     expansion
	expandedBytes int64
}

// Read returns a reader that starts at a position, or ErrGone. It does no I/O.
func (s *Store) Read(serial uint64, from stream.Position) (*Reader, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.streams[serial]
	if st == nil || s.discarded[serial] {
		return nil, ErrGone
	}
	return &Reader{store: s, stream: st, from: from}, nil
}

// TryNextRaw is like TryNext, but returns every Kafka batch whole, also if the reader starts inside
// it. A reader must use only one of the two methods.
func (r *Reader) TryNextRaw(ctx context.Context) (record stream.Record, ok bool, err error) {
	for repaired := false; ; {
		if r.position >= r.segment.RecordsEnd || r.segment.First < r.stream.first.Load() {
			if ok, err = r.locate(ctx); !ok {
				return stream.Record{}, false, err
			}
		}
		r.last = place{position: r.position, offset: r.offset, wanted: r.from.Offset}
		if err = r.read(ctx, &record); err != nil {
			r.Release()
			if err = r.recover(ctx, err, repaired); err != nil {
				return stream.Record{}, false, err
			}
			repaired = r.segment != stream.Segment{}
		} else if repaired = false; r.from.Reached(&record) {
			r.from.Offset = r.offset
			return record, true, nil
		}
	}
}

// locate finds the segment with the next record, and the position from which to scan it.
func (r *Reader) locate(ctx context.Context) (ok bool, err error) {
	r.Release()
	v, err := r.store.writtenView(ctx, r.stream)
	if err != nil {
		return false, err
	}
	r.from.Offset = max(r.from.Offset, r.offset, v.DeletedBefore)
	segment, ok := v.Find(r.from)
	switch {
	case !ok:
		r.end = v.ReadableEnd()
		return false, nil
	case segment.SegmentID == r.segment.SegmentID: // it has grown
		r.segment = segment
		return true, nil
	}
	start := stream.IndexEntry{Offset: segment.First, Position: headBytes}
	if r.from.Offset > segment.First || r.from.TimeMillis > segment.FirstMillis {
		if index := r.indexOf(ctx, &v, segment); index != nil {
			start = index.Find(r.from)
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
	}
	r.segment, r.position, r.offset = segment, start.Position, start.Offset
	return true, nil
}

// indexOf returns a segment's index, or nil if it is corrupt and cannot be repaired. The reader
// then scans the segment from its start.
func (r *Reader) indexOf(ctx context.Context, v *stream.View, segment stream.Segment) stream.Index {
	if !segment.Sealed() {
		return v.Index
	}
	encoded := make([]byte, segment.IndexEnd()-segment.RecordsEnd)
	for repaired := false; ; repaired = true {
		n, _ := r.store.readAt(ctx, segment.SegmentID, encoded, segment.RecordsEnd)
		if index, err := stream.ParseIndex(encoded[:n]); err == nil && n == len(encoded) {
			return index
		}
		if repaired || r.store.isOffline() || r.store.repair(ctx, segment.SegmentID) != nil {
			return nil
		}
	}
}

// read decodes the record at the reader's position, and moves past it.
func (r *Reader) read(ctx context.Context, record *stream.Record) (err error) {
	if len(r.unread) < stream.RecordPrefixBytes {
		if err := r.fill(ctx, stream.RecordPrefixBytes); err != nil {
			return err
		}
	}
	length := stream.RecordBytes(r.unread)
	if uint64(length) > uint64(len(r.unread)) {
		if err := r.fill(ctx, length); err != nil {
			return err
		}
	}
	if *record, err = stream.ParseRecord(r.unread[:length]); err != nil {
		return err
	}
	if record.Offset != r.offset {
		return fmt.Errorf("%w: a record has the offset %d", stream.ErrCorrupt, record.Offset)
	}
	r.unread, r.position, r.offset = r.unread[length:], r.position+length, record.Next()
	return nil
}

// fill replaces the buffer with one that has at least neededBytes from the reader's position on.
func (r *Reader) fill(ctx context.Context, neededBytes uint32) (err error) {
	r.Release()
	available := r.segment.RecordsEnd - r.position
	if neededBytes > min(available, recordBytesMax) {
		return fmt.Errorf("%w: a record has an invalid length", stream.ErrCorrupt)
	}
	// Reading the length of the following record too saves a read if the records are large.
	wanted := min(neededBytes+stream.RecordPrefixBytes, available)
	if r.buffer, err = r.store.buffers.get(ctx, int(wanted), int(available)); err != nil {
		return err
	}
	b := r.buffer.bytes[:min(len(r.buffer.bytes), int(available))]
	if neededBytes > readAheadBytes/2 { // the rest of the buffer would not hold another such record
		b = b[:wanted]
	}
	n, err := r.store.readAt(ctx, r.segment.SegmentID, b, r.position)
	if r.unread = b[:n]; n >= int(neededBytes) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("%w: the file is too short", stream.ErrCorrupt)
	}
	return err
}

func (s *Store) readAt(ctx context.Context, id stream.SegmentID, b []byte, position uint32) (int, error) {
	if err := s.buffers.reads.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer s.buffers.reads.Release(1)
	return s.dir.readAt(id, b, position)
}

// recover handles a failed read. It returns nil if the reader should try again.
func (r *Reader) recover(ctx context.Context, cause error, repaired bool) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case r.isDropped(): // the file was deleted on purpose
		r.segment = stream.Segment{}
		return nil
	case r.store.isOffline():
		return offlineError(r.segment, cause)
	case outOfDescriptors(cause):
		return cause
	case repaired:
		return fmt.Errorf("%w of offset %d; try another node, or continue at offset %d", ErrDamaged, r.offset, r.store.intactAfter(r.segment, r.offset))
	}
	return r.store.repair(ctx, r.segment.SegmentID)
}

// isDropped reports whether retention or compaction has removed the reader's segment.
func (r *Reader) isDropped() bool {
	v := r.view()
	return r.stream.gone() || !v.HasFile(r.segment.SegmentID)
}

// view returns the current view of the stream, whose files may not have all of it yet.
func (r *Reader) view() stream.View {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	return r.stream.view
}

// Wait blocks until the readable end may have moved, the stream is deleted, or ctx ends. It returns
// only the error of ctx, and leaves all others to TryNext and Extent.
func (r *Reader) Wait(ctx context.Context) error {
	r.Release()
	r.store.mu.Lock()
	changed := r.store.changedLocked(r.stream, r.stream.view.ReadableEnd() > r.end)
	r.store.mu.Unlock()
	if changed == nil {
		return ctx.Err()
	}
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Release gives up the reader's buffer, and with it the last record. The reader keeps its position.
// A caller must release a reader before it waits for anything else, such as a consumer's acks,
// because readers of large messages may be waiting for the memory.
func (r *Reader) Release() {
	if r.expansion.current {
		r.closeBatch()
	}
	r.buffer.release()
	r.buffer, r.unread = nil, nil
}

// Close ends the use of the reader.
func (r *Reader) Close() { r.Release() }
