// Package kafkaproducer keeps the state of Kafka's idempotent producers.
//
// An idempotent Kafka producer numbers its records in each partition. The partition remembers the
// producer's epoch and its last batches, so that a retry is answered with the original offset and a
// gap is refused. Each pair of a producer and a partition is an object of its own, so an append
// changes the digest by the same amount of work however many producers there are.
package kafkaproducer

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// Host is what producers need from the rest of the state.
type Host interface {
	// ProducerPartition returns the partition with a serial, or nil.
	ProducerPartition(serial uint64) Partition
	// ProducerLists returns the list of each virtual host, in their order of creation.
	ProducerLists() []*List
	// RemembersAllOf reports whether this cluster has issued a producer ID, and the partition
	// cannot have forgotten it.
	RemembersAllOf(p Partition, id int64) bool
	// ProducerForgotten is called after a partition has dropped a producer.
	ProducerForgotten(p Partition, id int64)
	// IdleSince returns the time from which something that was last used at usedMillis counts as
	// idle. It is later than usedMillis if the virtual host has been locked since.
	IdleSince(vhost string, usedMillis int64) int64
}

// Partition is a partition of a topic. The host must call Table.Expire at its deadline.
type Partition interface {
	kernel.HasSerial
	// Timer returns the object that has the partition's deadline.
	Timer() kernel.Timed
	Producers() *Set
	VHostProducers() *List
	VHostName() string
	Meter() *kernel.Meter
}

// Table applies the rules for producers. The producers themselves are in the Set of their partition
// and in the List of their virtual host, so that an append needs no further lookup.
type Table struct {
	env          *kernel.Env
	host         Host
	crowdedCount *int // for one virtual host; see limits.go
}

// NewTable returns a table. It keeps the pointer to the limit, so later changes apply.
func NewTable(env *kernel.Env, host Host, crowdedCount *int) Table {
	return Table{env: env, host: host, crowdedCount: crowdedCount}
}

// Set holds the producers of one partition.
type Set struct {
	byID map[int64]*Producer // nil if there are none
}

// Get returns a producer, or nil.
func (s *Set) Get(id int64) *Producer { return s.byID[id] }

// Len returns the number of producers.
func (s *Set) Len() int { return len(s.byID) }

// IDs returns the IDs of the producers in ascending order.
func (s *Set) IDs() []int64 { return slices.Sorted(maps.Keys(s.byID)) }

// List lists the producers of a virtual host's partitions, least recently used first.
type List struct {
	first, last *Producer
	count       int
}

// Len returns the number of producers, counting each once per partition.
func (l *List) Len() int { return l.count }

func (l *List) push(b *Producer) {
	b.prev, b.next = l.last, nil
	if l.last == nil {
		l.first = b
	} else {
		l.last.next = b
	}
	l.last = b
	l.count++
}

func (l *List) remove(b *Producer) {
	if b.prev == nil {
		l.first = b.next
	} else {
		b.prev.next = b.next
	}
	if b.next == nil {
		l.last = b.prev
	} else {
		b.next.prev = b.prev
	}
	b.prev, b.next = nil, nil
	l.count--
}
