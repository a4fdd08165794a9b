package inspect

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"go.etcd.io/bbolt"
)

// TestLibraryCommitsByAMetaPage checks that every bbolt commit changes a meta page, which
// withBoltCopy relies on.
func TestLibraryCommitsByAMetaPage(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "x.db")
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	before, err := readBoltMetaPages(file)
	if err != nil {
		t.Fatal(err)
	}
	for i := range byte(20) {
		err := db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte("b"))
			if err != nil {
				return err
			}
			return b.Put([]byte{i % 3}, []byte{i})
		})
		if err != nil {
			t.Fatal(err)
		}
		after, err := readBoltMetaPages(file)
		if err != nil || string(after) == string(before) {
			t.Fatalf("commit %d changed neither meta page (read error: %v)", i, err)
		}
		before = after
	}
}

// TestOriginalIsUsedOnlyIfNoCopyFits makes the use of the copy fail with various errors.
func TestOriginalIsUsedOnlyIfNoCopyFits(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "x.db")
	noSpace := errors.Join(errTempCopy, syscall.ENOSPC)
	for name, test := range map[string]struct {
		err                    error
		running, readsOriginal bool
	}{
		"no space for the copy":     {noSpace, false, true},
		"the node is running":       {noSpace, true, false},
		"the copy fails otherwise":  {errors.Join(errTempCopy, syscall.EACCES), false, false},
		"no space for other output": {syscall.ENOSPC, false, false},
	} {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
		if err != nil {
			t.Fatal(err)
		}
		if !test.running {
			db.Close()
		}
		err = withBoltCopy(path, func(used string) error {
			if used == path {
				return nil
			}
			return test.err
		})
		db.Close()
		if (err == nil) != test.readsOriginal {
			t.Errorf("%s: withBoltCopy() = %v", name, err)
		}
	}
}
