package fsm

import "github.com/triagemq/triagemq/fsm/stream"

// ReplaceSegment records that a recovery has rewritten a corrupt segment of a stream. Call it after
// Refound. It is never applied from a log.
func (s *State) ReplaceSegment(with *stream.Salvaged) {
	for _, p := range s.streams.all {
		if p.queue.serial == with.Segment.Stream {
			p.log.Replace(with)
			s.env.MarkDirty(p.queue)
			s.recountStream(p)
		}
	}
}
