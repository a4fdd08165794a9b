package guard

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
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
)

// TestTailWritesAsTheLibrary appends, deletes at both ends and reopens, with raft-wal as it ships beside ours. At each reopening they change folders.
func TestTailWritesAsTheLibrary(t *testing.T) {
	for seed, size := range []int{256, 1 << 10, 4 << 10, 64 << 10, 1 << 20, 8 << 20} {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			source := rand.NewChaCha8([32]byte{byte(seed)})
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
				// This waits for the next segment: until that is there, a tail returns entries that were deleted.
				noError(t, errors.Join(theirs.DeleteRange(0, 0), ours.DeleteRange(0, 0)))
				compareEntries(t, theirs, ours)
				noError(t, errors.Join(theirs.Close(), ours.Close()))
				compareSegments(t, dirs[0], dirs[1])
				dirs[0], dirs[1] = dirs[1], dirs[0]
			}
		})
	}
}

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
		data := make([]byte, random.IntN([]int{8, 300, 2 * blockBytes, segmentBytes / 3}[random.IntN(4)]))
		_, _ = source.Read(data) // never fails
		logs[i] = &raft.Log{Index: last + 1 + uint64(i), Term: random.Uint64(), Data: data, Extensions: data[:len(data)%6], AppendedAt: time.Unix(random.Int64N(1e9), 0)}
	}
	return func(w raft.LogStore) error { return w.StoreLogs(logs) }
}

func compareEntries(t *testing.T, theirs, ours raft.LogStore) {
	t.Helper()
	last, _ := theirs.LastIndex()
	for index := range last + 2 {
		var want, got raft.Log
		if wantErr, err := theirs.GetLog(index, &want), ours.GetLog(index, &got); err != wantErr || !sameEntry(&got, &want) {
			t.Fatalf("entry %d has %d bytes (%v) instead of %d (%v)", index, len(got.Data), err, len(want.Data), wantErr)
		}
	}
}

func compareSegments(t *testing.T, theirs, ours string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(theirs, "*.wal"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no segments: %v", err)
	}
	for _, path := range paths {
		want, err := os.ReadFile(path)
		noError(t, err)
		got, err := os.ReadFile(filepath.Join(ours, filepath.Base(path)))
		noError(t, err)
		if !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) {
			t.Fatalf("%s differs", filepath.Base(path))
		}
	}
}

// TestTailIsReadWhileItIsWritten: a reader brings into the page cache the very block that is being written past it.
func TestTailIsReadWhileItIsWritten(t *testing.T) {
	w, err := OpenWAL(t.TempDir(), 1<<20, hclog.NewNullLogger())
	noError(t, err)
	defer w.Close()
	read := func(index uint64) {
		var l raft.Log
		if err := w.GetLog(index, &l); err != nil || !sameEntry(&l, filler(index, index)[0]) {
			t.Errorf("entry %d reads as %q: %v", index, l.Data, err)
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
		noError(t, w.StoreLogs(filler(index, index)))
		read(index)
	}
}

// TestFailedSyncIsTold: a batch that does not get to the disk is not stored, whichever of its writes fails, and the next takes its place.
func TestFailedSyncIsTold(t *testing.T) {
	for name, call := range map[string]int{"the first write": 1, "the last write": 2, "the fsync": 3} {
		t.Run(name, func(t *testing.T) {
			dir, disk := t.TempDir(), &failingDisk{VFS: fs.New()}
			w, err := openWAL(dir, 4*blocksBytes, disk, hclog.NewNullLogger())
			noError(t, err)
			noError(t, w.StoreLogs(entries("a", 1, 1, 1)))
			disk.failsIn = call
			if err := w.StoreLog(&raft.Log{Index: 2, Data: make([]byte, blocksBytes)}); !errors.Is(err, syscall.EIO) {
				t.Errorf("storing says %v", err)
			}
			if last, _ := w.LastIndex(); last != 1 {
				t.Errorf("the log ends at %d", last)
			}
			next := entries("b", 1, 2, 2)
			noError(t, errors.Join(w.StoreLogs(next), w.Close()))
			w, err = OpenWAL(dir, 4*blocksBytes, hclog.NewNullLogger())
			noError(t, err)
			defer w.Close()
			var l raft.Log
			if err := w.GetLog(2, &l); err != nil || !sameEntry(&l, next[0]) {
				t.Errorf("entry 2 has %d bytes: %v", len(l.Data), err)
			}
		})
	}
}

// TestBlockWriterKeepsItsError: nobody looks at what the writing of a frame's header says.
func TestBlockWriterKeepsItsError(t *testing.T) {
	f, err := (&failingDisk{VFS: fs.New(), failsIn: 1}).Create(t.TempDir(), "segment", 0)
	noError(t, err)
	defer f.Close()
	out := newBlockWriter(f, &blocks{make([]byte, blockBytes)}, blockBytes-8, make([]byte, blockBytes-8))
	out.word(1)
	out.word(2)
	if _, err := out.flush(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the flush says %v", err)
	}
}

// failingDisk has one write or fsync fail.
type failingDisk struct {
	types.VFS
	failsIn int // calls
}

func (d *failingDisk) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	return failingFile{f, d}, err
}

type failingFile struct {
	types.WritableFile
	disk *failingDisk
}

func (f failingFile) WriteAt(p []byte, at int64) (int, error) {
	if f.disk.failsIn--; f.disk.failsIn == 0 {
		return 0, syscall.EIO
	}
	return f.WritableFile.WriteAt(p, at)
}

func (f failingFile) Sync() error {
	if f.disk.failsIn--; f.disk.failsIn == 0 {
		return syscall.EIO
	}
	return f.WritableFile.Sync()
}

// TestDamagedFrameOfTheTail is damage that happens after the segment was opened.
func TestDamagedFrameOfTheTail(t *testing.T) {
	for name, damage := range map[string]func(*os.File) error{
		"type":   func(f *os.File) error { _, err := f.WriteAt([]byte{walIndex}, walFileHeader); return err },
		"length": func(f *os.File) error { _, err := f.WriteAt([]byte{7}, walFileHeader+6); return err },
		"gone":   func(f *os.File) error { return f.Truncate(0) },
		"cut":    func(f *os.File) error { return f.Truncate(walFileHeader + 4) },
	} {
		for _, size := range []int{100, wholeBlocksLeast} {
			dir := t.TempDir()
			w, err := OpenWAL(dir, 1<<20, hclog.NewNullLogger())
			noError(t, err)
			noError(t, w.StoreLog(&raft.Log{Index: 1, Data: make([]byte, size)}))
			paths, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
			f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
			noError(t, err)
			noError(t, errors.Join(damage(f), f.Close()))
			if err := w.GetLog(1, new(raft.Log)); !errors.Is(err, wal.ErrCorrupt) {
				t.Errorf("%s, of %d bytes: %v", name, size, err)
			}
			noError(t, w.Close())
		}
	}
}
