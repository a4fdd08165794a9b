package feed

import (
	"sort"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// When a topic gets more partitions, a key can move to any of them, including an old one. A feed
// therefore passes all records from before that moment, in every partition, before it passes a
// later one. This holds for every feed, because a policy or a binding can make order matter at any
// time. The feed stores nothing for it, so it also holds for a feed that is created afterwards.

var orderHold = Hold{
	Cause:  EarlierRecords,
	Reason: "the topic got more partitions, so older records are enqueued first to keep each key in order",
}

// barrier holds the end offsets that a topic's partitions had when partitions were added. It is for
// the earliest such change whose offsets the feed has not all reached, and nil if there is none.
type barrier []uint64

// barrierOf returns the barrier of a feed whose topic exists, and the work to find it.
func (t *Table) barrierOf(f *feed, topic kernel.Stream) (b barrier, work int) {
	growths := t.host.TopicGrowths(f.VHost, f.definition.Topic)
	i := sort.Search(len(growths), func(i int) bool {
		work += workPartition * len(growths[i])
		return !f.hasReached(topic, growths[i])
	})
	if i == len(growths) {
		return nil, work
	}
	return growths[i], work
}

// hasReached reports whether no record before these offsets is left for the feed to read.
func (f *feed) hasReached(topic kernel.Stream, ends []uint64) bool {
	for i, end := range ends {
		serial, log := topic.Partition(i)
		if log.Nearest(f.positionIn(i, serial).next.Offset).Offset < end {
			return false
		}
	}
	return true
}

// limit returns the offset up to which a feed may advance from a position in a partition. It may
// always pass records that have been removed, and never those of an open transaction.
func (b barrier) limit(index int, log *stream.View, p position) uint64 {
	next := log.Nearest(p.next.Offset).Offset
	switch {
	case b == nil:
		return max(log.ReadableEnd(), next)
	case index >= len(b):
		return next
	}
	return max(min(b[index], log.ReadableEnd()), next)
}
