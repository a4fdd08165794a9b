package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/stall"
)

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
)

var (
	// ErrDataLoss reports that entries which had been fsynced are missing or unreadable. The node
	// may have voted or confirmed messages based on them, so it must not rejoin the cluster with
	// this data directory.
	ErrDataLoss = errors.New("the log has lost entries that were already on disk, so this node must not vote with it again; " +
		"move the data directory aside so that the node rejoins as a new member (a standalone node needs a backup)")
	// ErrClosed is returned by a Store that has been closed.
	ErrClosed = errors.New("the log store is closed")
)

// durableSyncInterval is how long the durable index on disk may lag behind the log. The durable
// index records, in a separate file, how far the log has been fsynced (see durableIndex).
const durableSyncInterval = time.Second

// trustedNewestEntries is the number of newest entries that GetLog returns from the cache without
// verifying them. Raft reads each entry up to five times right after it was verified and stored,
// and the entry is verified again when it is received or applied.
const trustedNewestEntries = 4

// maxEntriesPerDelete limits the entries that one call deletes from a store that deletes entries
// one by one, so that a large compaction stays within the write timeout.
const maxEntriesPerDelete = 1024

// Config configures a Store. Inner, Dir, WriteBound and Fatal are required.
type Config struct {
	// Inner holds the log, and is either raft-wal or raft-boltdb. Only the Store may write to it.
	// The caller closes it after closing the Store.
	Inner raft.LogStore
	// Dir is the directory for the durable index. It must be the log's directory or a parent of it.
	// Open fsyncs all regular files in and below Dir.
	Dir string
	// WriteBound is the timeout for one write. WriteBoundDefault suits most uses.
	WriteBound time.Duration
	// CacheBytes limits the memory used to cache recent entries. Zero disables the cache.
	CacheBytes int64
	// Fatal is called when the store can no longer be trusted, and must exit the process. It is
	// called at most once, on the goroutine that found the fault. That may be raft's goroutine or a
	// timer's, so Fatal must not wait for raft or for the Store.
	Fatal func(error)
	// KeepFrom returns the first index that compaction must keep, even if raft asks to delete more.
	// If it is nil, raft alone decides. Writes are blocked while it runs, so it must be fast.
	KeepFrom func() uint64
	// Covered is the last index of the newest snapshot. The log up to that index is kept only for
	// followers and can be as large as a gigabyte, so Open verifies only its end.
	Covered uint64
	// NeedsFollower reports whether raft's latest configuration has a voter other than this node.
	// While it does, StoreLogs returns before a new command is durable, so guard.Transport must be
	// given this store as Hooks.Durability. NeedsFollower runs on raft's main goroutine. If it is
	// nil, every write is synchronous.
	NeedsFollower func() bool
	// Measured optionally wraps each append, for example to time it. It must call write once, and
	// return its result.
	Measured func(logs []*raft.Log, write func() error) error
}

func (cfg Config) validate() error {
	var errs []error
	if cfg.Inner == nil {
		errs = append(errs, errors.New("logstore: Config.Inner is missing"))
	}
	if cfg.Dir == "" {
		errs = append(errs, errors.New("logstore: Config.Dir is missing"))
	}
	if cfg.WriteBound <= 0 {
		errs = append(errs, fmt.Errorf("logstore: Config.WriteBound is %v", cfg.WriteBound))
	}
	if cfg.CacheBytes < 0 {
		errs = append(errs, fmt.Errorf("logstore: Config.CacheBytes is %d", cfg.CacheBytes))
	}
	if cfg.Fatal == nil {
		errs = append(errs, errors.New("logstore: Config.Fatal is missing"))
	}
	return errors.Join(errs...)
}

// Store is a raft.LogStore that adds write timeouts, checksums, crash recovery and a cache to
// another one. The comments on watchdog, AddChecksums, durableIndex and entryCache explain why each
// is needed.
//
// The log is always contiguous, also on disk. Raft can leave a gap after it installs a snapshot. It
// does so by design if the store is not monotonic, and by accident if the process exits after the
// snapshot is renamed but before the old log is deleted. raft-wal would then reject every append.
// Raft appends after a gap only if the snapshot covers the earlier entries, so Store deletes those
// entries at that point.
type Store struct {
	// Reading is the work on entries that are not in the cache.
	Reading stall.Task

	inner        raft.LogStore
	monotonic    bool
	watchdog     *watchdog
	cache        *entryCache
	keepFrom     func() uint64
	measured     func(logs []*raft.Log, write func() error) error
	verifiedFrom uint64 // first index that Open verified

	needsFollower func() bool
	pending       atomic.Pointer[pendingWrite] // stays set if that write fails
	writes        chan *pendingWrite           // to writeLoop; capacity 1

	// writeMu serializes writes, so that the fields change in the same order as the disk. It guards
	// durable and closed.
	writeMu chanMutex
	durable *durableIndex
	closed  bool
	// first and last are the log's index range, including a pending write. Both are 0 if the log is
	// empty. They are written under writeMu.
	first, last atomic.Uint64

	stop  chan struct{}
	loops sync.WaitGroup
}

