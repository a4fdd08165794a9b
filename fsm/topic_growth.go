package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// Adding partitions moves keys from one partition to another. From feature level 6 on, a topic
// remembers where its partitions ended at that moment, so that feeds can keep each key in order.
// The first of the added partitions holds those offsets, in partition.olderEnds.

// extendTopic adds partitions to a topic that may already have records.
func (s *State) extendTopic(t *partition, total int) {
	older := t.PartitionCount()
	s.growTopic(t, total)
	if s.env.Level < feature.Level6 || t.topicUsage().Messages == 0 {
		return
	}
	s.env.Work += kernel.WorkCopy * older
	ends := make([]uint64, older)
	for i := range ends {
		ends[i] = t.partition(i).log.View().Next
	}
	t.partition(older).olderEnds = ends
}

// growths returns the olderEnds of a topic's partitions, from the oldest to the newest.
func (p *partition) growths() (all [][]uint64) {
	for _, part := range p.further {
		if part.olderEnds != nil {
			all = append(all, part.olderEnds)
		}
	}
	return all
}

func encodeOlderEnds(dst []byte, ends []uint64) []byte {
	if ends == nil {
		return dst
	}
	return record.PutField(dst, fieldQueueOlderEnds, record.PutUints(nil, ends))
}

// olderEnds reads what encodeOlderEnds wrote for a stream that its topic has not adopted yet.
func (r *restorer) olderEnds(p *queue) (ends []uint64) {
	r.Field(fieldQueueOlderEnds, func() {
		r.Each(func() { ends = append(ends, r.Uint(math.MaxInt64)) })
		t := p.vhost.topic(p.name)
		if t == nil || t.queue == p || len(ends) != t.PartitionCount() {
			r.Fail(record.ErrReference)
			return
		}
		for i, end := range ends {
			if end > t.partition(i).log.View().Next {
				r.Fail(record.ErrReference)
			}
		}
	})
	return ends
}
