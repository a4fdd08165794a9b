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
// for each write, and would push out the messages that wait. So segments are written past it (O_DIRECT), where the file system allows. That goes in whole blocks:
//
//	|  what the block had  |  new bytes  …  |  …  |  zeros  |
//
// The disk gets what it would get from the page cache, which writes whole pages too. Zeros are where a segment ends, to raft-wal. Reads go through the page cache, from which
// the kernel drops what is written past it.
const (
	directBlock = 4 << 10
	directBytes = 2 << 20 // in one write: a huge page, which a disk takes sooner than hundreds of small ones
)

// directWrites is a file system for raft-wal, which writes to one file at a time, and only at the end of what counts in it.
type directWrites struct {
	types.VFS
	blocks []byte            // mapped for as long as this is reachable
	cached func(cause error) // is told when a segment goes through the page cache after all
}

func withDirectWrites(inner types.VFS, log hclog.Logger) types.VFS {
	var once sync.Once
	cached := func(cause error) {
		once.Do(func() {
			log.Info("the log is written through the page cache, which takes more processor time", "cause", cause)
		})
	}
	mapped, err := unix.Mmap(-1, 0, 2*directBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		cached(err)
		return inner
	}
	skip := -uintptr(unsafe.Pointer(&mapped[0])) % directBytes
	v := &directWrites{inner, mapped[skip:][:directBytes], cached}
	_ = unix.Madvise(v.blocks, unix.MADV_HUGEPAGE) // advice
	runtime.AddCleanup(v, func(mapped []byte) { _ = unix.Munmap(mapped) }, mapped)
	return v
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
	direct, err := os.OpenFile(path, os.O_WRONLY|unix.O_DIRECT, 0)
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

	end  int64  // of the last write
	last []byte // what the block with that end has before it
}

func (f *directFile) WriteAt(p []byte, at int64) (int, error) {
	if !f.refused {
		n, err := f.writeBlocks(p, at)
		if f.refused = errors.Is(err, unix.EINVAL); !f.refused {
			return n, err
		}
		f.of.cached(err)
	}
	return f.WritableFile.WriteAt(p, at)
}

func (f *directFile) writeBlocks(p []byte, at int64) (written int, err error) {
	defer runtime.KeepAlive(f.of)
	if at != f.end {
		last := make([]byte, at%directBlock)
		if _, err := f.ReadAt(last, at-int64(len(last))); err != nil {
			return 0, err
		}
		f.end, f.last = at, last
	}
	for written < len(p) {
		old := copy(f.of.blocks, f.last)
		n := copy(f.of.blocks[old:], p[written:])
		used := old + n
		whole := f.of.blocks[:(used+directBlock-1)/directBlock*directBlock]
		clear(whole[used:])
		if _, err := f.direct.WriteAt(whole, f.end-int64(old)); err != nil {
			return written, err
		}
		f.end, f.last = f.end+int64(n), append(f.last[:0], whole[used-used%directBlock:used]...)
		written += n
	}
	return written, nil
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
