package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/logstore"
)

// openBolt opens a bbolt file that Close closes.
func (s *Stores) openBolt(path string) (*raftboltdb.BoltStore, error) {
	b, err := openBoltFile(path)
	if err == nil {
		s.closers = append(s.closers, b.Close)
	}
	return b, err
}

// openBoltFile opens a bbolt file, which it creates if necessary.
func openBoltFile(path string) (*raftboltdb.BoltStore, error) {
	_, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = createBolt(path)
	}
	if err != nil {
		return nil, err
	}
	return logstore.SafeOpen(func() (*raftboltdb.BoltStore, error) { return raftboltdb.NewBoltStore(path) })
}

// createBolt creates an empty bbolt file atomically. bbolt itself leaves a partial file if the disk
// fills up, and the next start could not tell that file from one that has lost data.
func createBolt(path string) error {
	temporary := path + ".tmp"
	err := os.RemoveAll(temporary)
	if err != nil {
		return err
	}
	b, err := raftboltdb.NewBoltStore(temporary)
	if err != nil {
		return err
	}
	err = b.Close()
	if err != nil {
		return err
	}
	err = os.Rename(temporary, path)
	if err != nil {
		return err
	}
	return datadir.SyncFolder(filepath.Dir(path))
}
