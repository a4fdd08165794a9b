package history

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"
)

// These are the memory limits of a Store. QueueBytesMax includes the readers of streams. The
// history of the cluster is kept apart from both, and is never shortened.
const (
	QueueBytesMax = 24 << 20
	VHostBytesMax = 4 << 20
)

// expireTicks is how often old points are freed.
const expireTicks = 96

// clusterSerial identifies the only series of Store.cluster.
const clusterSerial = 0

// Entry is the sample of the queue or virtual host that has the given serial, which is its unique
// ID.
type Entry struct {
	Serial uint64
	Sample
}

// Store holds the histories. The zero value is ready to use, and is safe for concurrent use.
type Store struct {
	mu                      sync.Mutex // guards the following fields
	timeline                timeline
	queues, vhosts, cluster *table
	log                     [tierCount][slotsPerTier]logSlot // slot n is at index n % slotsPerTier
	expiredTick             uint32
	seed                    maphash.Seed // for readerKey
}

// lock locks the store, and creates the tables on first use.
func (s *Store) lock() {
	s.mu.Lock()
	if s.queues == nil {
		s.queues, s.vhosts = newTable(QueueBytesMax), newTable(VHostBytesMax)
		s.cluster = newTable(reserveBytes)
		s.cluster.watch(clusterSerial)
		s.seed = maphash.MakeSeed()
	}
}

// Record adds the samples that were taken at the given time. Their counts were collected during
// elapsed. A queue or virtual host without an entry was empty and had no activity, and a reader
// without one had no lag. The sample of the cluster is the sum of the virtual hosts.
func (s *Store) Record(at time.Time, elapsed time.Duration, queues, vhosts []Entry, readers ...Reader) {
	cluster := Entry{Serial: clusterSerial}
	for i := range vhosts {
		cluster.Add(&vhosts[i].Sample)
	}
	s.lock()
	defer s.mu.Unlock()
	s.timeline.advance(at)
	st := s.timeline.cover(elapsed)
	s.queues.record(&st, s.withReaders(queues, readers))
	s.vhosts.record(&st, vhosts)
	s.cluster.record(&st, []Entry{cluster})
	if st.tick-s.expiredTick >= expireTicks {
		s.expiredTick = st.tick
		s.queues.expire(st.tick)
		s.vhosts.expire(st.tick)
	}
}

// Skip lets time pass without samples, which leaves a gap.
func (s *Store) Skip(at time.Time) {
	s.lock()
	defer s.mu.Unlock()
	s.timeline.advance(at)
}

// Serials returns the serials of the queues and the virtual hosts that have a history.
func (s *Store) Serials() (queues, vhosts []uint64) {
	s.lock()
	defer s.mu.Unlock()
	queues = slices.DeleteFunc(slices.Collect(maps.Keys(s.queues.series)), isReaderKey)
	return queues, slices.Collect(maps.Keys(s.vhosts.series))
}

// Forget frees the histories of queues and virtual hosts that have been deleted.
func (s *Store) Forget(queues, vhosts []uint64) {
	s.lock()
	defer s.mu.Unlock()
	for _, serial := range queues {
		s.queues.forget(serial)
	}
	for _, serial := range vhosts {
		s.vhosts.forget(serial)
	}
}
