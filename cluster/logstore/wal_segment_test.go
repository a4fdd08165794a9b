package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestSegmentsMatchTheLibrary applies the same appends, deletions and reopens to a WAL and to an
// unwrapped raft-wal, and compares their files. The two swap directories at each reopen.
func TestSegmentsMatchTheLibrary(t *testing.T) {
	first := seeds.First(t, 0)
	for i, size := range []int{256, 1 << 10, 4 << 10, 64 << 10, 1 << 20, 8 << 20} {
		seed := first + uint64(i)
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			source := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24)})
			random, dirs := rand.New(source), [2]string{t.TempDir(), t.TempDir()}
			for range 8 {
				theirs, err := wal.Open(dirs[0], wal.WithSegmentSize(size), wal.WithLogger(hclog.NewNullLogger()))
				noError(t, err)
				ours, err := OpenWAL(dirs[1], size, hclog.NewNullLogger())
				noError(t, err)
				for range random.IntN(12) {
					change := randomChange(random, source, theirs, size)
					noError(t, errors.Join(change(theirs), change(ours)))
				}
				// An empty deletion waits until the next segment exists. Until then, the tail
				// returns deleted entries.
				noError(t, errors.Join(theirs.DeleteRange(0, 0), ours.DeleteRange(0, 0)))
				compareEntries(t, theirs, ours)
				noError(t, errors.Join(theirs.Close(), ours.Close()))
				compareSegments(t, dirs[0], dirs[1])
				dirs[0], dirs[1] = dirs[1], dirs[0]
			}
		})
	}
}

// randomChange returns a function that applies one random append, compaction or truncation. The
// change is valid for a log with the same bounds as now.
func randomChange(random *rand.Rand, source *rand.ChaCha8, now raft.LogStore, segmentBytes int) func(raft.LogStore) error {
	first, _ := now.FirstIndex()
	last, _ := now.LastIndex()
	if kind := random.IntN(8); kind < 2 && last > first {
		middle := first + random.Uint64N(last-first)
		bounds := [][2]uint64{{first, middle}, {middle + 1, last}}[kind]
		return func(w raft.LogStore) error { return w.DeleteRange(bounds[0], bounds[1]) }
	}
	logs := make([]*raft.Log, 1+random.IntN(4))
	for i := range logs {
		data := make([]byte, random.IntN([]int{8, 300, 8 << 10, segmentBytes / 3}[random.IntN(4)]))
		_, _ = source.Read(data) // never fails
		logs[i] = &raft.Log{Index: last + 1 + uint64(i), Term: random.Uint64(), Data: data, Extensions: data[:len(data)%6], AppendedAt: time.Unix(random.Int64N(1e9), 0)}
	}
	return func(w raft.LogStore) error { return w.StoreLogs(logs) }
}

// compareEntries checks that both stores return the same entries and errors.
func compareEntries(t *testing.T, theirs, ours raft.LogStore) {
	t.Helper()
	last, _ := theirs.LastIndex()
	for index := range last + 2 {
		var want, got raft.Log
		if wantErr, err := theirs.GetLog(index, &want), ours.GetLog(index, &got); err != wantErr || !sameEntry(&got, &want) {
			t.Fatalf("GetLog(%d) = %d bytes, %v; want the same entry as raft-wal returns (%d bytes, %v)", index, len(got.Data), err, len(want.Data), wantErr)
		}
	}
}

// compareSegments checks that each segment file in the directory theirs has an identical copy in
// ours, ignoring trailing zeros.
func compareSegments(t *testing.T, theirs, ours string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(theirs, "*.wal"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("found no segment files (error: %v)", err)
	}
	for _, path := range paths {
		want, err := os.ReadFile(path)
		noError(t, err)
		got, err := os.ReadFile(filepath.Join(ours, filepath.Base(path)))
		noError(t, err)
		if !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) {
			t.Fatalf("segment %s differs from the one that raft-wal wrote", filepath.Base(path))
		}
	}
}

// TestTailIsReadWhileItIsWritten has a reader load into the page cache the same block that is being
// written with O_DIRECT.
func TestTailIsReadWhileItIsWritten(t *testing.T) {
	w, err := OpenWAL(t.TempDir(), 1<<20, hclog.NewNullLogger())
	noError(t, err)
	defer w.Close()
	read := func(index uint64) {
		var l raft.Log
		if err := w.GetLog(index, &l); err != nil || !sameEntry(&l, paddedEntries(index, index)[0]) {
			t.Errorf("GetLog(%d) = %q, %v; want the stored entry", index, l.Data, err)
		}
	}
	var done atomic.Bool
	var reader sync.WaitGroup
	defer reader.Wait()
	defer done.Store(true)
	reader.Go(func() {
		for !done.Load() && !t.Failed() {
			if last, _ := w.LastIndex(); last > 0 {
				read(last)
			}
		}
	})
	for index := uint64(1); index <= 500; index++ {
		noError(t, w.StoreLogs(paddedEntries(index, index)))
		read(index)
	}
}

