package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A stream keeps its messages after they have been read. It shares its name, bindings, permissions
// and policies with queues, so a queue object holds those. Everything else is in its partitions.
// Code that finds a name asks once whether it is a stream, and then works with a partition. A
// stream's messages never enter the store. They go to segment files through Options.Streams, and
// the state holds only a description of those files (see package stream).
//
// Consumers read the files on their own node, outside the log. The state machine only registers
// them, says where they start, and stores the offsets of named consumers (stream_consumer.go).

// partition is one log of a stream, with its readers' offsets. Partition 0 also stands for the
// whole stream, and owns the others (see topic.go).
type partition struct {
	// queue has the partition's serial, name and settings. It is the object that snapshots, the
	// digest and timers know.
	queue *queue

	log     stream.Log
	offsets []*storedOffset // sorted by name
	counted Usage           // what the virtual host's usage includes for this stream (derived)
	changed bool            // listed in streamSet.changed (node-local)
	// changedAt is the index of the last entry that changed any partition of the stream. It is set
	// only in partition 0, and only lets the leader's feeds skip unchanged streams (node-local).
	changedAt uint64

	// These fields belong to Kafka topics (see topic.go).
	idPrefix  uint64       // see TopicID
	owner     *partition   // partition 0, or nil if this is partition 0
	further   []*partition // the partitions from 1 on; set only in partition 0
	olderEnds []uint64     // see topic_growth.go
	producers kafkaproducer.Set
	// reservedNames counts the groups whose offsets an open transaction may store here (derived).
	reservedNames int
	// forgottenProducer is like that of the State, but applies only to this partition.
	forgottenProducer uint64
}

// streamSet lists the streams of all virtual hosts.
type streamSet struct {
	all     []*partition  // sorted by serial (derived)
	changed []*partition  // created, changed or deleted by the current entry (node-local)
	writer  stream.Writer // node-local

	writtenBytes uint64 // see State.StreamBytesWritten
}

// StreamCopyBytesMax limits the bytes that one publish or transaction appends to streams. Unlike
// queues, each stream stores its own copy of a message. A single copy is always allowed.
const StreamCopyBytesMax = 256 << 20

// workPerStreamKiB is the work to checksum a KiB and to copy it towards a segment file.
const workPerStreamKiB = 50

// addStream gives a new queue object its partition.
func (s *State) addStream(q *queue) *partition {
	p := &partition{queue: q, log: stream.NewLog(q.serial), idPrefix: s.seed.topicPrefix}
	p.forgottenProducer = s.inheritedMark(p)
	q.stream = p
	s.streams.all = append(s.streams.all, p)
	q.vhost.meter.Add(kernel.Partitions, partitionBytes)
	s.streamChanged(p)
	return p
}

// SerialNumber implements kernel.HasSerial.
func (p *partition) SerialNumber() uint64 { return p.queue.serial }

// label names the partition's stream in a refusal.
func (p *partition) label() string { return queueLabel(p.queue.name, p.queue.vhost) }

// settings returns the settings of the partition's stream.
func (p *partition) settings() *arguments.Stream { return &p.queue.args.Stream }

// streamNamed returns partition 0 of a stream, or nil if the name is not that of a stream.
func (v *vhost) streamNamed(name string) *partition {
	if q := v.queues[name]; q != nil {
		return q.stream
	}
	return nil
}

func (s *State) dropStream(p *partition, reason removalReason) {
	s.removals[reason] += p.log.View().Messages()
	if !p.isFurtherPartition() {
		s.feeds.DropTopic(p.queue.vhost.name, p.queue.name, (*hostedStream)(p))
		s.transactions.DropTopic(p.queue.vhost.name, p.queue.name)
	}
	s.dropFurtherPartitions(p, reason)
	s.releaseGroupOffsets(p)
	s.batchProducers.DropPartition(p)
	s.keepMark(p)
	s.unlistStream(p)
}

// unlistStream finishes the deletion of a stream that is marked as removed.
func (s *State) unlistStream(p *partition) {
	s.streams.all = kernel.WithoutSerial(s.streams.all, p)
	p.queue.vhost.meter.Add(kernel.Partitions, -partitionBytes)
	p.queue.vhost.meter.Add(kernel.Offsets, -p.namesMemory())
	s.streamChanged(p)
}

// streamChanged records that a stream's segments have changed, for publishStreams.
func (s *State) streamChanged(p *partition) {
	s.env.MarkDirty(p.queue)
	s.recountStream(p)
	if !p.changed {
		p.changed = true
		s.streams.changed = append(s.streams.changed, p)
	}
}

// usage returns the number of the stream's messages and the size of its files.
func (p *partition) usage() Usage {
	view := p.log.View()
	return Usage{Messages: int64(view.Messages()), Bytes: view.Bytes}
}

