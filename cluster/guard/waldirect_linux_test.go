package guard

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/fs"
)

// TestDirectWrites appends pieces of all sizes, past the size that the file was made with and across reopenings, and reads it through the page cache after each.
func TestDirectWrites(t *testing.T) {
	for _, refused := range []bool{false, true} {
		var said bytes.Buffer
		dir, disk, memory := t.TempDir(), withDirectWrites(fs.New(), hclog.New(&hclog.LoggerOptions{Output: &said})), newBlocks()
		if refused {
			memory = &blocks{make([]byte, blocksBytes+1)[1:]} // as if the file system wanted another alignment
		}
		f, err := disk.Create(dir, "segment", 64<<10)
		noError(t, err)
		random := rand.NewChaCha8([32]byte{})
		var want []byte
		for i, size := range []int{40, 8, blockBytes - 48, blockBytes, 3000, 3000, 8, 100_000, 16, blocksBytes, 8, 2*blocksBytes + 24, 8} {
			piece := make([]byte, size)
			_, _ = random.Read(piece) // never fails
			out := newBlockWriter(f, memory, int64(len(want)), want[len(want)-len(want)%blockBytes:])
			_, _ = out.Write(piece) // it keeps its error for the flush
			_, err = out.flush()
			noError(t, err)
			noError(t, f.Sync())
			want = append(want, piece...)
			got, err := os.ReadFile(filepath.Join(dir, "segment"))
			noError(t, err)
			if rest, ok := bytes.CutPrefix(got, want); !ok || len(bytes.Trim(rest, "\x00")) > 0 {
				t.Fatalf("refused %v, after piece %d: the file begins with what was written: %v; only zeros must follow", refused, i, ok)
			}
			whole := memory.bytes[:min(blocksBytes, len(want)-len(want)%blockBytes)]
			if _, err := f.ReadAt(whole, 0); err != nil || !bytes.HasPrefix(want, whole) {
				t.Fatalf("refused %v, after piece %d: whole blocks read as something else: %v", refused, i, err)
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
	var r blockReader
	for size, direct := range map[int64]bool{wholeBlocksLeast - 1: false, wholeBlocksLeast + 1: true, blocksBytes - 8: true, blocksBytes: false} {
		_, release, err := r.read(f, 8, 8+size)
		if release(); errors.Is(err, os.ErrClosed) != direct {
			t.Errorf("%d bytes are read with %v; past the page cache: %v", size, err, direct)
		}
	}
}
