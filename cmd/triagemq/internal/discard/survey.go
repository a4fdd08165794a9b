package discard

import (
	"errors"
	"fmt"
	"math"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Sizes holds the disk space that each stream needs, in bytes.
type Sizes = map[fsm.ObjectName]int64

const (
	// contentBytesMax limits the memory for message contents while the disk has room for the rest.
	contentBytesMax = 128 << 20
	compactBytes    = 64 << 10 // copied after each entry, as on a node
)

// Survey returns the streams that a node would store while it replays its log, each with its
// largest size. That includes streams that a later entry deletes. It changes nothing in the data
// directory, which the caller must have locked. requested is the value of --skip-entry.
func Survey(dataDir string, requested skip.List) (Sizes, error) {
	skips, err := skip.Load(dataDir, requested)
	if err != nil {
		return nil, err
	}
	chunks := arena.NewSpill(dataDir, func(error) {}) // On a full disk, the contents stay in memory.
	chunks.SetHeadroom(contentBytesMax)
	s := &surveyor{names: map[uint64]fsm.ObjectName{}, sizes: Sizes{}}
	options := fsm.Options{Chunks: chunks, Streams: s, Skips: skips.Skips()}
	s.state = fsm.New(options)
	files := new(backlog.Files)
	defer func() {
		s.state.Discard()
		files.Close()
	}()
	// Without a readable snapshot, the log must start at its first entry.
	snapshot, info, noSnapshot := inspect.OpenState(dataDir)
	if noSnapshot == nil {
		defer snapshot.Close()
		state, loaded, err := backlog.Load(options, snapshot, info.Files)
		if err != nil {
			return nil, fmt.Errorf("cannot load snapshot %s: %w", info.ID, err)
		}
		s.state, files = state, loaded
	}
	for _, v := range s.state.Streams() {
		s.Publish(v)
	}
	next := info.Index + 1
	_, err = inspect.ReadLog(dataDir, next, math.MaxUint64, func(e *inspect.Entry) error {
		if e.Index != next {
			return errors.Join(fmt.Errorf("entry %d is neither in the log nor in a snapshot", next), noSnapshot)
		}
		next++
		return s.apply(e)
	})
	return s.sizes, err
}

// surveyor is a stream.Sink that stores only the size of each stream.
type surveyor struct {
	state *fsm.State
	names map[uint64]fsm.ObjectName // by serial
	sizes Sizes
}

func (s *surveyor) apply(e *inspect.Entry) (err error) {
	if e.Fault != nil || e.Type != "command" {
		return e.Fault
	}
	defer func() {
		if p := recover(); p != nil {
			err = skip.OfflineError(e.Index, p)
		}
	}()
	return backlog.Reading(func() error {
		s.state.Apply(e.Index, e.Data)
		s.state.Compact(compactBytes)
		return nil
	})
}

// Publish implements stream.Sink.
func (s *surveyor) Publish(v stream.View) {
	if _, known := s.names[v.Serial]; !known {
		for _, name := range s.state.StreamNames() {
			s.names[name.Serial] = name
		}
	}
	name := s.names[v.Serial]
	s.sizes[name] = max(s.sizes[name], v.Bytes)
}

// Write and Remove implement stream.Sink.
func (*surveyor) Write(stream.SegmentID, uint32, []byte) {}
func (*surveyor) Remove(uint64)                          {}
