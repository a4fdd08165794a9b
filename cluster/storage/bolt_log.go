package storage

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/triagemq/triagemq/cluster/datadir"
)

// boltLog is a log in a bbolt file, which it can replace with a new file. That is the only way to
// erase deleted entries, because bbolt leaves them in its free pages.
//
// After Rotate, every write goes to both files. The new file holds the entries written since
// Rotate, and replaces the old file once all earlier entries have been deleted. Until then nothing
// depends on it, and a restart deletes it.
type boltLog struct {
	path string

	writeMu sync.Mutex // serializes writes, and guards next and the field oldest of both files
	next    *boltFile  // nil unless a rotation is in progress

	mu      sync.RWMutex // read-locked by reads; both locks are held to replace current
	current *boltFile
}

type boltFile struct {
	*raftboltdb.BoltStore
	oldest uint64 // no entry before this one has ever been in the file
}

const nextSuffix = ".next"

func openBoltLog(path string) (*boltLog, error) {
	if err := os.RemoveAll(path + nextSuffix); err != nil {
		return nil, err
	}
	store, err := openBoltFile(path)
	if err != nil {
		return nil, err
	}
	return &boltLog{path: path, current: &boltFile{BoltStore: store}}, nil
}

// FirstIndex implements raft.LogStore.
func (b *boltLog) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.current.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (b *boltLog) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.current.LastIndex()
}

// GetLog implements raft.LogStore.
func (b *boltLog) GetLog(index uint64, out *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.current.GetLog(index, out)
}

// StoreLog implements raft.LogStore.
func (b *boltLog) StoreLog(l *raft.Log) error { return b.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (b *boltLog) StoreLogs(logs []*raft.Log) error {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	if err := b.current.store(logs); err != nil || b.next == nil {
		return err
	}
	return b.next.store(logs)
}

func (f *boltFile) store(logs []*raft.Log) error {
	for _, l := range logs {
		f.oldest = min(f.oldest, l.Index)
	}
	return f.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore.
func (b *boltLog) DeleteRange(from, to uint64) error {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	if err := b.current.DeleteRange(from, to); err != nil || b.next == nil {
		return err
	}
	if err := b.next.DeleteRange(from, to); err != nil {
		return err
	}
	return b.replaceIfEqual()
}

// replaceIfEqual replaces the old file if the new one has the whole log.
func (b *boltLog) replaceIfEqual() error {
	first, err := b.current.FirstIndex()
	nextFirst, nextErr := b.next.FirstIndex()
	if err := errors.Join(err, nextErr); err != nil || first != nextFirst {
		return err
	}
	if err := os.Rename(b.path+nextSuffix, b.path); err != nil {
		return err
	}
	b.mu.Lock()
	old := b.current
	b.current, b.next = b.next, nil
	b.mu.Unlock()
	// Later entries go only to the new file, so a power failure must not bring back the old one.
	return errors.Join(datadir.SyncFolder(filepath.Dir(b.path)), old.Close())
}

// Rotate implements LogFiles.
func (b *boltLog) Rotate() error {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	if err := b.discardNext(); err != nil {
		return err
	}
	store, err := openBoltFile(b.path + nextSuffix)
	if err != nil {
		return err
	}
	b.next = &boltFile{BoltStore: store, oldest: math.MaxUint64}
	return b.replaceIfEqual() // The log may be empty.
}

func (b *boltLog) discardNext() (err error) {
	if b.next != nil {
		err, b.next = b.next.Close(), nil
	}
	return errors.Join(err, os.RemoveAll(b.path+nextSuffix))
}

// OldestOnDisk implements LogFiles.
func (b *boltLog) OldestOnDisk() (uint64, error) {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	return b.current.oldest, nil
}

func (b *boltLog) Close() error {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	return errors.Join(b.discardNext(), b.current.Close())
}
