package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// File is a file of a snapshot that is being written.
type File interface {
	io.WriteCloser
	Sync() error
}

// NewFile creates a file, and fails if it already exists.
func NewFile(path string) (File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// sink writes a snapshot that this node takes or receives, in the layout of raft's
// FileSnapshotStore. A snapshot consists of a state file and the state machine's data files.
//
// sink replaces raft's own sink, which leaves its file open and its directory in place when the
// disk is full. That space would stay in use until the process exits.
type sink struct {
	store     *Snapshots
	meta      Description
	dir       string             // temporary directory, renamed on completion
	unpacker  *datafile.Unpacker // splits a received stream into state and files
	state     checksummedFile
	files     *datafile.Writer
	segments  segmentReceiver
	canceled  func() error // returns an error if writing should stop
	syncBytes int          // for the syncingWriter of each new file
	closed    bool
}

// Create implements raft.SnapshotStore.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("unsupported snapshot version %d", version)
	}
	s.Writing.Begin()
	defer s.Writing.End()
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli())
	out := &sink{
		store: s, syncBytes: localSyncBytes, dir: filepath.Join(s.Path, id+tmpSuffix), state: checksummedFile{crc64: crc64.New(crc64.MakeTable(crc64.ECMA))}, canceled: func() error { return nil },
		meta: Description{SnapshotMeta: raft.SnapshotMeta{Version: version, ID: id, Index: index, Term: term, Configuration: conf, ConfigurationIndex: confIndex}},
	}
	out.files = datafile.NewWriter(out.dir, out.create)
	out.files.Task = &s.Writing
	out.unpacker = datafile.NewUnpacker(&out.state, out.files)
	out.segments.sink, out.unpacker.Segments = out, &out.segments
	err := os.Mkdir(out.dir, 0o755)
	if err == nil {
		out.state.file, err = out.create(filepath.Join(out.dir, StateFile))
	}
	if err != nil {
		return nil, out.abort(err)
	}
	// From here on, the sink syncs less often, which suits the data files of a received snapshot.
	// If this node takes the snapshot itself, WriteState restores localSyncBytes.
	out.syncBytes = receivedSyncBytes
	return out, nil
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Write implements raft.SnapshotSink.
func (s *sink) Write(b []byte) (int, error) {
	n, err := s.unpacker.Write(b)
	s.store.recordIfFull(err)
	return n, err
}

// Cancel implements raft.SnapshotSink.
func (s *sink) Cancel() error {
	if s.closed {
		return nil
	}
	return s.abort(nil)
}

// Close makes the snapshot durable. Raft compacts the log afterward.
func (s *sink) Close() error {
	if s.closed {
		return nil
	}
	if err := s.complete(); err != nil {
		return s.abort(err)
	}
	s.closed = true
	s.segments.release()
	s.store.Incoming.clearUpTo(s.meta.Index)
	return errors.Join(datadir.SyncFolder(s.store.Path), s.store.reap())
}

// complete writes the metadata and the checksums, and renames the snapshot's directory to its final
// name.
func (s *sink) complete() error {
	err := errors.Join(s.unpacker.End(), s.files.Close(), s.state.file.Close())
	s.state.file = nil
	if err != nil {
		return err
	}
	written := s.files.Folder()
	s.meta.Size, s.meta.CRC, s.meta.Files, s.meta.Segments = s.state.bytes, s.state.crc64.Sum(nil), written.Files, written.Segments
	description, err := json.Marshal(&s.meta)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name    string
		content []byte
	}{{metaFile, description}, {metaChecksumFile, []byte(formatChecksum(crc32.Checksum(description, castagnoli)))}, {stateChecksumFile, []byte(formatChecksum(s.state.crc32))}} {
		if err := s.writeFile(f.name, f.content); err != nil {
			return err
		}
	}
	if err := datadir.SyncFolder(s.dir); err != nil {
		return err
	}
	return os.Rename(s.dir, filepath.Join(s.store.Path, s.meta.ID))
}

