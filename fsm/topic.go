package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Every stream with a valid topic name is a Kafka topic. Partition 0 owns the further partitions.
// Each of those has a queue object with the same name and its own serial. That object has no
// generations, and is not among the virtual host's queues or routing targets. Its args are a copy
// of its topic's.

const (
	// PartitionsMax is the number of partitions that one topic can have.
	PartitionsMax = 256
	// TopicNameBytesMax is Kafka's limit for the name of a topic.
	TopicNameBytesMax = 249
)

// IsTopicName reports whether Kafka allows a name for a topic.
func IsTopicName(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if name == "" || name == "." || name == ".." || len(name) > TopicNameBytesMax {
		return false
	}
	return strings.Trim(name, allowed) == ""
}

// topic returns partition 0 of the topic with a name, or nil if there is no such topic.
func (v *vhost) topic(name string) *partition {
	if t := v.streamNamed(name); t != nil && IsTopicName(name) {
		return t
	}
	return nil
}

// PartitionCount returns the number of partitions of a stream that is partition 0.
func (p *partition) PartitionCount() int { return 1 + len(p.further) }

// partition returns a partition of a stream that is partition 0, or nil if there is no such one.
func (p *partition) partition(index int) *partition {
	switch {
	case index == 0:
		return p
	case index < 0 || index >= p.PartitionCount():
		return nil
	}
	return p.further[index-1]
}

// partitions iterates over the partitions of a stream that is partition 0, with their indexes.
func (p *partition) partitions(yield func(int, *partition) bool) {
	for i := 0; i < p.PartitionCount() && yield(i, p.partition(i)); i++ {
	}
}

// topic returns partition 0 of the stream that p is a partition of.
func (p *partition) topic() *partition { return cmp.Or(p.owner, p) }

// isFurtherPartition reports whether p is a partition other than 0.
func (p *partition) isFurtherPartition() bool { return p.owner != nil }

// partitionFor returns the partition that takes a message that was routed to a stream.
func (s *State) partitionFor(t *partition, m *stream.Message) *partition {
	if t.PartitionCount() == 1 {
		return t
	}
	s.env.Work += workKey + len(m.Properties)/propertyBytesPerWork
	return t.partition(stream.PartitionFor(m, t.queue.name, t.PartitionCount()))
}

// topicUsage adds up the usage of the partitions of a stream that is partition 0.
func (p *partition) topicUsage() (total Usage) {
	for _, part := range p.partitions {
		total.Add(part.usage())
	}
	return total
}

// growTopic adds partitions until the topic has total.
func (s *State) growTopic(t *partition, total int) {
	for t.PartitionCount() < total {
		s.env.Work += workPartition
		added := &queue{serial: s.env.NextSerial(), vhost: t.queue.vhost, name: t.queue.name, args: t.queue.args}
		t.adopt(s.addStream(added))
	}
}

func (p *partition) adopt(other *partition) {
	other.owner = p
	p.further = append(p.further, other)
}

// reconfigurePartitions gives the further partitions the settings of their topic.
func (s *State) reconfigurePartitions(t *partition) {
	for _, p := range t.further {
		s.env.Work += kernel.WorkObject
		p.queue.args = t.queue.args
		s.trimStream(p)
	}
}

// dropFurtherPartitions deletes the partitions that a deleted stream owns.
func (s *State) dropFurtherPartitions(t *partition, reason removalReason) {
	for _, p := range slices.Backward(t.further) {
		s.env.Work += workPartition
		s.env.Disarm(p.queue)
		s.env.MarkRemoved(p.queue)
		s.dropStream(p, reason)
	}
}

// unlistedStreams returns the streams that are not among the queues of their virtual hosts, sorted
// by serial. They are the further partitions and the streams of job records.
func (s *State) unlistedStreams() (streams []*queue) {
	for _, p := range s.streams.all {
		if p.queue.isJobStream() || p.isFurtherPartition() {
			streams = append(streams, p.queue)
		}
	}
	return streams
}

// streamBySerial returns any stream or partition, or nil.
func (s *State) streamBySerial(serial uint64) *partition {
	i, found := slices.BinarySearchFunc(s.streams.all, serial, kernel.CompareSerial)
	if !found {
		return nil
	}
	return s.streams.all[i]
}

// furtherPartition finishes reading a queue that is a partition of an earlier one.
func (r *restorer) furtherPartition(p *queue) {
	t := p.vhost.topic(p.name)
	if t == nil || t.PartitionCount() >= PartitionsMax || t.partition(t.PartitionCount()-1).queue.serial >= p.serial {
		r.Fail(record.ErrReference)
		return
	}
	p.args = t.queue.args
	if p.DeadlineMillis != 0 {
		r.s.env.PushTimer(p)
	}
	r.stream(p)
	t.adopt(p.stream)
	r.s.env.MarkDirty(p)
}

// encodeTopicFields appends the tagged fields of a stream that only Kafka's requests set.
func encodeTopicFields(dst []byte, v *stream.View) []byte {
	dst = record.PutUintField(dst, fieldQueueDeletedBefore, v.DeletedBefore)
	if t := v.Timestamps; t.HasBatches {
		var buffer [20]byte
		dst = record.PutField(dst, fieldQueueTimestamps, record.PutUint(record.PutInt(buffer[:0], t.MaxMillis), uint64(t.AheadMillis)))
	}
	return dst
}

func (r *restorer) topicFields(v *stream.View) {
	v.DeletedBefore = r.UintField(fieldQueueDeletedBefore)
	r.Field(fieldQueueTimestamps, func() {
		t := &v.Timestamps
		t.HasBatches, t.MaxMillis, t.AheadMillis = true, r.Int(), int64(r.Uint(math.MaxInt64))
	})
}

// checkPartitions verifies the links between topics and their further partitions.
func (k *checker) checkPartitions() {
	for _, p := range k.s.streams.all {
		for _, further := range p.further {
			if further.owner != p || further.queue.Removed() {
				k.Failf("stream %d lists the wrong partition %d", p.queue.serial, further.queue.serial)
			}
		}
		t := p.owner
		if t == nil {
			continue
		}
		k.checkStream(p.queue)
		if p.queue.vhost.topic(p.queue.name) != t || !slices.Contains(t.further, p) {
			k.Failf("partition %d is not linked to its topic", p.queue.serial)
		}
		if !p.queue.args.Equal(&t.queue.args) {
			k.Failf("partition %d has other settings than its topic", p.queue.serial)
		}
	}
}
