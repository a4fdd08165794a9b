package logstore

import "github.com/hashicorp/raft"

// A leader writes a new command in the background, so that its fsync overlaps with those of its
// followers. Raft then counts the leader's copy before it is durable, so guard.Transport must use
// Durable and AwaitDurable to keep anything from depending on that copy. The file overlap.go in
// package guard describes the rules and the interleavings that they prevent.

// pendingWrite is a write that continues after StoreLogs has returned. It holds Store.writeMu, so
// there is at most one, and every later write, deletion and Close waits for it.
type pendingWrite struct {
	logs  []*raft.Log
	index uint64
	done  chan struct{}
	err   error // valid once done is closed
}

// canWriteInBackground reports whether logs is a single new command of this leader that cannot be
// committed without a follower. Entries from another node always have a checksum already.
func (s *Store) canWriteInBackground(logs []*raft.Log) bool {
	l, last := logs[0], s.last.Load()
	isOwnCommand := len(logs) == 1 && l.Type == raft.LogCommand && len(l.Extensions) == 0
	return isOwnCommand && last != 0 && l.Index == last+1 && s.watchdog.err() == nil &&
		s.needsFollower != nil && s.needsFollower()
}

// storeInBackground makes one entry readable and starts to write it. It takes over writeMu from the
// caller. A reader that does not find the entry in the cache waits for that lock (see
// rereadWithLock).
func (s *Store) storeInBackground(logs []*raft.Log) {
	_ = AddChecksums(logs) // fails only for an entry that has a checksum already
	w := &pendingWrite{logs: logs, index: logs[0].Index, done: make(chan struct{})}
	s.pending.Store(w)
	s.cache.add(logs)
	s.last.Store(w.index)
	s.writes <- w // does not block, because the previous write has released writeMu
}

// writeLoop performs the pending writes until the store is closed. A new goroutine for each write
// would have to grow its stack each time.
func (s *Store) writeLoop() {
	for w := range s.writes {
		w.err = s.watchdog.do("store log entries", func() error { return s.write(w.logs) })
		if w.err == nil {
			s.pending.Store(nil)
		}
		close(w.done)
		s.writeMu.Unlock()
	}
}

// Durable reports whether everything that the log holds up to index is on disk.
func (s *Store) Durable(index uint64) bool {
	w := s.pending.Load()
	return w == nil || index < w.index
}

// AwaitDurable waits until everything that the log holds up to index is on disk. It fails if that
// write has failed, in which case Fatal has been called.
func (s *Store) AwaitDurable(index uint64) error {
	w := s.pending.Load()
	if w == nil || index < w.index {
		return nil
	}
	<-w.done
	return w.err
}
