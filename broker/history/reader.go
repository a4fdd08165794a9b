package history

import (
	"hash/maphash"
	"time"
)

// A reader is a consumer name of a stream. Its lag is recorded like the Ready depth of a queue, in
// the same table and within the same memory limit. A reader that keeps up therefore needs no
// memory.

// readerBit marks the keys of readers in Store.queues. No serial is that large.
const readerBit = 1 << 63

// Reader is the sample of a reader.
type Reader struct {
	Stream uint64 // the stream's serial
	Name   string
	Lag    uint32 // in messages
}

// readerKey identifies the series of a reader. It is a hash, so that a series has the same size
// however long the name is. The seed is random, so no user can choose a name that collides.
func (s *Store) readerKey(stream uint64, name string) uint64 {
	return maphash.Comparable(s.seed, Reader{Stream: stream, Name: name}) | readerBit
}

// withReaders returns the entries of the queues, followed by those of the readers that have a lag.
func (s *Store) withReaders(queues []Entry, readers []Reader) []Entry {
	entries := queues[:len(queues):len(queues)] // The caller's array must stay unchanged.
	for _, r := range readers {
		if r.Lag > 0 {
			e := Entry{Serial: s.readerKey(r.Stream, r.Name)}
			e.Depths[Ready] = r.Lag
			entries = append(entries, e)
		}
	}
	return entries
}

// Readers returns a chart for each of the named readers of a stream, with the lag as the Ready
// depth. All charts have the points of times, which has no values of its own. The readers are
// exempted from shortening in the same way as a queue.
func (s *Store) Readers(stream uint64, names []string, span time.Duration) (times Chart, lags []Chart) {
	s.lock()
	defer s.mu.Unlock()
	for _, name := range names {
		key := s.readerKey(stream, name)
		s.queues.watch(key)
		lags = append(lags, s.chart(s.queues, []uint64{key}, span))
	}
	return s.chart(s.queues, nil, span), lags
}

// KeepReaders frees the histories of all readers except the given ones.
func (s *Store) KeepReaders(existing []Reader) {
	s.lock()
	defer s.mu.Unlock()
	kept := map[uint64]bool{}
	for _, r := range existing {
		key := s.readerKey(r.Stream, r.Name)
		if s.queues.series[key] != nil {
			kept[key] = true
		}
	}
	for key := range s.queues.series {
		if isReaderKey(key) && !kept[key] {
			s.queues.forget(key)
		}
	}
}

func isReaderKey(key uint64) bool { return key&readerBit != 0 }
