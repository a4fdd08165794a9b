package segment

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm/stream"
)

func sameFile(t *testing.T, a, b string) bool {
	first, err := os.Stat(a)
	check(t, err)
	second, err := os.Stat(b)
	check(t, err)
	return os.SameFile(first, second)
}

func TestSnapshotKeepsWhatIsDroppedMeanwhile(t *testing.T) {
	n := newNode(t, stream.Retention{Bytes: 64 << 10})
	n.apply(50, 1000, 1, 2)
	frozen := n.Freeze(n.views())
	n.apply(200, 1000, 1)
	n.remove(2)
	check(t, n.flush())
	n.save(frozen)
	n.expectIntactSnapshots()
	n.expectFiles()
}

func TestInstallDuringASnapshot(t *testing.T) {
	retention := stream.Retention{Bytes: 64 << 10}
	n, leader := newNode(t, retention), newNode(t, retention)
	n.apply(50, 1000, 1, 2)
	leader.apply(300, 1000, 1, 3)
	kept, deleted := n.reader(1, stream.Position{}), n.reader(2, stream.Position{})
	expect(t, kept, 1, 0, 10)
	frozen, installed := n.Freeze(n.views()), leader.snapshot()
	n.restore(installed)
	n.save(frozen)
	n.expectIntactSnapshots()
	n.expectFiles()
	if got := n.Folder().Path; got != installed.folder.Path {
		t.Errorf("the last snapshot is %s, want the installed one", got)
	}
	expect(t, kept, 1, n.logs[1].View().First(), 300)
	if _, _, err := deleted.TryNext(t.Context()); err != ErrGone {
		t.Errorf("reading a stream that the snapshot lacks: %v", err)
	}
}

func TestResetReplacesStaleFiles(t *testing.T) {
	n := newNode(t, stream.Retention{SegmentBytes: 4 << 10})
	n.apply(20, 1000, 1)
	saved := n.snapshot()
	n.apply(20, 1000, 1, 2)
	stale := n.path(1, 0)
	n.Close()
	check(t, os.Remove(stale))
	check(t, os.WriteFile(stale, make([]byte, 1<<20), 0o600))
	n.open()
	n.restore(saved)
	n.expectFiles()
	if !sameFile(t, stale, saved.folder.SegmentPath(filepath.Base(stale))) {
		t.Error("the working directory has a copy, and not a link")
	}

	saved.folder.Segments = saved.folder.Segments[1:]
	if err := n.Reset(saved.views, saved.folder); !errors.Is(err, datafile.ErrDamaged) {
		t.Errorf("Reset with a snapshot that lacks a segment = %v, want ErrDamaged", err)
	}
}

func TestStartWithoutASnapshot(t *testing.T) {
	n := newNode(t, stream.Retention{})
	n.apply(20, 1000, 1)
	n.Close()
	n.open()
	check(t, n.Start())
	n.expectFiles()
	n.apply(1, 10, 2)
	check(t, n.flush())
	check(t, n.Start())
	n.expectFiles()
}

func TestHeldBytes(t *testing.T) {
	n := newNode(t, stream.Retention{SegmentBytes: 4 << 10})
	expectHeld := func(when string, want int64) {
		t.Helper()
		if got := n.Usage().HeldBytes; got != want {
			t.Errorf("%s: HeldBytes = %d, want %d", when, got, want)
		}
	}
	n.apply(20, 1000, 1, 2)
	n.remove(2)
	expectHeld("after deleting a stream that no snapshot has", 0)
	n.snapshot()
	sizeBytes := n.logs[1].View().Bytes
	n.remove(1)
	expectHeld("after the deletion", sizeBytes)
	n.Freeze(n.views()).Release(nil)
	newest := n.snapshot()
	expectHeld("after one snapshot", sizeBytes)
	n.Close()
	n.open()
	n.restore(newest)
	expectHeld("after a restart", sizeBytes)
	n.snapshot()
	expectHeld("after two snapshots", 0)
}
