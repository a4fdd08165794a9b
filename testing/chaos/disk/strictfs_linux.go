package disk

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// strictFS serves the kernel's FUSE requests for a volume, and injects the active faults. Among
// these, a stall blocks changes and fsyncs, and a freeze also blocks reads.
//
// The kernel caches contents and attributes, which is safe because all changes go through the
// kernel. A memory-mapped file, as bbolt uses, therefore reflects writes immediately. It also
// caches names. Every path begins with a name in the root directory, so it is enough to expire
// those after a power loss.
type strictFS struct {
	fuse.RawFileSystem // refuses all other requests
	kernel             *fuse.Server
	volume             *volume
	faults             atomic.Pointer[faultSet]

	// writeGate is read-locked by each change and fsync, and write-locked during a stall.
	writeGate sync.RWMutex
	stalled   bool // guarded by Disk.mu
	// readGate is briefly read-locked by each read request, and write-locked during a freeze.
	readGate sync.RWMutex
	frozen   bool // guarded by Disk.mu

	// listings maps the handle (uint64) of each open directory to its []fuse.DirEntry.
	listings   sync.Map
	lastHandle atomic.Uint64
}

// cacheTimeout is how long the kernel may cache attributes and names.
const cacheTimeout = time.Hour

// rootCacheTimeout applies to the names in the root directory. It is short, so that every path
// soon blocks during a freeze. Without this cache, each call would need a further request.
const rootCacheTimeout = 50 * time.Millisecond

func newStrictFS(v *volume) *strictFS {
	s := &strictFS{RawFileSystem: fuse.NewDefaultRawFileSystem(), volume: v}
	s.faults.Store(&faultSet{})
	return s
}

func (s *strictFS) String() string { return "strict" }

// Init is called before any request.
func (s *strictFS) Init(kernel *fuse.Server) { s.kernel = kernel }

func (s *strictFS) setFaults(faults faultSet) {
	// Locking a gate waits for the requests in progress.
	if faults.stalled != s.stalled {
		if s.stalled = faults.stalled; faults.stalled {
			s.writeGate.Lock()
		} else {
			defer s.writeGate.Unlock()
		}
	}
	if faults.frozen != s.frozen {
		if s.frozen = faults.frozen; faults.frozen {
			s.readGate.Lock()
		} else {
			defer s.readGate.Unlock()
		}
	}
	s.replaceFrozenFiles(s.faults.Load().frozenFiles, faults.frozenFiles)
	before := s.faults.Swap(&faults)
	switch {
	case faults.full && (!before.full || faults.leaveBytes != before.leaveBytes):
		s.volume.fill(faults.leaveBytes)
	case !faults.full:
		s.volume.unfill()
	}
}

// change runs a request that modifies the disk, subject to stalls and write errors.
func (s *strictFS) change(apply func() syscall.Errno) fuse.Status {
	s.writeGate.RLock()
	defer s.writeGate.RUnlock()
	if errno := s.faults.Load().writeError; errno != 0 {
		return fuse.Status(errno)
	}
	return fuse.Status(apply())
}

// sync runs an fsync, subject to stalls and delays. It calls fail instead of apply if fsyncs are
// set to fail.
func (s *strictFS) sync(apply func() syscall.Errno, fail func()) fuse.Status {
	s.writeGate.RLock()
	defer s.writeGate.RUnlock()
	faults := s.faults.Load()
	time.Sleep(faults.syncDelay)
	if faults.syncError != 0 {
		fail()
		return fuse.Status(faults.syncError)
	}
	return fuse.Status(apply())
}

// awaitThaw blocks while the file system is frozen.
func (s *strictFS) awaitThaw() {
	s.readGate.RLock()
	defer s.readGate.RUnlock()
}

func (s *strictFS) Lookup(_ <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	s.awaitThaw()
	n, errno := s.volume.lookup(in.NodeId, name)
	if errno == 0 {
		fillEntry(in.NodeId, n, out)
	}
	return fuse.Status(errno)
}

