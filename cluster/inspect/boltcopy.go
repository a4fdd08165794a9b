package inspect

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// maxBoltCopyAttempts limits how often a database is copied again because it changed during the
// copy.
const maxBoltCopyAttempts = 20

// errTempCopy reports a problem with the temporary directory, not with the inspected one.
var errTempCopy = errors.New("cannot make a temporary copy; set TMPDIR to a directory with enough free space")

// withBoltCopy copies a bbolt database, which a running node may have locked, to a temporary
// directory and calls use with the copy's path.
//
// The copy is consistent if no transaction committed while it was made. bbolt never overwrites a
// page that the last committed transaction needs. It writes the next transaction's pages elsewhere,
// and commits by writing one of the two meta pages at the start of the file. So if both meta pages
// are unchanged after the copy, every page that they refer to was copied intact.
//
// If the disk has no space for the copy and no node has the database open, use gets the original.
// It must therefore open the database read-only.
func withBoltCopy(path string, use func(copied string) error) error {
	err := withTemporaryCopy(path, use)
	if errors.Is(err, errTempCopy) && storage.IsFull(err) && !isLocked(path) {
		return useBolt(path, use)
	}
	return err
}

func withTemporaryCopy(path string, use func(copied string) error) error {
	dir, err := os.MkdirTemp("", "triagemq-inspect-")
	if err != nil {
		return fmt.Errorf("%w: %w", errTempCopy, err)
	}
	copied := filepath.Join(dir, "copy.db")
	if err = copyBolt(path, copied); err == nil {
		err = useBolt(copied, use)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// useBolt calls use, and turns bbolt's panic on a corrupt database into an error.
func useBolt(path string, use func(path string) error) error {
	_, err := logstore.SafeOpen(func() (struct{}, error) { return struct{}{}, use(path) })
	return err
}

// isLocked reports whether a process has a bbolt database open for writing, or that is unknown.
func isLocked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil
}

func copyBolt(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	for range maxBoltCopyAttempts {
		before, err := readBoltMetaPages(in)
		if err != nil {
			return err
		}
		if err := copyFile(in, to); storage.IsFull(err) {
			return fmt.Errorf("%w: %w", errTempCopy, err)
		} else if err != nil {
			return err
		}
		if after, err := readBoltMetaPages(in); err != nil || bytes.Equal(before, after) {
			return err
		}
	}
	return fmt.Errorf("%s keeps changing; stop the node before you inspect it", from)
}

// readBoltMetaPages reads the two meta pages of a bbolt database. The page size is at offset 24,
// after a 16-byte page header, a magic number and a version. It is little endian on all supported
// platforms.
func readBoltMetaPages(f *os.File) ([]byte, error) {
	var head [28]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return nil, fmt.Errorf("%s is not a valid database: %w", f.Name(), err)
	}
	page := binary.LittleEndian.Uint32(head[24:])
	if page < 512 || page > 64<<10 {
		return nil, fmt.Errorf("%s is not a valid database: its page size is %d bytes", f.Name(), page)
	}
	metas := make([]byte, 2*page)
	_, err := f.ReadAt(metas, 0)
	return metas, err
}

func copyFile(in *os.File, to string) error {
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	size, err := in.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = io.Copy(out, io.NewSectionReader(in, 0, size))
	}
	return errors.Join(err, out.Close())
}

// walSegments reads the list of raft-wal's segments, in order.
func walSegments(dir string) (segments []types.SegmentInfo, err error) {
	err = withBoltCopy(filepath.Join(dir, metadb.FileName), func(copied string) error {
		db, err := bbolt.Open(copied, 0o600, &bbolt.Options{ReadOnly: true})
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(func(tx *bbolt.Tx) error {
			bucket := tx.Bucket([]byte(metadb.MetaBucket))
			if bucket == nil {
				return nil
			}
			raw := bucket.Get([]byte(metadb.MetaKey))
			if raw == nil {
				return nil // nothing was stored yet
			}
			var state types.PersistentState
			if err := json.Unmarshal(raw, &state); err != nil {
				return fmt.Errorf("%s: %w", metadb.FileName, err)
			}
			segments = state.Segments
			return nil
		})
	})
	return segments, err
}
