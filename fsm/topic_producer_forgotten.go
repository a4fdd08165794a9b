package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// A producer that a partition does not know is either new there, or has been forgotten. IDs rise,
// so a mark with the highest forgotten ID tells which producers are certainly new. All marks hold
// delivery IDs (see deliveryOfProducer).
//
// Below feature level 6, there is one mark for the whole cluster. From then on, only a restore
// raises that one, and each partition has its own. The mark of a deleted topic waits in
// State.deletedTopics for a topic with the same name, because producers continue their sequences
// when a topic is created again.

// deletedTopicsMax limits the length of State.deletedTopics.
const deletedTopicsMax = 256

// deletedTopic holds the highest mark of the deleted partitions that had one name.
type deletedTopic struct {
	nameHash          uint64 // see topicNameHash, or anyTopicName
	forgottenProducer uint64
}

// anyTopicName is the hash of the entry into which a full list merges its oldest entries.
const anyTopicName = 0

// topicNameHash identifies the name of a topic in its virtual host. The hash stays the same if the
// virtual host is created again.
func topicNameHash(p *partition) uint64 {
	sum := sha256.Sum256(record.PutText(record.PutText(nil, p.queue.vhost.name), p.queue.name))
	return binary.BigEndian.Uint64(sum[:])
}

// remembersAllOf reports whether this cluster has issued a producer ID, and the partition cannot
// have forgotten it. Such a producer must start at 0. Otherwise, its second batch could overtake a
// first one that was refused during an alarm. Any other producer may start anywhere, as in Kafka.
func (s *State) remembersAllOf(p *partition, id int64) bool {
	delivery := s.deliveryOfProducer(id)
	return delivery > max(s.forgottenProducer, p.forgottenProducer) && delivery <= s.lastDelivery
}

// markForgotten raises the mark for a producer that its partition drops.
func (s *State) markForgotten(p *partition, id int64) {
	delivery := s.deliveryOfProducer(id)
	if delivery > s.lastDelivery && s.seed != (seedParts{}) {
		return // With a seed, this cluster will never issue an ID that came from another one.
	}
	delivery = min(delivery, s.lastDelivery)
	if s.env.Level < feature.Level6 {
		s.forgottenProducer = max(s.forgottenProducer, delivery)
		return
	}
	p.forgottenProducer = max(p.forgottenProducer, delivery)
	s.env.MarkDirty(p.queue)
}

// inheritedMark returns the mark with which a new partition starts.
func (s *State) inheritedMark(p *partition) (mark uint64) {
	nameHash := topicNameHash(p)
	for _, t := range s.deletedTopics {
		if t.nameHash == nameHash || t.nameHash == anyTopicName {
			mark = max(mark, t.forgottenProducer)
		}
	}
	return mark
}

// keepMark stores the mark of a deleted partition, after its producers have been dropped.
func (s *State) keepMark(p *partition) {
	kept := deletedTopic{nameHash: topicNameHash(p), forgottenProducer: p.forgottenProducer}
	if kept.forgottenProducer <= s.inheritedMark(p) {
		return
	}
	list := slices.DeleteFunc(s.deletedTopics, func(t deletedTopic) bool { return t.nameHash == kept.nameHash })
	if len(list) == deletedTopicsMax {
		merged := max(list[0].forgottenProducer, list[1].forgottenProducer)
		list = slices.Replace(list, 0, 2, deletedTopic{nameHash: anyTopicName, forgottenProducer: merged})
	}
	s.deletedTopics = append(list, kept)
}

// forgetDeletedTopics replaces the marks of deleted topics with the mark of the whole cluster.
func (s *State) forgetDeletedTopics() {
	for _, t := range s.deletedTopics {
		s.forgottenProducer = max(s.forgottenProducer, t.forgottenProducer)
	}
	s.deletedTopics = nil
}

// encodeDeletedTopics returns the value of a snapshot field.
func encodeDeletedTopics(topics []deletedTopic) (dst []byte) {
	for _, t := range topics {
		dst = record.PutUint(record.PutUint(dst, t.nameHash), t.forgottenProducer)
	}
	return dst
}

// deletedTopics leaves further entries unread, which makes the field invalid.
func (r *restorer) deletedTopics() {
	s := r.s
	for len(r.Rest) > 0 && r.Err == nil && len(s.deletedTopics) < deletedTopicsMax {
		t := deletedTopic{nameHash: r.Uint(math.MaxUint64), forgottenProducer: r.Uint(math.MaxInt64)}
		s.deletedTopics = append(s.deletedTopics, t)
	}
}
