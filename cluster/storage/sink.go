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

// NewFile makes a file that is not there yet.
func NewFile(path string) (File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// sink writes a snapshot that this node takes, or is sent, as raft's FileSnapshotStore lists and opens it. Raft's own sink keeps its file open, and its folder,
// where the disk is full: what was written takes the space that it lacked, for as long as the process lives.
type sink struct {
	store     *Snapshots
	meta      Description
	dir       string             // until it is complete
	in        *datafile.Unpacker // to state and files
	state     summedFile
	files     *datafile.Writer
	stopped   func() error // why nothing more is to be written
	stepBytes int          // of steadyWriter
	over      bool
}

// Create is raft.SnapshotStore.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	if version != raft.SnapshotVersionMax {
		return nil, fmt.Errorf("cluster: a snapshot of version %d", version)
	}
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli())
	k := &sink{
		store: s, stepBytes: steadyBytes, dir: filepath.Join(s.Path, id+unfinished), state: summedFile{check: crc64.New(crc64.MakeTable(crc64.ECMA))}, stopped: func() error { return nil },
		meta: Description{SnapshotMeta: raft.SnapshotMeta{Version: version, ID: id, Index: index, Term: term, Configuration: conf, ConfigurationIndex: confIndex}},
	}
	k.files = datafile.NewWriter(k.dir, k.create)
	k.in = datafile.NewUnpacker(&k.state, k.files)
	err := os.Mkdir(k.dir, 0o755)
	if err == nil {
		k.state.file, err = k.create(filepath.Join(k.dir, StateFile))
	}
	if err != nil {
		return nil, k.abandon(err)
	}
	k.stepBytes = receivedBytes // for the data files, unless WriteState makes them
	return k, nil
}

// ID is raft.SnapshotSink.
func (k *sink) ID() string { return k.meta.ID }

// Write is raft.SnapshotSink.
func (k *sink) Write(b []byte) (int, error) {
	n, err := k.in.Write(b)
	k.store.note(err)
	return n, err
}

// Cancel is raft.SnapshotSink.
func (k *sink) Cancel() error {
	if k.over {
		return nil
	}
	return k.abandon(nil)
}

// Close makes the snapshot durable; raft compacts the log after it.
func (k *sink) Close() error {
	if k.over {
		return nil
	}
	if err := k.complete(); err != nil {
		return k.abandon(err)
	}
	k.over = true
	return errors.Join(datadir.SyncFolder(k.store.Path), k.store.reap())
}

// reap removes older snapshots for good: one that came back empty after a loss of power would look damaged.
func (s *Snapshots) reap() error { return errors.Join(s.ReapSnapshots(), datadir.SyncFolder(s.Path)) }

func (k *sink) complete() error {
	err := errors.Join(k.in.End(), k.files.Close(), k.state.file.Close())
	k.state.file = nil
	if err != nil {
		return err
	}
	k.meta.Size, k.meta.CRC, k.meta.Files = k.state.bytes, k.state.check.Sum(nil), k.files.Folder().Files
	description, err := json.Marshal(&k.meta)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name    string
		content []byte
	}{{descriptionFile, description}, {descriptionSum, []byte(hexSum(crc32.Checksum(description, castagnoli)))}, {stateSum, []byte(hexSum(k.state.sum))}} {
		if err := k.write(f.name, f.content); err != nil {
			return err
		}
	}
	if err := datadir.SyncFolder(k.dir); err != nil {
		return err
	}
	return os.Rename(k.dir, filepath.Join(k.store.Path, k.meta.ID))
}

func (k *sink) write(name string, content []byte) error {
	f, err := k.create(filepath.Join(k.dir, name))
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// create makes a file that is durable once it is closed.
func (k *sink) create(path string) (io.WriteCloser, error) {
	f, err := k.store.NewFile(path)
	if err != nil {
		return nil, err
	}
	sync := func() error { return errors.Join(f.Sync(), k.store.room(), k.stopped()) }
	var w io.Writer = f
	if file, ok := f.(*os.File); ok && k.stepBytes > steadyBytes { // the disk works while the rest of a step arrives
		w = &steadyWriter{w: f, sync: func() error { datadir.StartWriteback(file.Fd()); return nil }, stepBytes: steadyBytes}
	}
	return &sinkFile{steadyWriter: steadyWriter{w: w, sync: sync, stepBytes: k.stepBytes}, file: f, sink: k}, nil
}

type sinkFile struct {
	steadyWriter
	file File
	sink *sink
}

func (f *sinkFile) Close() error {
	if f.sink.over {
		return f.file.Close()
	}
	return errors.Join(f.file.Sync(), f.file.Close())
}

// summedFile is the state's.
type summedFile struct {
	file  io.WriteCloser
	bytes int64
	sum   uint32      // CRC32C of what was written
	check hash.Hash64 // and what earlier releases look at
}

func (f *summedFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	f.bytes, f.sum = f.bytes+int64(n), crc32.Update(f.sum, castagnoli, b[:n])
	f.check.Write(b[:n])
	return n, err
}

// abandon leaves nothing behind.
func (k *sink) abandon(cause error) error {
	k.over = true
	k.store.note(cause)
	k.files.Close() // what they say is of no more interest
	if k.state.file != nil {
		k.state.file.Close()
	}
	return errors.Join(cause, os.RemoveAll(k.dir))
}

// note remembers that there was no space: raft passes errors on as text.
func (s *Snapshots) note(err error) {
	if IsFull(err) {
		s.Full.Store(true)
	}
}

// IsFull tells whether a write found no space.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// steadyWriter has a large file written to the disk while it grows, not all at its end:
//
//	A snapshot of 1 GiB lies in the kernel's memory when its file is fsynced. The log's next fsync, of 10 KiB, shares the disk and the file system's journal
//	with it, and waits until all of it is written: 300 ms and more without a confirm, and on a slow disk the end of the process (LogWriteBound).
type steadyWriter struct {
	w         io.Writer
	sync      func() error
	stepBytes int // between two syncs
	pending   int // bytes since the last sync
}

// steadyBytes is how much may wait for the disk: enough to keep it busy, and written in some milliseconds.
const steadyBytes = 1 << 20

// receivedBytes is the same for a snapshot that this node is sent: it writes no log meanwhile.
const receivedBytes = 16 << 20

func (s *steadyWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		n, failed := s.w.Write(b[:min(len(b), s.stepBytes-s.pending)])
		written, s.pending, b, err = written+n, s.pending+n, b[n:], failed
		if err == nil && s.pending == s.stepBytes {
			s.pending, err = 0, s.sync()
		}
	}
	return written, err
}
