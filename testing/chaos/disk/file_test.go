package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/testing/seeds"
)

// referenceFile is a simple model of file that keeps two full copies of the content.
type referenceFile struct{ now, synced []byte }

func (w *referenceFile) write(b []byte, at int) {
	w.truncate(max(len(w.now), at+len(b)))
	copy(w.now[at:], b)
}

func (w *referenceFile) truncate(size int) {
	next := make([]byte, size)
	copy(next, w.now)
	w.now = next
}

// TestFileRevertsToLastFsync checks that a power loss restores the content of the last fsync after
// any sequence of operations.
func TestFileRevertsToLastFsync(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f, w := openFile(t), &referenceFile{}
		defer f.backing.Close()
		position := rapid.IntRange(0, 5*pageBytes)
		t.Repeat(map[string]func(*rapid.T){
			"write": func(t *rapid.T) {
				b, at := bytes.Repeat([]byte{rapid.Byte().Draw(t, "fill")}, position.Draw(t, "length")), position.Draw(t, "at")
				if len(b) == 0 {
					return // The kernel never sends an empty write.
				}
				if _, err := f.writeAt(b, int64(at)); err != nil {
					t.Fatal(err)
				}
				w.write(b, at)
			},
			"truncate": func(t *rapid.T) {
				size := position.Draw(t, "size")
				if err := f.truncate(int64(size)); err != nil {
					t.Fatal(err)
				}
				w.truncate(size)
			},
			"fsync": func(*rapid.T) {
				f.sync()
				w.synced = bytes.Clone(w.now)
			},
			"lose power": func(t *rapid.T) {
				if err := f.losePower(survival{}); err != nil {
					t.Fatal(err)
				}
				w.now = bytes.Clone(w.synced)
			},
			"": func(t *rapid.T) {
				if got := contentOf(t, f); !bytes.Equal(got, w.now) {
					t.Fatalf("the file's content (%d bytes) differs from the model's (%d bytes)", len(got), len(w.now))
				}
			},
		})
	})
}

// TestTornWrite checks that after a random power loss, each sector and the length are either old or
// new, and that both cases occur.
func TestTornWrite(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 1))
	kept, lost := 0, 0
	for range 20 {
		f := openFile(t)
		write(t, f, bytes.Repeat([]byte("o"), 4*pageBytes), 0)
		f.sync()
		write(t, f, bytes.Repeat([]byte("n"), 4*pageBytes), 2*pageBytes)
		if err := f.losePower(newSurvival(random)); err != nil {
			t.Fatal(err)
		}
		got := contentOf(t, f)
		if len(got) != 4*pageBytes && len(got) != 6*pageBytes {
			t.Fatalf("size after the power loss = %d bytes, want %d or %d", len(got), 4*pageBytes, 6*pageBytes)
		}
		for at := 0; at < len(got); at += sectorBytes {
			old := byte('o')
			if at >= 4*pageBytes {
				old = 0
			}
			switch sector := got[at : at+sectorBytes]; {
			case at >= 2*pageBytes && bytes.Equal(sector, bytes.Repeat([]byte("n"), sectorBytes)):
				kept++
			case bytes.Equal(sector, bytes.Repeat([]byte{old}, sectorBytes)):
				lost++
			default:
				t.Fatalf("the sector at %d is neither old nor new: %q", at, sector[:8])
			}
		}
		f.backing.Close()
	}
	if kept < 50 || lost < 50 {
		t.Errorf("%d sectors have new content and %d have old content, want at least 50 of each", kept, lost)
	}
}

// TestFailedFsync checks that the data of a failed fsync does not reach the disk with a later
// fsync. The exception is a page that is modified again, which the kernel writes in full.
func TestFailedFsync(t *testing.T) {
	f := openFile(t)
	defer f.backing.Close()
	write(t, f, bytes.Repeat([]byte("o"), 4*pageBytes), 0)
	f.sync()
	write(t, f, bytes.Repeat([]byte("n"), 3*pageBytes), 0)
	pages := must(f.failSync())(t)
	for p := range int64(3) {
		if len(pages[p]) != pageBytes || pages[p][0] != 'n' {
			t.Errorf("failSync did not return page %d for the cache", p)
		}
	}
	// This read means that the kernel has evicted the third page.
	if _, err := f.readAt(make([]byte, 10), 2*pageBytes); err != nil {
		t.Fatal(err)
	}
	write(t, f, []byte("again"), pageBytes)
	write(t, f, []byte("again"), 2*pageBytes)
	for _, when := range []string{"before", "after"} {
		var begin []string
		for p, content := 0, contentOf(t, f); p < 4; p++ {
			begin = append(begin, string(content[p*pageBytes:][:6]))
		}
		if want := []string{"oooooo", "againn", "againo", "oooooo"}; !slices.Equal(begin, want) {
			t.Errorf("%s the power loss, the pages begin with %q, want %q", when, begin, want)
		}
		f.sync()
		if err := f.losePower(survival{}); err != nil {
			t.Fatal(err)
		}
	}
}

// failer is the part of testing.T that rapid.T also implements.
type failer interface {
	Fatal(...any)
	Helper()
}

// openFile returns a file whose backing file is already unlinked, so it needs no cleanup.
func openFile(t failer) *file {
	t.Helper()
	backing, err := os.CreateTemp("", "triagemq-disk-test-")
	if err == nil {
		err = os.Remove(backing.Name())
	}
	if err != nil {
		t.Fatal(err)
	}
	return newFile(backing, new(atomic.Int64))
}

func write(t failer, f *file, b []byte, at int64) {
	t.Helper()
	if _, err := f.writeAt(b, at); err != nil {
		t.Fatal(err)
	}
}

func contentOf(t failer, f *file) []byte {
	t.Helper()
	b := make([]byte, f.size.Load()+1)
	n, err := f.backing.ReadAt(b, 0)
	if !errors.Is(err, io.EOF) {
		t.Fatal("the backing file is longer than the file's size; ReadAt returned:", err)
	}
	return b[:n]
}

// openVolume creates a volume in a temporary directory.
func openVolume(t *testing.T, sizeBytes int64) *volume {
	t.Helper()
	store := filepath.Join(t.TempDir(), "store")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	v := newVolume(store, sizeBytes)
	t.Cleanup(func() {
		if err := v.export(filepath.Join(filepath.Dir(store), "content")); err != nil {
			t.Error(err)
		}
	})
	return v
}