// TestFailedSyncIsReported checks that a batch whose write or fsync fails is not stored, and that
// the next batch replaces it.
func TestFailedSyncIsReported(t *testing.T) {
	for name, call := range map[string]int{"the write": 1, "the fsync": 2} {
		t.Run(name, func(t *testing.T) {
			dir, disk := t.TempDir(), &failingDisk{VFS: fs.New()}
			w, err := openWAL(dir, 8<<20, disk, hclog.NewNullLogger())
			noError(t, err)
			noError(t, w.StoreLogs(entries("a", 1, 1, 1)))
			disk.failsIn = call
			if err := w.StoreLog(&raft.Log{Index: 2, Data: make([]byte, 2<<20)}); !errors.Is(err, syscall.EIO) {
				t.Errorf("StoreLog returned %v, want EIO", err)
			}
			if last, _ := w.LastIndex(); last != 1 {
				t.Errorf("last index after the failed batch = %d, want 1", last)
			}
			next := entries("b", 1, 2, 2)
			noError(t, errors.Join(w.StoreLogs(next), w.Close()))
			w, err = OpenWAL(dir, 8<<20, hclog.NewNullLogger())
			noError(t, err)
			defer w.Close()
			var l raft.Log
			if err := w.GetLog(2, &l); err != nil || !sameEntry(&l, next[0]) {
				t.Errorf("GetLog(2) = %d bytes, %v; want the entry that replaced the failed batch", len(l.Data), err)
			}
		})
	}
}

// failingDisk is a file system on which one write or fsync fails.
type failingDisk struct {
	types.VFS
	failsIn int // number of calls until the failure
}

func (d *failingDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	return failingFile{f, d}, err
}

// failingFile is a file of a failingDisk.
type failingFile struct {
	types.WritableFile
	disk *failingDisk
}

func (f failingFile) WriteAt(p []byte, offset int64) (int, error) {
	if f.disk.failsIn--; f.disk.failsIn == 0 {
		return 0, syscall.EIO
	}
	return f.WritableFile.WriteAt(p, offset)
}

func (f failingFile) Sync() error {
	if f.disk.failsIn--; f.disk.failsIn == 0 {
		return syscall.EIO
	}
	return f.WritableFile.Sync()
}

// TestCorruptTailFrame corrupts a frame header after the segment was opened.
func TestCorruptTailFrame(t *testing.T) {
	for name, corrupt := range map[string]func(*os.File) error{
		"type":   func(f *os.File) error { _, err := f.WriteAt([]byte{walIndexFrame}, walFileHeaderSize); return err },
		"length": func(f *os.File) error { _, err := f.WriteAt([]byte{7}, walFileHeaderSize+6); return err },
		"gone":   func(f *os.File) error { return f.Truncate(0) },
		"cut":    func(f *os.File) error { return f.Truncate(walFileHeaderSize + 4) },
	} {
		for _, size := range []int{100, 128 << 10} {
			dir := t.TempDir()
			w, err := OpenWAL(dir, 1<<20, hclog.NewNullLogger())
			noError(t, err)
			want := &raft.Log{Index: 1, Data: make([]byte, size)}
			noError(t, AddChecksums([]*raft.Log{want}))
			noError(t, w.StoreLog(want))
			paths, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
			f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
			noError(t, err)
			noError(t, errors.Join(corrupt(f), f.Close()))
			// raft-wal ignores the type of the frame, and then returns the entry intact.
			var got raft.Log
			err = (&Store{inner: w}).read(1, &got)
			if !errors.Is(err, ErrCorrupt) && (name != "type" || err != nil || !sameEntry(&got, want)) {
				t.Errorf("corruption %q of an entry of %d bytes: read() = %v, want ErrCorrupt", name, size, err)
			}
			noError(t, w.Close())
		}
	}
}

// TestSealedSegmentsReleaseTheirBuffers checks that memory does not grow with the length of the
// log.
func TestSealedSegmentsReleaseTheirBuffers(t *testing.T) {
	const segments, entryBytes = 16, 1 << 20
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for name, segmentBytes := range map[string]int{"full": entryBytes, "truncated": 4 * entryBytes} {
		t.Run(name, func(t *testing.T) {
			w, err := OpenWAL(t.TempDir(), segmentBytes, hclog.NewNullLogger())
			noError(t, err)
			defer w.Close()
			data := bytes.Repeat([]byte{1}, entryBytes)
			before := heap()
			for index := uint64(1); index <= segments; index++ {
				noError(t, w.StoreLogs([]*raft.Log{{Index: index, Data: data}, {Index: index + 1}}))
				noError(t, w.DeleteRange(index+1, index+1))
			}
			if grown := heap() - before; grown > segments*entryBytes/2 {
				t.Errorf("%d sealed segments hold %d bytes of memory, want at most half of their data", segments, grown)
			}
			for index := uint64(1); index <= segments; index++ {
				var l raft.Log
				if err := w.GetLog(index, &l); err != nil || !bytes.Equal(l.Data, data) {
					t.Errorf("GetLog(%d) = %d bytes, %v; want the stored entry", index, len(l.Data), err)
				}
			}
		})
	}
}