// Open verifies the log against its checksums and the durable index, truncates a torn tail, and
// returns the store. If the error wraps ErrDataLoss, the data directory must not be used again.
// Open does not close cfg.Inner on error.
func Open(cfg Config) (*Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := &Store{
		Reading:  stall.Task{Name: "reading the log"},
		inner:    cfg.Inner,
		watchdog: newWatchdog(cfg.WriteBound, cfg.Fatal),
		cache:    newEntryCache(cfg.CacheBytes),

		keepFrom:      cfg.KeepFrom,
		measured:      cfg.Measured,
		needsFollower: cfg.NeedsFollower,
		writes:        make(chan *pendingWrite, 1),

		writeMu: newChanMutex(),
		stop:    make(chan struct{}),
	}
	if m, ok := cfg.Inner.(raft.MonotonicLogStore); ok {
		s.monotonic = m.IsMonotonic()
	}
	if err := s.recover(cfg.Dir, cfg.Covered); err != nil {
		return nil, err
	}
	s.loops.Go(s.syncDurableLoop)
	s.loops.Go(s.writeLoop)
	return s, nil
}

// syncDurableLoop fsyncs the durable index periodically until the store is closed or fails.
func (s *Store) syncDurableLoop() {
	ticker := time.NewTicker(durableSyncInterval)
	defer ticker.Stop()
	for {
		select {
		case <-s.stop:
			return
		case <-ticker.C:
			if s.watchdog.do("sync the durable index", s.durable.sync) != nil {
				return
			}
		}
	}
}

// Close syncs the durable index and closes the store. The caller closes the inner store afterward.
func (s *Store) Close() error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	close(s.stop)
	close(s.writes)
	s.loops.Wait()
	return s.durable.close()
}

// IsMonotonic reports whether the inner store is monotonic. Without this method, raft would keep
// the old log when it installs a snapshot, and raft-wal would reject the next append.
func (s *Store) IsMonotonic() bool { return s.monotonic }

// FirstIndex returns the index of the oldest entry, or 0 if the log is empty.
func (s *Store) FirstIndex() (uint64, error) { return s.first.Load(), nil }

// LastIndex returns the index of the newest entry, or 0 if the log is empty.
func (s *Store) LastIndex() (uint64, error) { return s.last.Load(), nil }

// GetLog reads and verifies an entry. The Data and Extensions of the result are shared and must not
// be modified.
//
// It returns raft.ErrLogNotFound if the entry was compacted or does not exist yet. That error is
// never wrapped, because raft compares it with ==. An entry within the log that is missing or
// corrupt is fatal. Otherwise, raft would retry forever, or send a snapshot when it should stop.
func (s *Store) GetLog(index uint64, out *raft.Log) error {
	// raft-wal returns deleted entries as long as their segment exists, and raft must not verify
	// requests against those.
	if !s.contains(index) {
		return raft.ErrLogNotFound
	}
	if s.cache.get(index, out) {
		if index+trustedNewestEntries > s.last.Load() {
			return nil
		}
		return s.failOnReadError(checkEntry(index, out))
	}
	*out = raft.Log{} // the inner store may decode into out's slices
	s.Reading.Begin()
	err := s.read(index, out)
	s.Reading.End()
	if err != nil {
		err = s.rereadWithLock(index, out)
	}
	return s.failOnReadError(err)
}

// rereadWithLock repeats a failed read while holding writeMu. This distinguishes an entry that is
// missing or corrupt from one that was being stored or deleted during the first read.
//
// A concurrent deletion can also fail the read of another entry. A reader in raft-wal first loads
// the state and then takes a reference to it, and a deletion between these steps closes the file.
func (s *Store) rereadWithLock(index uint64, out *raft.Log) error {
	if !s.contains(index) {
		return raft.ErrLogNotFound
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.closed {
		return ErrClosed
	}
	if !s.contains(index) {
		return raft.ErrLogNotFound
	}
	err := s.read(index, out)
	// Open does not verify old entries that a snapshot covers, so restarting would not find this
	// corruption either. The snapshot makes the entry unnecessary, so delete the log up to and
	// including it.
	if err != nil && index < s.verifiedFrom {
		return cmp.Or(s.watchdog.do("delete corrupt log entries", func() error { return s.deletePrefix(index) }), raft.ErrLogNotFound)
	}
	if err != raft.ErrLogNotFound {
		return err
	}
	return fmt.Errorf("%w: entry %d is missing between %d and %d", ErrCorrupt, index, s.first.Load(), s.last.Load())
}

// contains reports whether index is within the log.
func (s *Store) contains(index uint64) bool {
	first := s.first.Load()
	return first != 0 && index >= first && index <= s.last.Load()
}

// failOnReadError returns err. It first fails the store if err indicates a missing or corrupt
// entry.
func (s *Store) failOnReadError(err error) error {
	if err != nil && err != raft.ErrLogNotFound && err != ErrClosed {
		s.watchdog.fail(err)
	}
	return err
}

// StoreLog stores one entry.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs adds or verifies the entries' checksums and stores the entries. It keeps references to
// their Data and Extensions. The entries are durable when it returns, except for a new command of
// the leader (see canWriteInBackground).
//
// Any failure is fatal (see watchdog). That includes a corrupt entry, because raft may have
// truncated the log for the same request and would then count on entries that it no longer has.
// guard.Transport rejects corrupt entries before they get here.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	s.writeMu.Lock()
	if !s.closed && s.canWriteInBackground(logs) {
		s.storeInBackground(logs)
		return nil
	}
	defer s.writeMu.Unlock()
	if s.closed {
		return ErrClosed
	}
	return s.watchdog.do("store log entries", func() error { return s.store(logs) })
}

