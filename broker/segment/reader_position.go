package segment

import (
	"math"

	"github.com/triagemq/triagemq/fsm/stream"
)

// place is where a Reader was before it returned a record.
type place struct {
	position uint32
	offset   uint64
	wanted   uint64 // the offset that the reader was looking for, which may be inside the record
}

// Unread releases the reader, and makes TryNextRaw return its last record again without a seek.
func (r *Reader) Unread() {
	r.Release()
	r.position, r.offset, r.from.Offset = r.last.position, r.last.offset, r.last.wanted
}

// BytesAhead returns the size of the records of v that follow the reader's position, or more than
// 2 GiB if they are larger than that. The reader must have returned a record.
func (r *Reader) BytesAhead(v *stream.View) (total int64) {
	for i := v.Len() - 1; i >= 0 && total <= math.MaxInt32; i-- {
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
	return s.grownLocked(st, next)
}

func (s *Store) grownLocked(st *streamState, next uint64) <-chan struct{} {
	if st.view.Next > next || st.gone() || s.failure != nil {
		return nil
	}
	if st.changed == nil {
		st.changed = make(chan struct{})
	}
	return st.changed
}
