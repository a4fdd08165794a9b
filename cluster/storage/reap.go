package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
)

// reap durably deletes all but the newest snapshots. Without the fsync, one could reappear empty
// after a power loss and look corrupt. Like raft, it ignores those whose metadata it cannot read.
func (s *Snapshots) reap() error {
	entries, err := os.ReadDir(s.Path)
	var all []raft.SnapshotMeta
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), tmpSuffix) {
			continue
		}
		if meta, err := ReadDescription(filepath.Join(s.Path, e.Name())); err == nil && meta.Version <= raft.SnapshotVersionMax {
			all = append(all, raft.SnapshotMeta{ID: e.Name(), Term: meta.Term, Index: meta.Index})
		}
	}
	slices.SortFunc(all, func(a, b raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	for _, old := range all[min(len(all), retainedSnapshots):] {
		err = errors.Join(err, s.remove(old.ID))
	}
	return errors.Join(err, datadir.SyncFolder(s.Path))
}

// OnDisk returns the IDs of all snapshots that have a directory, including those that are
// unreadable, or are being written or deleted.
func (s *Snapshots) OnDisk() (ids []string, err error) {
	entries, err := os.ReadDir(s.Path)
	for _, e := range entries {
		if e.IsDir() {
			ids = append(ids, strings.TrimSuffix(e.Name(), tmpSuffix))
		}
	}
	return ids, err
}

// remove deletes a snapshot. If the snapshot is open, it is deleted when it is closed.
func (s *Snapshots) remove(id string) error {
	s.mu.Lock()
	skip := s.obsolete[id] || s.readers[id] > 0
	s.obsolete[id] = true
	s.mu.Unlock()
	if skip {
		return nil
	}
	return s.delete(id)
}

// delete deletes an obsolete snapshot that is not open. Deleting thousands of segments takes a
// while, so it first gives the directory the name of an unfinished snapshot. After a crash, the
// rest is then deleted instead of looking corrupt.
func (s *Snapshots) delete(id string) error {
	path := filepath.Join(s.Path, id)
	if os.Rename(path, path+tmpSuffix) == nil { // It can fail on a full disk.
		path += tmpSuffix
	}
	err := s.removeAll(path)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.obsolete, id)
	return err
}

// removeAll deletes a snapshot's directory. Each file is a step, because a large backlog can take
// minutes to delete.
func (s *Snapshots) removeAll(path string) error {
	entries, _ := os.ReadDir(path) // RemoveAll reports whatever cannot be deleted.
	for _, e := range entries {
		_ = os.Remove(filepath.Join(path, e.Name()))
		s.Writing.Step()
	}
	return os.RemoveAll(path)
}

// hold keeps a snapshot from being deleted until release is called.
func (s *Snapshots) hold(id string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.obsolete[id] && s.readers[id] == 0 {
		return nil, fmt.Errorf("snapshot %s is being deleted: %w", id, fs.ErrNotExist)
	}
	s.readers[id]++
	return sync.OnceFunc(func() {
		if s.dropReader(id) {
			s.warnUnlessRemoved(id, errors.Join(s.delete(id), datadir.SyncFolder(s.Path)))
		}
	}), nil
}

// dropReader reports whether the reader was the last one of an obsolete snapshot.
func (s *Snapshots) dropReader(id string) (due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers[id]--; s.readers[id] > 0 {
		return false
	}
	delete(s.readers, id)
	return s.obsolete[id]
}

func (s *Snapshots) warnUnlessRemoved(id string, err error) {
	if err != nil {
		s.log.Warn("cannot delete a snapshot", "snapshot", id, "error", err)
	}
}
