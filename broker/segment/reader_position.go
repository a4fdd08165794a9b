package segment

import "github.com/triagemq/triagemq/fsm/stream"

// place is where a Reader was before it returned a record.
type place struct {
	position uint32
	offset   uint64
	wanted   uint64 // the offset that the reader was looking for, which may be inside the record
}

// Unread releases the reader, and makes it return its last record again without a seek.
func (r *Reader) Unread() {
	r.Release()
	r.rewind(r.last.wanted)
}

// rewind makes the reader read its last stored record again, from an offset on.
func (r *Reader) rewind(wanted uint64) {
	r.position, r.offset, r.from.Offset = r.last.position, r.last.offset, wanted
}

// Extent has the offsets that bound a stream at one point of the log.
type Extent struct {
	First, ReadableEnd, Next uint64
	HasVacant                bool // some offsets are markers, aborted or compacted
}

// Extent returns the current bounds of the stream, which include everything that the node had
// applied before the call. It fails if the stream has been deleted or the store has stopped.
func (r *Reader) Extent() (Extent, error) {
	r.store.mu.Lock()
	defer r.store.mu.Unlock()
	if r.stream.gone() {
		return Extent{}, ErrGone
	}
	v := &r.stream.view
	r.end = v.ReadableEnd()
	return Extent{First: v.First(), ReadableEnd: r.end, Next: v.Next, HasVacant: v.Vacant > 0}, r.store.failure
}

// BytesAhead returns the size of the records of v that follow the reader's position. The reader
// must have returned a record.
func (r *Reader) BytesAhead(v *stream.View) (total int64) {
	for i := v.Len() - 1; i >= 0; i-- {
		s := v.At(i)
		if s.First < r.segment.First {
			break
		}
		start := headBytes
		if s.First == r.segment.First {
			start = min(r.position, s.RecordsEnd)
		}
		total += int64(s.RecordsEnd - start)
	}
	return total
}

// Grown returns a channel that is closed when a stream may have grown beyond the offset next, or
// has been deleted. It returns nil if that has already happened. All callers share the channel, so
// they need not say when they stop waiting.
func (s *Store) Grown(serial, next uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.streams[serial]
	if st == nil {
		return nil
	}
	return s.changedLocked(st, st.view.Next > next)
}

// Readable is like Grown, but waits for the stream's readable end to move beyond an offset.
func (s *Store) Readable(serial, end uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.streams[serial]
	if st == nil {
		return nil
	}
	return s.changedLocked(st, st.view.ReadableEnd() > end)
}

func (s *Store) changedLocked(st *streamState, hasMoved bool) <-chan struct{} {
	if hasMoved || st.gone() || s.failure != nil {
		return nil
	}
	if st.changed == nil {
		st.changed = make(chan struct{})
	}
	return st.changed
}
