package logstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func openSmallWAL(t *testing.T, dir string) *WAL {
	t.Helper()
	w, err := OpenWAL(dir, 1<<20, hclog.NewNullLogger())
	noError(t, err)
	return w
}

func TestRotateLetsASegmentBeDeleted(t *testing.T) {
	w := openSmallWAL(t, t.TempDir())
	defer w.Close()
	noError(t, w.StoreLogs(entries("old", 1, 1, 3)))
	noError(t, w.Rotate())
	noError(t, w.StoreLogs(entries("last", 1, 4, 4)))
	noError(t, w.StoreLogs(entries("new", 1, 5, 6)))
	noError(t, w.StoreLogs(entries("new", 1, 7, 8)))
	for _, step := range []struct{ deleted, want uint64 }{{3, 1}, {4, 5}, {7, 5}} {
		noError(t, w.DeleteRange(1, step.deleted))
		oldest, err := w.OldestOnDisk()
		noError(t, err)
		if oldest != step.want {
			t.Errorf("after a deletion up to %d, OldestOnDisk() = %d, want %d", step.deleted, oldest, step.want)
		}
	}
}

// TestCrashDuringARotation restarts with a segment that has been sealed early, while the metadata
// still says that it is the tail.
func TestCrashDuringARotation(t *testing.T) {
	dir := t.TempDir()
	w := openSmallWAL(t, dir)
	logs := entries("a", 1, 1, 6)
	noError(t, w.StoreLogs(logs[:3]))
	crashed := copyDir(t, dir)
	segments, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	noError(t, err)
	noError(t, w.Rotate())
	noError(t, w.StoreLogs(logs[3:4]))
	noError(t, w.Close())
	sealed, err := os.ReadFile(segments[0])
	noError(t, err)
	noError(t, os.WriteFile(filepath.Join(crashed, filepath.Base(segments[0])), sealed, 0o600))

	for _, next := range logs[4:] {
		w = openSmallWAL(t, crashed)
		noError(t, w.StoreLog(next))
		for _, want := range logs[:next.Index] {
			var got raft.Log
			noError(t, w.GetLog(want.Index, &got))
			if !sameEntry(&got, want) {
				t.Errorf("entry %d has changed", want.Index)
			}
		}
		noError(t, w.Close())
	}
}
