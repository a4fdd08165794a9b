//go:build root && linux

package disk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/triagemq/triagemq/testing/seeds"
)

func open(t *testing.T, kind Kind, sizeBytes int64) *Disk {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root: mount")
	}
	d := must(Open(kind, t.TempDir(), sizeBytes))(t)
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestRootPowerLoss cuts the power at random moments while a process stores numbers. Every number
// that was durable must survive. TRIAGEMQ_TEST_POWER_SEED selects other moments.
func TestRootPowerLoss(t *testing.T) {
	for _, kind := range []Kind{Strict, Ext4} {
		for _, program := range []string{"files", "bolt", "wal"} {
			t.Run(string(kind)+" "+program, func(t *testing.T) {
				d := open(t, kind, 1<<30)
				random := rand.New(rand.NewPCG(uint64(envInt(t, "SEED", int(seeds.First(t, 1)))), 1))
				known := uint64(0)
				for range 30 {
					p := start(t, program, d.Path())
					if found := p.next(); found < known {
						t.Fatalf("number %d was durable before the power loss, but the highest number after it is %d", known, found)
					}
					for range random.IntN(60) {
						known = p.next()
					}
					known = p.kill(known)
					survivors := random
					if random.IntN(2) == 0 {
						survivors = nil
					}
					check(t, d.LosePower(survivors))
				}
				if known < 100 {
					t.Errorf("stored %d numbers, want at least 100", known)
				}
				t.Logf("stored %d numbers", known)
			})
		}
	}
}

// TestRootLosesWhatWasNotFsynced checks through the kernel that unsynced writes are lost.
func TestRootLosesWhatWasNotFsynced(t *testing.T) {
	d := open(t, Strict, 1<<30)
	path := filepath.Join(d.Path(), "f")
	f := must(os.Create(path))(t)
	must(f.WriteString("durable"))(t)
	check(t, errors.Join(f.Sync(), syncPath(d.Path())))
	must(f.WriteString(", and not"))(t)
	check(t, errors.Join(f.Close(), os.WriteFile(path+"2", []byte("new"), 0o600)))
	if b := must(os.ReadFile(path))(t); string(b) != "durable, and not" {
		t.Errorf("content before the power loss = %q, want \"durable, and not\"", b)
	}
	check(t, d.LosePower(nil))
	if b := must(os.ReadFile(path))(t); string(b) != "durable" {
		t.Errorf("content after the power loss = %q, want \"durable\"", b)
	}
	if entries := must(os.ReadDir(d.Path()))(t); len(entries) != 1 {
		t.Errorf("directory entries after the power loss = %v, want only the synced file", entries)
	}
}

// TestRootCachedNames checks that the names in the kernel's cache follow hard links and do not
// outlast a power loss.
func TestRootCachedNames(t *testing.T) {
	d := open(t, Strict, 1<<30)
	dir := filepath.Join(d.Path(), "d")
	a, b, c := filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "c")
	check(t, os.Mkdir(dir, 0o700))
	f := must(os.Create(a))(t)
	must(f.WriteString("durable"))(t)
	check(t, errors.Join(f.Sync(), f.Close(), syncPath(dir), syncPath(d.Path())))
	check(t, os.Link(a, b))
	check(t, os.Remove(a))
	check(t, os.Link(b, c)) // The kernel refuses this if it counts no link to the file.
	check(t, os.WriteFile(c, []byte("lost"), 0o600))

	check(t, d.LosePower(nil))
	if _, err := os.Stat(c); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat() of an unsynced link after the power loss = %v, want ErrNotExist", err)
	}
	if got := string(must(os.ReadFile(a))(t)); got != "durable" {
		t.Errorf("content after the power loss = %q, want \"durable\"", got)
	}
}

// TestRootMemoryMap checks that a memory map reflects writes immediately, which bbolt needs.
func TestRootMemoryMap(t *testing.T) {
	d := open(t, Strict, 1<<30)
	f := must(os.Create(filepath.Join(d.Path(), "f")))(t)
	defer f.Close()
	check(t, f.Truncate(2*pageBytes))
	// MAP_POPULATE avoids page faults, which would have to wait for this process.
	m := must(unix.Mmap(int(f.Fd()), 0, 2*pageBytes, unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE))(t)
	for i := range 100 {
		must(f.WriteAt([]byte{byte(i), byte(i)}, pageBytes-1))(t)
		if m[pageBytes-1] != byte(i) || m[pageBytes] != byte(i) {
			t.Fatalf("mapped bytes = %v, want both to be %d", m[pageBytes-1:pageBytes+1], i)
		}
	}
	check(t, unix.Munmap(m))
}

