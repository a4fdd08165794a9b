package storage

import (
	"bufio"
	"errors"
	"io"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
)

// Source is a snapshot that is open. Read, it is the stream for another node, with the data files; this node takes State and Files instead.
type Source struct {
	io.Reader
	Files *datafile.Opened

	store      *Snapshots
	id         string
	state      io.ReadCloser
	stateBytes int64
}

// OpenState opens a snapshot for a recovery. Unlike Open it does not look at the data files, and
// the Source cannot be read as a stream.
func (s *Snapshots) OpenState(id string) (*Source, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, err
	}
	state, err := s.verified(id, meta.Size)
	if err != nil {
		return nil, err
	}
	files := &datafile.Opened{Folder: datafile.Folder{Path: dir, Files: meta.Files}}
	return &Source{Files: files, store: s, id: id, state: state, stateBytes: meta.Size}, nil
}

// DamagedFiles reads the data files of a snapshot and lists those that are damaged or missing.
func (s *Snapshots) DamagedFiles(id string) ([]datafile.File, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, err
	}
	return datafile.Folder{Path: dir, Files: meta.Files}.Damaged()
}

// SourceOf finds the Source in what Snapshots.Open has returned, and raft may have wrapped.
func SourceOf(rc io.ReadCloser) *Source {
	if wrapper, ok := rc.(raft.ReadCloserWrapper); ok {
		return SourceOf(wrapper.WrappedReadCloser())
	}
	return rc.(*Source)
}

// State returns the Machine's bytes, and the index of the last command in them.
func (s *Source) State() (state io.Reader, index uint64, err error) {
	state = bufio.NewReaderSize(s.state, 256<<10)
	index, err = ReadHead(state)
	return state, index, err
}

// StateBytes is the length of what State returns.
func (s *Source) StateBytes() int64 { return s.stateBytes - int64(HeadBytes) }

// Refused takes note of why the Machine could not restore the snapshot: it alone finds damage within data files.
func (s *Source) Refused(cause error) {
	if errors.Is(cause, datafile.ErrDamaged) {
		s.store.condemn(s.id, cause)
	}
}

// Close closes all its files.
func (s *Source) Close() error { return errors.Join(s.state.Close(), s.Files.Close()) }
