package fsm

import (
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/route"
)

// This file estimates the memory of the objects on the message path, for the quota
// max-metadata-bytes (see kernel.Meter). The packages below internal estimate their own objects.
//
// Code that adds, changes or removes an object must update the meter of its virtual host. The cost
// column of objectKinds computes the meters from scratch, after a restore and for State.Check.

// These are the sizes of objects without their names and arguments. They include what the rest of
// the node keeps for each object, such as statistics. TestMetadataQuota compares them with the
// heap.
const (
	queueBytes        = 4096
	partitionBytes    = 3072
	exchangeBytes     = 1024
	bindingBytes      = 512
	policyBytes       = 1024
	consumerBytes     = 1024
	streamReaderBytes = 4096 // what the consumer of a stream takes in addition
	producerBytes     = 512
	dedupIDBytes      = 96
)

// These factors account for the encoded arguments of an object, and for what is derived from them.
// The rules for a queue's keys take much more memory than their encoding.
const (
	argumentCopies      = 3
	queueArgumentCopies = 6
)

func queueMemory(name string, arguments []byte, a *attribute.Set) int {
	return queueBytes + len(name) + queueArgumentCopies*len(arguments) + a.MemoryBytes()
}

// memoryBytes leaves out the partitions of a stream, which count separately.
func (q *queue) memoryBytes() int {
	return queueMemory(q.name, q.arguments, &q.attributes) + overridesMemory(q.overrides)
}

func overridesMemory(encoded []byte) int { return queueArgumentCopies * len(encoded) }

func exchangeMemory(name string, arguments []byte, a *attribute.Set) int {
	return exchangeBytes + len(name) + argumentCopies*len(arguments) + a.MemoryBytes()
}

func (x *exchange) memoryBytes() int { return exchangeMemory(x.name, x.arguments, &x.attributes) }

func (b *binding) memoryBytes() int {
	arguments := argumentCopies*len(b.arguments) + kernel.DecodedBytes(b.table)
	return bindingBytes + len(b.key) + arguments + route.IndexBytes(b.source.kind, b.key, b.table)
}

// memoryBytes is 0 for a nil policy.
func (p *policy) memoryBytes() int {
	if p == nil {
		return 0
	}
	definition := argumentCopies*len(p.encoded) + kernel.DecodedBytes(p.definition)
	return policyBytes + len(p.name) + len(p.source) + p.pattern.MemoryBytes() + definition
}

func consumerMemory(q *queue, tag string) int {
	if q.stream != nil {
		return streamReaderBytes + consumerBytes + len(tag)
	}
	return consumerBytes + len(tag)
}

func producerMemory(idBytes int) int { return producerBytes + idBytes }

// partitionCount returns the number of partitions in a virtual host. Each stream has at least one.
func (v *vhost) partitionCount() int { return int(v.meter.Usage[kernel.Partitions] / partitionBytes) }

// namesMemory estimates the memory of a partition's stored offsets.
func (p *partition) namesMemory() (bytes int) {
	for _, o := range p.offsets {
		bytes += consumergroup.NameBytes(o.name)
	}
	return bytes
}

func costOfQueues(s *State, all *allObjects, add kernel.Tally) {
	for _, q := range all.queues {
		add(&q.vhost.meter, kernel.Queues, q.memoryBytes())
	}
	for _, p := range s.streams.all {
		add(&p.queue.vhost.meter, kernel.Partitions, partitionBytes)
		add(&p.queue.vhost.meter, kernel.Offsets, p.namesMemory())
	}
}

func costOfExchanges(_ *State, all *allObjects, add kernel.Tally) {
	for _, x := range all.exchanges {
		add(&x.vhost.meter, kernel.Exchanges, x.memoryBytes())
	}
}

func costOfBindings(_ *State, all *allObjects, add kernel.Tally) {
	for _, b := range all.bindings {
		add(&b.source.vhost.meter, kernel.Bindings, b.memoryBytes())
	}
}

func costOfPolicies(s *State, _ *allObjects, add kernel.Tally) {
	for _, p := range s.sortedPolicies() {
		add(&p.vhost.meter, kernel.Policies, p.memoryBytes())
	}
}

func costOfConsumers(_ *State, all *allObjects, add kernel.Tally) {
	for _, c := range all.consumers {
		add(&c.queue.vhost.meter, kernel.Consumers, consumerMemory(c.queue, c.tag))
	}
}

func costOfProducers(s *State, _ *allObjects, add kernel.Tally) {
	for p := s.producers.first; p != nil; p = p.next {
		add(&p.vhost.meter, kernel.Producers, producerMemory(len(p.id)))
	}
}

func costOfIDWindows(_ *State, all *allObjects, add kernel.Tally) {
	for _, w := range all.idWindows() {
		add(&w.vhost.meter, kernel.DeduplicationIDs, dedupIDBytes*len(w.order))
	}
}

// recountMetadata sets the meters of a restored state.
func (r *restorer) recountMetadata() {
	for _, v := range kernel.BySerial(r.s.vhosts) {
		v.meter.Usage = MetadataUsage{}
	}
	all := r.s.collectObjects()
	for _, kind := range objectKinds {
		kind.cost(r.s, &all, (*kernel.Meter).Add)
	}
}

// checkMetadata recomputes the meter of every virtual host.
func (k *checker) checkMetadata() {
	recounted := make(map[*kernel.Meter]MetadataUsage)
	for _, kind := range objectKinds {
		kind.cost(k.s, &k.all, func(m *kernel.Meter, c kernel.Category, bytes int) {
			usage := recounted[m]
			usage[c] += int64(bytes)
			recounted[m] = usage
		})
	}
	for _, v := range kernel.BySerial(k.s.vhosts) {
		if want := recounted[&v.meter]; v.meter.Usage != want {
			k.Failf("virtual host %d: recomputed metadata is %v, but its meter has %v", v.serial, want, v.meter.Usage)
		}
	}
}