func (s *Store) store(logs []*raft.Log) error {
	if err := checkContiguous(logs); err != nil {
		return err
	}
	if err := AddChecksums(logs); err != nil {
		return err
	}
	from, to := logs[0].Index, logs[len(logs)-1].Index
	if last := s.last.Load(); last != 0 && from <= last {
		return fmt.Errorf("cannot append entry %d to a log that ends at %d", from, last)
	} else if last != 0 && from > last+1 {
		// Remove the entries before the gap (see the comment on Store).
		if err := s.deleteSuffix(s.first.Load()); err != nil {
			return err
		}
	}
	if err := s.write(logs); err != nil {
		return err
	}
	s.cache.add(logs)
	s.last.Store(to)
	s.first.CompareAndSwap(0, from)
	return nil
}

// write appends to the inner store and then raises the durable index. A crash in between leaves the
// index behind the log, which is harmless. Both steps are measured, because a disk can hang in
// either, and a leader must notice that to transfer its leadership.
func (s *Store) write(logs []*raft.Log) error {
	write := func() error {
		if err := s.inner.StoreLogs(logs); err != nil {
			return err
		}
		return s.durable.raise(logs[len(logs)-1].Index)
	}
	if s.measured == nil {
		return write()
	}
	return s.measured(logs, write)
}

func checkContiguous(logs []*raft.Log) error {
	for i, l := range logs {
		if l.Index == 0 || l.Index != logs[0].Index+uint64(i) {
			return fmt.Errorf("entry %d is at position %d of a batch that starts at %d", l.Index, i, logs[0].Index)
		}
	}
	return nil
}

// DeleteRange deletes the entries in the inclusive range [from, to]. The range must be a prefix
// (compaction), a suffix (entries that conflict with the leader's) or the whole log (after a
// snapshot is installed). Any failure is fatal.
func (s *Store) DeleteRange(from, to uint64) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if s.closed {
		return ErrClosed
	}
	return s.watchdog.do("delete log entries", func() error {
		first, last := s.first.Load(), s.last.Load()
		switch {
		case last == 0 || to < first || from > last:
			return nil
		case to >= last:
			return s.deleteSuffix(max(from, first))
		case from <= first:
			if s.keepFrom != nil {
				to = min(to, max(1, s.keepFrom())-1)
			}
			if to < first {
				return nil
			}
			return s.deletePrefix(to)
		default:
			return fmt.Errorf("cannot delete entries %d to %d from the middle of a log with entries %d to %d", from, to, first, last)
		}
	})
}

// deleteSuffix deletes the entry at from and all later entries. It lowers the durable index first,
// because a crash between the two steps would otherwise make the truncated log look corrupt. It
// also updates the cache first, so that no reader gets an entry that the inner store no longer has.
func (s *Store) deleteSuffix(from uint64) error {
	first, last := s.first.Load(), s.last.Load()
	end := from - 1
	if from == first {
		end = 0
	}
	if err := s.durable.lower(end); err != nil {
		return err
	}
	s.cache.dropFrom(from)
	s.last.Store(end)
	if end == 0 {
		s.first.Store(0)
	}
	return s.inner.DeleteRange(from, last)
}

// deletePrefix deletes all entries whose index is at most to. The durable index does not change,
// because it refers to the end of the log.
func (s *Store) deletePrefix(to uint64) error {
	from := s.first.Load()
	s.cache.dropThrough(to)
	s.first.Store(to + 1)
	for !s.monotonic && to-from >= maxEntriesPerDelete {
		if err := s.inner.DeleteRange(from, from+maxEntriesPerDelete-1); err != nil {
			return err
		}
		from += maxEntriesPerDelete
	}
	return s.inner.DeleteRange(from, to)
}
