package guard

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/fs"
)

// TestDirectWrites appends pieces of all sizes, past the size that the file was made with and across reopenings, and reads it through the page cache after each.
func TestDirectWrites(t *testing.T) {
	for _, refused := range []bool{false, true} {
		var said bytes.Buffer
		dir, disk := t.TempDir(), withDirectWrites(fs.New(), hclog.New(&hclog.LoggerOptions{Output: &said})).(*directWrites)
		if refused {
			disk.blocks = make([]byte, directBytes+1)[1:] // as if the file system wanted another alignment
		}
		f, err := disk.Create(dir, "segment", 64<<10)
		noError(t, err)
		random := rand.NewChaCha8([32]byte{})
		var want []byte
		for i, size := range []int{40, 8, directBlock - 48, directBlock, 3000, 3000, 8, 100_000, 16, directBytes, 8, 2*directBytes + 24, 8} {
			piece := make([]byte, size)
			_, _ = random.Read(piece) // never fails
			if n, err := f.WriteAt(piece, int64(len(want))); n != size || err != nil {
				t.Fatalf("%d of %d bytes: %v", n, size, err)
			}
			noError(t, f.Sync())
			want = append(want, piece...)
			got, err := os.ReadFile(filepath.Join(dir, "segment"))
			noError(t, err)
			if rest, ok := bytes.CutPrefix(got, want); !ok || len(bytes.Trim(rest, "\x00")) > 0 {
				t.Fatalf("refused %v, after piece %d: the file begins with what was written: %v; only zeros must follow", refused, i, ok)
			}
			if d, ok := f.(*directFile); ok && d.refused && !refused {
				t.Fatalf("piece %d was not aligned", i)
			}
			if i%3 == 2 {
				noError(t, f.Close())
				f, err = disk.OpenWriter(dir, "segment")
				noError(t, err)
			}
		}
		noError(t, f.Close())
		d, direct := f.(*directFile)
		if lines := bytes.Count(said.Bytes(), []byte("page cache")); lines > 1 || (lines == 0) != (direct && !d.refused) {
			t.Errorf("refused %v, and the log says %q", refused, &said)
		}
	}
}

// TestTailIsReadWhileItIsWritten: a reader brings into the page cache the very block that is being written past it.
func TestTailIsReadWhileItIsWritten(t *testing.T) {
	f, err := withDirectWrites(fs.New(), hclog.NewNullLogger()).Create(t.TempDir(), "segment", 1<<20)
	noError(t, err)
	defer f.Close()
	const pieces, size = 500, 200
	var end atomic.Int64
	var reader sync.WaitGroup
	defer reader.Wait()
	defer end.Store(-1)
	reader.Go(func() {
		for at := end.Load(); at >= 0; at = end.Load() {
			_, _ = f.ReadAt(make([]byte, size), at) // whatever is there
		}
	})
	for i := range int64(pieces) {
		want, got := bytes.Repeat([]byte{byte(i) | 1}, size), make([]byte, size)
		_, err := f.WriteAt(want, i*size)
		noError(t, err)
		if _, err := f.ReadAt(got, i*size); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("piece %d reads as %x: %v", i, got, err)
		}
		end.Add(size)
	}
}

func TestDirectFileTellsFailures(t *testing.T) {
	f, err := withDirectWrites(fs.New(), hclog.NewNullLogger()).Create(t.TempDir(), "segment", 0)
	noError(t, err)
	defer f.Close()
	d, ok := f.(*directFile)
	if !ok {
		t.Skip("this file system has no direct writes")
	}
	noError(t, f.Sync())
	noError(t, d.direct.Close())
	if _, err := f.WriteAt(make([]byte, 8), 0); err == nil || f.Sync() == nil {
		t.Errorf("the write says %v, the sync %v", err, f.Sync())
	}
}