// fillEntry fills in the response for an inode that was looked up or created.
func fillEntry(parent uint64, n *inode, out *fuse.EntryOut) {
	out.NodeId, out.Generation = n.number, 1
	out.SetEntryTimeout(cacheTimeout)
	if parent == rootInode {
		out.SetEntryTimeout(rootCacheTimeout)
	}
	out.SetAttrTimeout(cacheTimeout)
	fillAttr(n, &out.Attr)
}

func fillAttr(n *inode, out *fuse.Attr) {
	*out = fuse.Attr{Ino: n.number, Mode: n.mode, Nlink: 2, Blksize: pageBytes}
	if n.content == nil {
		return
	}
	modified := n.content.modTime()
	out.Nlink, out.Size = uint32(n.links.Load()), uint64(n.content.size.Load())
	out.Blocks = (out.Size + 511) / 512
	out.SetTimes(&modified, &modified, &modified)
}

func (s *strictFS) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	s.awaitThaw()
	n := s.volume.find(in.NodeId)
	if n == nil {
		return fuse.Status(syscall.ESTALE)
	}
	out.SetTimeout(cacheTimeout)
	fillAttr(n, &out.Attr)
	return fuse.OK
}

// SetAttr changes the length of a file. It silently ignores other attributes.
func (s *strictFS) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	if size, ok := in.GetSize(); ok {
		if status := s.resize(in.NodeId, int64(size)); status != fuse.OK {
			return status
		}
	}
	return s.GetAttr(cancel, &fuse.GetAttrIn{InHeader: in.InHeader}, out)
}

func (s *strictFS) resize(number uint64, size int64) fuse.Status {
	return s.changeFile(number, size, func(f *file) error { return f.truncate(size) })
}

// changeFile applies a change that extends a file to at least end. It fails with ENOSPC if there is
// not enough free space.
func (s *strictFS) changeFile(number uint64, end int64, apply func(*file) error) fuse.Status {
	s.awaitFile(number, "")
	return s.change(func() syscall.Errno {
		n := s.volume.find(number)
		if n == nil || n.content == nil {
			return syscall.ESTALE
		}
		if more := end - n.content.size.Load(); more > 0 && more > s.volume.free() {
			return syscall.ENOSPC
		}
		return errnoOf(apply(n.content))
	})
}

func (s *strictFS) Create(_ <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	return s.createInode(in.NodeId, name, syscall.S_IFREG|in.Mode&0o7777, &out.EntryOut)
}

func (s *strictFS) Mkdir(_ <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return s.createInode(in.NodeId, name, syscall.S_IFDIR|in.Mode&0o7777, out)
}

func (s *strictFS) createInode(parent uint64, name string, mode uint32, out *fuse.EntryOut) fuse.Status {
	s.awaitFile(parent, name)
	return s.change(func() syscall.Errno {
		n, errno := s.volume.create(parent, name, mode)
		if errno == 0 {
			fillEntry(parent, n, out)
		}
		return errno
	})
}

func (s *strictFS) Link(_ <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	s.awaitFile(in.NodeId, name)
	return s.change(func() syscall.Errno {
		n, errno := s.volume.link(in.Oldnodeid, in.NodeId, name)
		if errno == 0 {
			fillEntry(in.NodeId, n, out)
		}
		return errno
	})
}

func (s *strictFS) Unlink(_ <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	s.awaitFile(in.NodeId, name)
	return s.change(func() syscall.Errno { return s.volume.remove(in.NodeId, name) })
}

func (s *strictFS) Rmdir(_ <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.change(func() syscall.Errno { return s.volume.remove(in.NodeId, name) })
}

func (s *strictFS) Rename(_ <-chan struct{}, in *fuse.RenameIn, name, newName string) fuse.Status {
	if in.Flags != 0 {
		return fuse.EINVAL // RENAME_EXCHANGE and RENAME_NOREPLACE are not supported.
	}
	return s.change(func() syscall.Errno { return s.volume.rename(in.NodeId, name, in.Newdir, newName) })
}

