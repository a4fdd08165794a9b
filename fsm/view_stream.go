package fsm

import "github.com/triagemq/triagemq/fsm/stream"

// StreamView describes a stream. Its messages do not count as ready in any other view, because they
// are not waiting for a worker.
type StreamView struct {
	stream.View
	Retention stream.Retention // from the arguments and the policies
	Names     int              // number of stored offsets
	LagMax    uint64           // the highest Lag among them
}

// StoredOffsetView describes the position of a consumer name in a stream.
type StoredOffsetView struct {
	Name        string
	Offset      uint64 // the next message to read
	Lag         uint64 // number of messages from Offset to the end of the stream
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
	v := &StreamView{View: *q.stream.log.View(), Retention: q.args.Stream.Retention, Names: len(q.stream.offsets)}
	for _, o := range q.stream.offsets {
		v.LagMax = max(v.LagMax, v.Next-o.position.Offset)
	}
	return v
}

// StoredOffsets returns the stored offsets of a stream, sorted by name. Unless name.Serial is 0,
// the stream must still have that serial.
func (s *State) StoredOffsets(name ObjectName) (views []StoredOffsetView) {
	q := s.findQueue(name)
	if q == nil || q.stream == nil {
		return nil
	}
	for _, o := range q.stream.offsets {
		views = append(views, StoredOffsetView{
			Name: o.name, Offset: o.position.Offset, Lag: q.stream.log.View().Next - o.position.Offset,
			Missed: o.missed, Epoch: o.epoch, MovedMillis: o.movedMillis, Consumers: len(o.consumers),
		})
	}
	return views
}

// StreamNames returns the names of all streams, in order of serial.
func (s *State) StreamNames() (names []ObjectName) {
	for _, q := range s.streams.all {
		names = append(names, ObjectName{VHost: q.vhost.name, Name: q.name, Serial: q.serial})
	}
	return names
}
