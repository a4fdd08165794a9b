package storage

import (
	"bufio"
	"errors"
	"io"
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
	return &Source{Files: files, store: s, id: id, state: state, stateBytes: meta.Size}, nil
}

// DamagedFiles reads the data files of a snapshot, and returns those that are corrupt or missing.
func (s *Snapshots) DamagedFiles(id string) ([]datafile.File, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, err
	}
	return meta.Folder(dir).Damaged()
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

// StateBytes returns the size of the data that State returns.
func (s *Source) StateBytes() int64 { return s.stateBytes - int64(HeadBytes) }

// Refused records that the state machine could not restore the snapshot. If the cause is a corrupt
// data file, which only the state machine can detect, the snapshot is no longer listed.
func (s *Source) Refused(cause error) {
	if errors.Is(cause, datafile.ErrDamaged) {
		s.store.markUnreadable(s.id, cause)
	}
}

// Close closes the state and the data files.
func (s *Source) Close() error { return errors.Join(s.state.Close(), s.Files.Close()) }
