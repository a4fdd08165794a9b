package storage

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
)

// Source is an open snapshot, which consists of a state file and the state machine's data files.
// Reading it yields both in one stream, for sending to another node. The local node uses State and
// Files instead.
type Source struct {
	io.Reader
	Files *datafile.Opened

	store      *Snapshots
	id         string
	state      io.ReadCloser
	stateBytes int64
	release    func() // lets the snapshot be deleted
}

// OpenState opens a snapshot for a recovery. Unlike Open, it does not check the data files, and the
// Source cannot be read as a stream.
func (s *Snapshots) OpenState(id string) (*Source, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, err
	}
	state, err := s.openVerifiedState(id, meta.Size)
	if err != nil {
		return nil, err
	}
	files := &datafile.Opened{Folder: meta.Folder(dir)}
	return &Source{Files: files, store: s, id: id, state: state, stateBytes: meta.Size, release: func() {}}, nil
}

// DamagedFiles reads the data files and segments of a snapshot, and returns those that are corrupt
// or missing.
func (s *Snapshots) DamagedFiles(id string) (damaged datafile.Folder, err error) {
	damaged.Path = filepath.Join(s.Path, id)
	meta, err := ReadDescription(damaged.Path)
	if err != nil {
		return damaged, err
	}
	all := meta.Folder(damaged.Path)
	if damaged.Files, err = all.Damaged(); err == nil {
		damaged.Segments, err = all.DamagedSegments()
	}
	return damaged, err
}

// SourceOf returns the Source from Snapshots.Open, which raft may have wrapped in rc.
func SourceOf(rc io.ReadCloser) *Source {
	if wrapper, ok := rc.(raft.ReadCloserWrapper); ok {
		return SourceOf(wrapper.WrappedReadCloser())
	}
	return rc.(*Source)
}

// State returns the state machine's data, and the index of the last command in it.
func (s *Source) State() (state io.Reader, index uint64, err error) {
	state = bufio.NewReaderSize(s.state, 256<<10)
	index, err = ReadHead(state)
	return state, index, err
}

// ReopenState returns a second reader of the data that State returns.
func (s *Source) ReopenState() (io.ReadCloser, error) {
	state, err := os.Open(filepath.Join(s.Files.Path, StateFile))
	if err != nil {
		return nil, err
	}
	if _, err := ReadHead(state); err != nil {
		return nil, errors.Join(err, state.Close())
	}
	return state, nil
}

// StateBytes returns the size of the data that State returns.
func (s *Source) StateBytes() int64 { return s.stateBytes - int64(HeadBytes) }

// Refused records that the state machine could not restore the snapshot. If the cause is a corrupt
// data file, which only the state machine can detect, the snapshot is no longer listed.
func (s *Source) Refused(cause error) {
	if errors.Is(cause, datafile.ErrDamaged) {
		s.store.markUnreadable(s.id, cause)
	}
}

// Without returns a stream to read instead of the Source, and its length. It omits the segments, or
// starts of segments, that the receiver holds.
func (s *Source) Without(held map[string]datafile.Segment) (stream io.Reader, sizeBytes int64) {
	return s.Files.PackWithout(s.state, s.stateBytes, held)
}

// Close closes the state and the data files.
func (s *Source) Close() error {
	defer s.release()
	return errors.Join(s.state.Close(), s.Files.Close())
}