func (s *strictFS) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	s.awaitThaw()
	if s.volume.find(in.NodeId) == nil {
		return fuse.Status(syscall.ESTALE)
	}
	if in.Flags&syscall.O_TRUNC != 0 {
		if status := s.resize(in.NodeId, 0); status != fuse.OK {
			return status
		}
	}
	s.volume.addOpenCount(in.NodeId, +1)
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	return fuse.OK
}

func (s *strictFS) Release(_ <-chan struct{}, in *fuse.ReleaseIn) {
	s.volume.addOpenCount(in.NodeId, -1)
}

func (s *strictFS) Read(_ <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	s.awaitThaw()
	s.awaitFile(in.NodeId, "")
	n := s.volume.find(in.NodeId)
	if n == nil || n.content == nil {
		return nil, fuse.Status(syscall.ESTALE)
	}
	read, err := n.content.readAt(buf[:min(len(buf), int(in.Size))], int64(in.Offset))
	return fuse.ReadResultData(buf[:read]), fuse.Status(errnoOf(err))
}

func (s *strictFS) Write(_ <-chan struct{}, in *fuse.WriteIn, data []byte) (written uint32, status fuse.Status) {
	status = s.changeFile(in.NodeId, int64(in.Offset)+int64(len(data)), func(f *file) error {
		n, err := f.writeAt(data, int64(in.Offset))
		written = uint32(n)
		return err
	})
	return written, status
}

// Fallocate extends a file. Only the length of a file counts as used space.
func (s *strictFS) Fallocate(_ <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	end := int64(in.Offset + in.Length)
	switch in.Mode {
	case unix.FALLOC_FL_KEEP_SIZE:
		return fuse.OK
	case 0:
		return s.changeFile(in.NodeId, end, func(f *file) error {
			if end <= f.size.Load() {
				return nil
			}
			return f.truncate(end)
		})
	}
	return fuse.ENOTSUP
}

func (s *strictFS) Fsync(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	s.awaitFile(in.NodeId, "")
	n := s.volume.find(in.NodeId)
	if n == nil || n.content == nil {
		return fuse.Status(syscall.ESTALE)
	}
	return s.sync(func() syscall.Errno { n.content.sync(); return 0 }, func() { s.failSync(n) })
}

// failSync fails an fsync and stores the unwritten pages in the kernel's cache. Unlike with a real
// file system, the kernel might otherwise not have those pages cached in full.
func (s *strictFS) failSync(n *inode) {
	pages, err := n.content.failSync()
	for p, content := range pages {
		if end := n.content.size.Load() - p*pageBytes; err == nil && end > 0 {
			s.kernel.InodeNotifyStoreCache(n.number, p*pageBytes, content[:min(pageBytes, end)])
		}
	}
}

func (s *strictFS) FsyncDir(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return s.sync(func() syscall.Errno { return s.volume.syncDir(in.NodeId) }, func() {})
}

// OpenDir takes a snapshot of the entries, so that a reader that removes them sees each one once.
func (s *strictFS) OpenDir(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	s.awaitThaw()
	entries := s.volume.list(in.NodeId)
	if entries == nil {
		return fuse.Status(syscall.ESTALE)
	}
	var list []fuse.DirEntry
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, fuse.DirEntry{Name: name, Ino: entries[name].number, Mode: entries[name].mode})
	}
	out.Fh = s.lastHandle.Add(1)
	s.listings.Store(out.Fh, list)
	return fuse.OK
}

func (s *strictFS) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	list, ok := s.listings.Load(in.Fh)
	if !ok {
		return fuse.EBADF
	}
	entries := list.([]fuse.DirEntry)
	for _, e := range entries[min(in.Offset, uint64(len(entries))):] {
		if !out.AddDirEntry(e) {
			break
		}
	}
	return fuse.OK
}

func (s *strictFS) ReleaseDir(in *fuse.ReleaseIn) { s.listings.Delete(in.Fh) }

func (s *strictFS) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	s.awaitThaw()
	free := uint64(s.volume.free()) / pageBytes
	*out = fuse.StatfsOut{Blocks: uint64(s.volume.sizeBytes) / pageBytes, Bfree: free, Bavail: free, Bsize: pageBytes, Frsize: pageBytes, NameLen: 255}
	return fuse.OK
}
