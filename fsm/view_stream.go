package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/stream"
)

// StreamView describes a stream. Its messages do not count as ready in any other view, because they
// are not waiting for a worker.
type StreamView struct {
	// View describes partition 0, except that Bytes is the size of all partitions.
	stream.View
	Further   []stream.View    // the partitions from 1 on
	Retention stream.Retention // from the arguments and the policies
	Names     int              // number of consumer names
	LagMax    uint64           // the highest lag of a name, added up over the partitions

	Topic arguments.Topic
	// Config is the encoded table of the settings that the stream has as a Kafka topic, or nil. It
	// includes arguments.TopicDefaultRetention, and must not be modified.
	Config []byte
}

// Messages returns the number of messages in all partitions.
func (v *StreamView) Messages() uint64 {
	n := v.View.Messages()
	for i := range v.Further {
		n += v.Further[i].Messages()
	}
	return n
}

// Removed returns the sum of the partitions' first offsets.
func (v *StreamView) Removed() uint64 {
	n := v.First()
	for i := range v.Further {
		n += v.Further[i].First()
	}
	return n
}

// Appended returns the sum of the partitions' next offsets.
func (v *StreamView) Appended() uint64 {
	n := v.Next
	for i := range v.Further {
		n += v.Further[i].Next
	}
	return n
}

// StoredOffsetView describes the position of a consumer name in a stream.
type StoredOffsetView struct {
	Name        string
	Offset      uint64 // the next message to read
	Lag         uint64 // see stream.View.Lag
	Missed      uint64 // number of messages that retention removed before they were acked
	MovedMillis int64  // when the offset was last committed or reset
	Epoch       uint64 // changes when a consumer becomes active, and when the offset is reset
	Consumers   int    // one is active, and the others wait to take over
}

// viewStream returns nil unless the queue is a stream.
func (q *queue) viewStream() *StreamView {
	if q.stream == nil {
		return nil
	}
	v := &StreamView{View: *q.stream.log.View(), Retention: q.args.Stream.Retention}
	v.Topic, v.Config = q.args.Stream.Topic, q.attributes.Values
	for _, p := range q.stream.further {
		v.Further = append(v.Further, *p.log.View())
		v.Bytes += p.log.View().Bytes
	}
	q.stream.visitLags(func(_ string, lag uint64) {
		v.Names++
		v.LagMax = max(v.LagMax, lag)
	})
	return v
}

// visitLags calls visit with each consumer name of a stream in order, and with its lag in all
// partitions. That of a group includes its uncommitted partitions. It allocates only if the stream
// has several partitions.
func (p *partition) visitLags(visit func(name string, lag uint64)) {
	if p.PartitionCount() == 1 {
		for _, o := range p.offsets {
			visit(o.name, p.log.View().Lag(o.position.Offset))
		}
		return
	}
	lags := make(map[string]uint64)
	groups := make(map[string]*consumergroup.Group)
	for _, part := range p.partitions {
		for _, o := range part.offsets {
			lags[o.name] += part.log.View().Lag(o.position.Offset)
			if o.committed != nil {
				groups[o.name] = o.committed.Group
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(lags)) {
		total := lags[name]
		if g := groups[name]; g != nil {
			for _, lag := range g.UncommittedLagsIn(p) {
				total += lag
			}
		}
		visit(name, total)
	}
}

// StoredOffsets returns the stored offsets of a stream, sorted by name. name.Serial selects the
// partition, and 0 means partition 0.
func (s *State) StoredOffsets(name ObjectName) (views []StoredOffsetView) {
	p := s.findPartition(name)
	if p == nil {
		return nil
	}
	for _, o := range p.offsets {
		views = append(views, StoredOffsetView{
			Name: o.name, Offset: o.position.Offset, Lag: p.log.View().Lag(o.position.Offset),
			Missed: o.missed, Epoch: o.epoch, MovedMillis: o.movedMillis, Consumers: len(o.consumers),
		})
	}
	return views
}

// findPartition returns the partition that has name.Serial, or else partition 0 of the stream with
// the name, or nil.
func (s *State) findPartition(name ObjectName) *partition {
	p := s.streamBySerial(name.Serial)
	if p != nil && p.isFurtherPartition() && p.queue.name == name.Name && p.queue.vhost.name == name.VHost {
		return p
	}
	if q := s.findQueue(name); q != nil {
		return q.stream
	}
	return nil
}

// StreamNames returns the names of all streams and partitions, in order of serial.
func (s *State) StreamNames() (names []ObjectName) {
	for _, p := range s.streams.all {
		names = append(names, ObjectName{VHost: p.queue.vhost.name, Name: p.queue.name, Serial: p.queue.serial})
	}
	return names
}