// recountStream updates the usage of a stream's virtual host.
func (s *State) recountStream(p *partition) {
	p.queue.vhost.usage.Sub(p.counted)
	p.counted = Usage{}
	if !p.queue.Removed() && !p.queue.isJobStream() {
		p.counted = p.usage()
	}
	p.queue.vhost.usage.Add(p.counted)
}

// publishStreams tells Options.Streams what the current entry has changed. Readers therefore see
// all messages of a transaction or none.
func (s *State) publishStreams() {
	for _, p := range s.streams.changed {
		p.changed = false
		p.topic().changedAt = s.index
		switch sink := s.options.Streams; {
		case sink == nil:
		case p.queue.Removed():
			sink.Remove(p.queue.serial)
		default:
			sink.Publish(*p.log.View())
		}
	}
	clear(s.streams.changed)
	s.streams.changed = s.streams.changed[:0]
}

// appendToStream appends a message and cannot fail. Priorities, TTLs and delays do not apply.
func (s *State) appendToStream(p *partition, c *store.Content, flags messageFlags) {
	m := stream.Message{Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: flags.visibleProperties(c.Properties), Body: c.Body}
	s.count(&p.queue.counters, p.queue.serial, PublishCount, 1)
	s.writeToStream(s.partitionFor(p, &m), &m)
}

// writeToStream appends a message to a stream's segments, and applies its retention.
func (s *State) writeToStream(p *partition, m *stream.Message) {
	s.env.Work += workPerStreamKiB * (len(m.Properties) + len(m.Body)) >> 10
	before := p.log.View().Bytes
	p.log.Append(&s.streams.writer, m, s.appendMillis(p), p.settings().Retention)
	s.afterWrite(p, before)
}

// afterWrite accounts for an append to a stream that had beforeBytes, and applies its retention.
func (s *State) afterWrite(p *partition, beforeBytes int64) {
	if s.env.Level >= feature.Level5 {
		s.streams.writtenBytes += uint64(p.log.View().Bytes - beforeBytes)
	}
	s.streamChanged(p)
	s.trimStream(p)
}

// trimStream applies a stream's retention, and sets the deadline for its oldest segment.
func (s *State) trimStream(p *partition) {
	log, retention := &p.log, p.settings().Retention
	if dropped := log.Trim(s.env.ExpiryMillis(), retention); dropped > 0 {
		s.afterTrim(p, dropped)
	}
	if dueMillis, ok := retention.Due(log.View()); ok {
		s.env.ArmExpiry(p.queue, dueMillis)
	}
}

// afterTrim accounts for the removal of a stream's oldest messages, and of some segments.
func (s *State) afterTrim(p *partition, segments int) {
	s.env.Work += kernel.WorkCopy * (segments + len(p.offsets))
	for _, o := range p.offsets {
		o.skipTo(p.log.View())
	}
	s.streamChanged(p)
}

// countStreams returns the number of streams among a message's destinations.
func (s *State) countStreams(queues []*queue) (n int) {
	if len(s.streams.all) == 0 {
		return 0
	}
	for _, q := range queues {
		if q.stream != nil {
			n++
		}
	}
	return n
}

// streamCopies returns how many bytes the streams among a message's destinations would store, and
// how many of those are for the second and further streams.
func (s *State) streamCopies(queues []*queue, c *store.Content) (sizeBytes, extraBytes int64) {
	streams, copyBytes := int64(s.countStreams(queues)), int64(len(c.Properties)+len(c.Body))
	return streams * copyBytes, max(streams-1, 0) * copyBytes
}

// streamCopyCost is the cost of the second and further copies for streams, in units of the entry's
// budget. It applies to messages that the broker routes itself.
func (s *State) streamCopyCost(queues []*queue, c *store.Content) int {
	_, extraBytes := s.streamCopies(queues, c)
	return int(extraBytes / kernel.ContentBytesPerUnit)
}

// These are the reasons for refusing a message that goes to several streams.
const (
	tooManyStreamCopies   = "the copies for all destination streams would be larger than 256 MiB"
	noDiskForStreamCopies = "a node does not have enough disk space for the copies for all destination streams"
)

// notForStreams refuses an operation that needs a queue.
func notForStreams(q *queue) *refusal {
	return refuse(PreconditionFailed, "%s is a stream, which does not support this operation", queueLabel(q.name, q.vhost))
}

// accessQueueFor is like accessQueue for an AMQP method that RabbitMQ refuses on a stream with a
// connection exception.
func (ses *session) accessQueueFor(method, name string) (*queue, *refusal) {
	q, r := ses.accessQueueOrStream(read, name)
	if r == nil && q.stream != nil {
		return nil, refuseSession(NotImplemented, "%s not supported by stream queues %s", method, queueLabel(q.name, q.vhost))
	}
	return q, r
}

// Streams describes the segments of all streams, in order of serial.
func (s *State) Streams() []stream.View {
	views := slices.Grow([]stream.View(nil), len(s.streams.all))
	for _, p := range s.streams.all {
		views = append(views, *p.log.View())
	}
	return views
}
