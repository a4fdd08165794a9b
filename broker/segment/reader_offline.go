package segment

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/stream"
)

// offlineReadBytes is the Config.ReadBytes of an Offline.
const offlineReadBytes = 256 << 20

// Offline reads one stream from the files of a node that is not running. It never changes a file,
// so its readers report damage without trying to repair it.
type Offline struct{ store *Store }

// NewOffline returns an Offline for a view whose segments are at the paths that pathOf returns.
func NewOffline(v stream.View, pathOf func(stream.SegmentID) string) Offline {
	s := New(Config{ReadBytes: offlineReadBytes})
	s.dir.offlinePath = pathOf
	st := s.streamLocked(v.Serial)
	st.view = v
	st.first.Store(v.FirstStored())
	return Offline{s}
}

// Read is like Store.Read.
func (o Offline) Read(serial uint64, from stream.Position) (*Reader, error) {
	return o.store.Read(serial, from)
}

func (s *Store) isOffline() bool { return s.dir.offlinePath != nil }

func offlineError(segment stream.Segment, cause error) error {
	return fmt.Errorf("cannot read the segment %s: %w", segment.Name(), cause)
}
