package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/route"
)

// QueueGauge holds the values of a queue that the history samples besides its job counts.
type QueueGauge struct {
	VHost        string
	Ready        int   // as in QueueView
	OldestMillis int64 // as in QueueView
}

// QueueGauge returns the gauge of the queue with the given serial, and whether there is such a
// queue. Unlike QueueDetail, it allocates nothing and reads no message.
func (s *State) QueueGauge(serial uint64) (QueueGauge, bool) {
	q := s.targets[route.Dest(serial)].queue
	if q == nil {
		return QueueGauge{}, false
	}
	return QueueGauge{VHost: q.vhost.name, Ready: q.ready(), OldestMillis: s.oldestReadyMillis(q)}, true
}

// VisitLags calls visit with each consumer name of the stream that has the given serial, and with
// its lag in all partitions.
func (s *State) VisitLags(serial uint64, visit func(name string, lag uint64)) {
	q := s.targets[route.Dest(serial)].queue
	if q == nil || q.stream == nil {
		return
	}
	q.stream.visitLags(visit)
}

// StreamsWithNames returns the serials of the streams that have consumer names.
func (s *State) StreamsWithNames() (serials []uint64) {
	for _, p := range s.streams.all {
		if len(p.offsets) > 0 {
			serials = append(serials, p.topic().queue.serial)
		}
	}
	slices.Sort(serials)
	return slices.Compact(serials)
}