// TestRootLocks checks that a file lock excludes a second holder until the first closes the file.
func TestRootLocks(t *testing.T) {
	d := open(t, Strict, 1<<30)
	lock := func() (*os.File, error) {
		f := must(os.OpenFile(filepath.Join(d.Path(), "LOCK"), os.O_CREATE|os.O_RDWR, 0o600))(t)
		return f, unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	first, err := lock()
	check(t, err)
	second, err := lock()
	if !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("second Flock() = %v, want EWOULDBLOCK", err)
	}
	check(t, errors.Join(first.Close(), unix.Flock(int(second.Fd()), unix.LOCK_EX|unix.LOCK_NB), second.Close()))
}

func TestRootErrors(t *testing.T) {
	d := open(t, Strict, 1<<30)
	f := must(os.Create(filepath.Join(d.Path(), "f")))(t)
	defer f.Close()
	write := func() error { _, err := f.WriteAt([]byte("x"), 0); return err }
	check(t, errors.Join(write(), f.Sync()))
	check(t, d.FailSyncs(syscall.EIO))
	check(t, write())
	if !errors.Is(f.Sync(), syscall.EIO) || !errors.Is(syncPath(d.Path()), syscall.EIO) {
		t.Error("an fsync did not fail with EIO")
	}
	check(t, errors.Join(d.FailSyncs(0), d.FailWrites(syscall.ENOSPC)))
	if err := write(); !errors.Is(err, syscall.ENOSPC) || f.Sync() != nil {
		t.Errorf("write() after FailWrites(ENOSPC) = %v, want ENOSPC and a successful fsync", err)
	}
	check(t, d.FailWrites(0))
	check(t, errors.Join(write(), f.Sync()))
}

// TestRootFailedFsync checks that a failed fsync behaves as it did on a real ext4 whose device
// failed some writes. The next process can read the data and its fsync succeeds, but the data is
// gone once the kernel evicts it from the cache.
func TestRootFailedFsync(t *testing.T) {
	d := open(t, Strict, 1<<30)
	path := filepath.Join(d.Path(), "f")
	check(t, os.WriteFile(path, bytes.Repeat([]byte("o"), 10*pageBytes), 0o600))
	f := must(os.OpenFile(path, os.O_RDWR, 0))(t)
	check(t, f.Sync())
	must(f.WriteAt(bytes.Repeat([]byte("n"), 5*pageBytes+100), 100))(t)
	check(t, d.FailSyncs(syscall.EIO))
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the fsync returned %v, want EIO", err)
	}
	check(t, errors.Join(d.FailSyncs(0), f.Close()))
	next := must(os.OpenFile(path, os.O_RDWR, 0))(t)
	defer next.Close()
	if n := bytes.Count(must(os.ReadFile(path))(t), []byte("n")); n != 5*pageBytes+100 {
		t.Errorf("after the failed fsync, %d of the new bytes are readable from the cache, want %d", n, 5*pageBytes+100)
	}
	check(t, errors.Join(next.Sync(), unix.Fadvise(int(next.Fd()), 0, 0, unix.FADV_DONTNEED)))
	if n := bytes.Count(must(os.ReadFile(path))(t), []byte("n")); n != 0 {
		t.Errorf("after cache eviction, %d of the new bytes are readable, want 0", n)
	}
}

// TestRootStall checks that writes block during a stall, on both kinds of disks.
func TestRootStall(t *testing.T) {
	for _, kind := range []Kind{Strict, Ext4} {
		t.Run(string(kind), func(t *testing.T) {
			d := open(t, kind, 1<<30)
			path := filepath.Join(d.Path(), "f")
			check(t, d.Stall())
			if err := d.LosePower(nil); err == nil {
				t.Error("LosePower succeeded during a stall")
			}
			written := make(chan error, 1)
			go func() { written <- os.WriteFile(path, nil, 0o600) }()
			select {
			case err := <-written:
				t.Errorf("a write returned during a stall: %v", err)
			case <-time.After(200 * time.Millisecond):
			}
			check(t, d.Resume())
			check(t, <-written)
		})
	}
}

func TestRootSlow(t *testing.T) {
	d := open(t, Strict, 1<<30)
	check(t, d.Slow(100*time.Millisecond))
	began := time.Now()
	check(t, syncPath(d.Path()))
	if took := time.Since(began); took < 100*time.Millisecond {
		t.Errorf("fsync on the slow disk took %v, want at least 100ms", took)
	}
}

