package fsm

import (
	"maps"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// One log entry moves the right to serve clients from one site to another. It closes the origins
// of the nodes that become standbys, so none of their later batches is applied, however late they
// learn of the change. A node opens its next origin in a later entry, so it knows by then that it
// is a standby. Two sites of one cluster therefore never both confirm publishes.

// Layout returns the layout that a leader put into the log last. The caller must not modify it.
func (s *State) Layout() command.Layout { return s.layout }

// RefoundLayout gives a new cluster its first layout. Call it after Refound. It is never applied
// from a log.
func (s *State) RefoundLayout(record []byte) { s.setLayout(command.Layout{Version: 1, Record: record}) }

func (s *State) setLayout(next command.Layout) {
	if s.env.Level < feature.Level5 || next.Version != s.layout.Version+1 {
		return
	}
	// Consumers that stayed after a drain would wait although their queues have ready messages.
	endsDrain := s.layout.Draining && !next.Draining
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		stopsServing := s.serves(node) && (endsDrain || slices.Contains(next.Standbys, node))
		if o := s.origins[node]; o.open && stopsServing && node != pauseOrigin {
			s.closeOrigin(o)
		}
	}
	if endsDrain && s.watch.on {
		for _, q := range s.collectObjects().queues {
			s.watch.noteChange(q)
		}
	}
	next.Record = slices.Clone(next.Record)
	s.layout = next
}

// serves reports whether a node may have clients.
func (s *State) serves(node string) bool { return !slices.Contains(s.layout.Standbys, node) }

// encodeLayout returns the value of a snapshot field, which is empty if there is no layout.
func encodeLayout(l command.Layout) []byte {
	if l.Version == 0 {
		return nil
	}
	dst := append(record.PutUint(nil, l.Version), record.Bits(l.Draining))
	return record.PutText(record.PutTexts(dst, l.Standbys), l.Record)
}

func (r *restorer) layout() {
	l := &r.s.layout
	l.Version = r.Uint(math.MaxUint64)
	l.Draining = r.Flags()(0)
	l.Standbys = r.Texts()
	l.Record = slices.Clone(r.Bytes())
	if l.Version == 0 {
		r.Fail(record.ErrField)
	}
}
