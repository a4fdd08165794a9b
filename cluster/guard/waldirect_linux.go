package guard

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"unsafe"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"
)

// The log is synced as soon as it is written, and hardly ever read: recent entries are in entryCache. The page cache has nothing to give it, takes twice the processor time
// for each write, and would push out the messages that wait. So segments are written past it (O_DIRECT), where the file system allows. Small reads go through the page cache, from which
// the kernel drops what is written past it.

// directWrites is a file system for blockWriter and blockReader.
type directWrites struct {
	types.VFS
	cached func(cause error) // is told when a segment goes through the page cache after all
}

func withDirectWrites(inner types.VFS, log hclog.Logger) types.VFS {
	var once sync.Once
	return &directWrites{inner, func(cause error) {
		once.Do(func() {
			log.Info("the log is written through the page cache, which takes more processor time", "cause", cause)
		})
	}}
}

// newBlocks returns a huge page, or else memory that the kernel may refuse for direct writes.
func newBlocks() *blocks {
	mapped, err := unix.Mmap(-1, 0, 2*blocksBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return &blocks{make([]byte, blocksBytes)}
	}
	skip := -uintptr(unsafe.Pointer(&mapped[0])) % blocksBytes
	b := &blocks{mapped[skip:][:blocksBytes]}
	_ = unix.Madvise(b.bytes, unix.MADV_HUGEPAGE) // advice
	runtime.AddCleanup(b, func(mapped []byte) { _ = unix.Munmap(mapped) }, mapped)
	return b
}

func (v *directWrites) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := v.VFS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return v.wrap(f, filepath.Join(dir, name)), nil
}

func (v *directWrites) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := v.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return v.wrap(f, filepath.Join(dir, name)), nil
}

func (v *directWrites) wrap(f types.WritableFile, path string) types.WritableFile {
	direct, err := os.OpenFile(path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		v.cached(err)
		return f
	}
	return &directFile{WritableFile: f, direct: direct, of: v}
}

// directFile is a segment.
type directFile struct {
	types.WritableFile
	direct  *os.File
	of      *directWrites
	named   bool // its name is durable
	refused bool // the file system wants another alignment
}

func (f *directFile) WriteAt(p []byte, at int64) (int, error) {
	if !f.refused {
		n, err := f.direct.WriteAt(p, at)
		if f.refused = errors.Is(err, unix.EINVAL); !f.refused {
			return n, err
		}
		f.of.cached(err)
	}
	return f.WritableFile.WriteAt(p, at)
}

// ReadAt goes past the page cache for many whole blocks, where the file system allows.
func (f *directFile) ReadAt(p []byte, at int64) (int, error) {
	if len(p) >= wholeBlocksLeast && len(p)%blockBytes == 0 && at%blockBytes == 0 {
		if n, err := f.direct.ReadAt(p, at); !errors.Is(err, unix.EINVAL) {
			return n, err
		}
	}
	return f.WritableFile.ReadAt(p, at)
}

// Sync leaves out the file's times, for which most file systems would write their journal. The first is the library's, which syncs the folder too.
func (f *directFile) Sync() (err error) {
	if !f.named {
		err = f.WritableFile.Sync()
		f.named = err == nil
		return err
	}
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Fdatasync(int(f.direct.Fd()))
	}
	if err != nil {
		return &os.PathError{Op: "sync", Path: f.direct.Name(), Err: err}
	}
	return nil
}

func (f *directFile) Close() error { return errors.Join(f.direct.Close(), f.WritableFile.Close()) }