// TestRootFull checks that a full disk refuses writes, and accepts them again once there is space.
func TestRootFull(t *testing.T) {
	for _, kind := range []Kind{Strict, Ext4} {
		t.Run(string(kind), func(t *testing.T) {
			d := open(t, kind, 256<<20)
			path := filepath.Join(d.Path(), "f")
			own := bytes.Repeat([]byte("x"), 16<<20)
			check(t, os.WriteFile(path, own, 0o600))
			check(t, d.Fill(1<<20))
			if free := freeBytes(t, d); free > 1<<20 {
				t.Errorf("free space after Fill() = %d bytes, want at most 1 MiB", free)
			}
			if err := os.WriteFile(path+"2", own, 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("WriteFile() on a full disk = %v, want ENOSPC", err)
			}
			check(t, errors.Join(os.Remove(path+"2"), os.Remove(path)))
			check(t, os.WriteFile(path, own[:8<<20], 0o600))
			check(t, d.Empty())
			check(t, os.WriteFile(path+"2", own, 0o600))
		})
	}
}

func freeBytes(t *testing.T, d *Disk) uint64 {
	t.Helper()
	var st unix.Statfs_t
	check(t, unix.Statfs(d.Path(), &st))
	return st.Bavail * uint64(st.Bsize)
}

// TestRootLeftovers kills a process that owns stalled disks. The next Open must unmount them.
func TestRootLeftovers(t *testing.T) {
	dir := t.TempDir()
	p := start(t, "owner", dir)
	p.next()
	p.next()
	mounted := func() (lines int) {
		for line := range strings.Lines(string(must(os.ReadFile("/proc/self/mountinfo"))(t))) {
			if strings.Contains(line, dir) {
				lines++
			}
		}
		return lines
	}
	if n := mounted(); n != 3 {
		t.Errorf("the child process has %d mounts, want 3", n)
	}
	p.kill(0)
	open(t, Strict, 1<<20)
	if n := mounted(); n != 0 {
		t.Errorf("%d mounts of the killed process remain after Open, want 0", n)
	}
}

// TestRootContentIsKept checks that a disk's files can be inspected after Close.
func TestRootContentIsKept(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root: mount")
	}
	dir := t.TempDir()
	d := must(Open(Strict, dir, 1<<20))(t)
	check(t, errors.Join(os.Mkdir(filepath.Join(d.Path(), "a"), 0o700), os.WriteFile(filepath.Join(d.Path(), "a", "b"), []byte("c"), 0o600)))
	check(t, d.Close())
	if b := must(os.ReadFile(filepath.Join(dir, "content", "a", "b")))(t); string(b) != "c" {
		t.Errorf("content/a/b after Close() = %q, want \"c\"", b)
	}
}

// BenchmarkRootFsync measures a write and an fsync, as the Raft log does for each batch.
func BenchmarkRootFsync(b *testing.B) {
	d, err := Open(Strict, b.TempDir(), 1<<30)
	if err != nil {
		b.Skip(err)
	}
	defer d.Close()
	f, err := os.Create(filepath.Join(d.Path(), "f"))
	if err == nil {
		err = f.Truncate(64 << 20)
	}
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	batch := make([]byte, 10_000)
	at := int64(0)
	for b.Loop() {
		_, err := f.WriteAt(batch, at)
		if err := errors.Join(err, f.Sync()); err != nil {
			b.Fatal(err)
		}
		at = (at + int64(len(batch))) % (60 << 20)
	}
}

// BenchmarkRootSnapshot measures the file operations of a node that receives a snapshot with many
// stream segments.
func BenchmarkRootSnapshot(b *testing.B) {
	const segments = 2000
	d, err := Open(Strict, b.TempDir(), 1<<30)
	if err != nil {
		b.Skip(err)
	}
	defer d.Close()
	streams := filepath.Join(d.Path(), "streams")
	snapshot := filepath.Join(d.Path(), "snapshots", "1")
	for b.Loop() {
		err := errors.Join(os.MkdirAll(streams, 0o700), os.MkdirAll(snapshot, 0o700))
		for i := range segments {
			name := strconv.Itoa(i)
			received := filepath.Join(snapshot, name)
			err = errors.Join(err, os.WriteFile(received, []byte(name), 0o600))
			err = errors.Join(err, os.Link(received, filepath.Join(streams, name)))
		}
		err = errors.Join(err, syncPath(snapshot), os.RemoveAll(snapshot), os.RemoveAll(streams))
		if err != nil {
			b.Fatal(err)
		}
	}
}