func (s *sink) writeFile(name string, content []byte) error {
	f, err := s.create(filepath.Join(s.dir, name))
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// create creates a file that is synced periodically while it is written, and again when it is
// closed.
func (s *sink) create(path string) (io.WriteCloser, error) {
	f, err := s.store.NewFile(path)
	if err != nil {
		return nil, err
	}
	return s.syncing(f), nil
}

// syncing adds the syncs of create to an open file.
func (s *sink) syncing(f File) io.WriteCloser {
	sync := func() error {
		defer s.store.Writing.Step()
		return errors.Join(f.Sync(), s.store.checkSpace(), s.canceled())
	}
	var w io.Writer = f
	// Start writeback between the syncs, so that the disk works while more data arrives.
	if file, ok := f.(*os.File); ok && s.syncBytes > localSyncBytes {
		w = &syncingWriter{w: f, sync: func() error { datadir.StartWriteback(file.Fd()); return nil }, syncBytes: localSyncBytes}
	}
	return &sinkFile{syncingWriter: syncingWriter{w: w, sync: sync, syncBytes: s.syncBytes}, file: f, sink: s}
}

// sinkFile is a file of a sink. Close syncs it, unless the snapshot was aborted.
type sinkFile struct {
	syncingWriter
	file File
	sink *sink
}

func (f *sinkFile) Close() error {
	defer f.sink.store.Writing.Step()
	if f.sink.closed {
		return f.file.Close()
	}
	return errors.Join(f.file.Sync(), f.file.Close())
}

// checksummedFile computes the size and the checksums of the state while it is written.
type checksummedFile struct {
	file  io.WriteCloser
	bytes int64
	crc32 uint32      // CRC-32C
	crc64 hash.Hash64 // raft's checksum, which earlier releases verify
}

func (f *checksummedFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.bytes, f.crc32 = f.bytes+int64(n), crc32.Update(f.crc32, castagnoli, b[:n])
	f.crc64.Write(b[:n])
	return n, err
}

// abort closes and deletes the unfinished snapshot. The returned error includes cause.
func (s *sink) abort(cause error) error {
	s.closed = true
	s.store.recordIfFull(cause)
	s.files.Close() // errors do not matter, as the files are deleted
	s.unpacker.Close()
	s.segments.release()
	if s.state.file != nil {
		s.state.file.Close()
	}
	return errors.Join(cause, s.store.removeAll(s.dir))
}

// recordIfFull sets Full if err means that the disk is full. Callers of raft cannot check that
// themselves, because raft keeps only an error's text.
func (s *Snapshots) recordIfFull(err error) {
	if IsFull(err) {
		s.Full.Store(true)
	}
}

// IsFull reports whether err means that the disk is full or a quota is exceeded.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// syncingWriter syncs a large file at intervals while it is written, instead of only at the end.
//
// Otherwise, a snapshot of 1 GiB could be entirely in the page cache when it is fsynced. The log's
// next small fsync shares the disk and the file system's journal with it, and would wait for all of
// it. That delays confirms by 300 ms or more, and on a slow disk exceeds the log's write timeout,
// which exits the process.
type syncingWriter struct {
	w         io.Writer
	sync      func() error
	syncBytes int // bytes between two syncs
	pending   int // bytes since the last sync
}

// localSyncBytes is the sync interval for a snapshot that this node takes. It is enough to keep the
// disk busy, and takes only milliseconds to write.
const localSyncBytes = 1 << 20

// receivedSyncBytes is the sync interval for a received snapshot. It is larger because the node
// does not write its log meanwhile.
const receivedSyncBytes = 16 << 20

func (s *syncingWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		n, writeErr := s.w.Write(b[:min(len(b), s.syncBytes-s.pending)])
		written, s.pending, b, err = written+n, s.pending+n, b[n:], writeErr
		if err == nil && s.pending == s.syncBytes {
			s.pending, err = 0, s.sync()
		}
	}
	return written, err
}
