package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// This file connects package kafkaproducer to partitions and virtual hosts.

var batchProducerKind = objectKind{
	record: record.KindBatchProducer, level: feature.Level5,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.batchProducers.All()) },
	restore:   func(r *restorer) { r.s.batchProducers.Restore(&r.Reader) },
	check:     (*checker).checkBatchProducers,
	dropVHost: droppedWithAnother, // with their partitions
	keepOnly:  allInAVHost,
	refound:   func(s *State) { s.batchProducers.Refound() },
	cost:      func(s *State, _ *allObjects, add kernel.Tally) { s.batchProducers.Cost(add) },
	limits: func(s *State) []fixedLimit {
		return []fixedLimit{
			{"kafka_producers", kernel.SharedLimit{VHost: s.batchProducers.CountMax()}, func(v *vhost) int { return v.batchProducers.Len() }},
		}
	},
}

// initProducer applies an InitProducer.
func (s *State) initProducer(*session, *command.InitProducer) (Effect, *refusal) {
	return Effect{Topic: &TopicReply{ProducerID: s.nextProducerID()}}, nil
}

// ProducerPartition implements kafkaproducer.Host.
func (h *host) ProducerPartition(serial uint64) kafkaproducer.Partition {
	if p := h.state().streamBySerial(serial); p != nil {
		return p
	}
	return nil
}

// ProducerLists implements kafkaproducer.Host.
func (h *host) ProducerLists() (lists []*kafkaproducer.List) {
	for _, v := range kernel.BySerial(h.vhosts) {
		lists = append(lists, &v.batchProducers)
	}
	return lists
}

// RemembersAllOf implements kafkaproducer.Host.
func (h *host) RemembersAllOf(p kafkaproducer.Partition, id int64) bool {
	return h.state().remembersAllOf(p.(*partition), id)
}

// ProducerForgotten implements kafkaproducer.Host.
func (h *host) ProducerForgotten(p kafkaproducer.Partition, id int64) {
	h.state().markForgotten(p.(*partition), id)
}

// Timer implements kafkaproducer.Partition.
func (p *partition) Timer() kernel.Timed { return p.queue }

// Producers implements kafkaproducer.Partition.
func (p *partition) Producers() *kafkaproducer.Set { return &p.producers }

// VHostProducers implements kafkaproducer.Partition.
func (p *partition) VHostProducers() *kafkaproducer.List { return &p.queue.vhost.batchProducers }

// VHostName implements kafkaproducer.Partition.
func (p *partition) VHostName() string { return p.queue.vhost.name }

// Meter implements kafkaproducer.Partition.
func (p *partition) Meter() *kernel.Meter { return &p.queue.vhost.meter }

func (k *checker) checkBatchProducers() {
	var partitions []kafkaproducer.Partition
	for _, p := range k.s.streams.all {
		partitions = append(partitions, p)
	}
	k.s.batchProducers.Check(&k.Checker, partitions)
}
