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

// strictFS answers the kernel's requests about a volume, and lets them suffer what the disk does.
//
// The kernel caches contents and attributes, which nobody but itself changes: a memory map of a file, as bbolt has it, so shows what is written beside it at once. It asks for
// names each time.
type strictFS struct {
	fuse.RawFileSystem // refuses what is not below
	kernel             *fuse.Server
	volume             *volume
	harm               atomic.Pointer[harm]

	gate    sync.RWMutex // held for reading by each change, and by a stall for writing
	stalled bool         // guarded by the Disk
	looks   sync.RWMutex // held for reading by each call that only looks, and by a freeze for writing
	frozen  bool         // guarded by the Disk

	listings sync.Map // uint64 → []fuse.DirEntry: folders that are being read
	listed   atomic.Uint64
}

// attributesValid is how long the kernel need not ask again.
const attributesValid = time.Hour

func newStrictFS(v *volume) *strictFS {
	s := &strictFS{RawFileSystem: fuse.NewDefaultRawFileSystem(), volume: v}
	s.harm.Store(&harm{})
	return s
}

func (s *strictFS) String() string { return "strict" }

// Init is the first call.
func (s *strictFS) Init(kernel *fuse.Server) { s.kernel = kernel }

func (s *strictFS) suffer(h harm) {
	// Both wait for what is under way.
	if h.stalled != s.stalled {
		if s.stalled = h.stalled; h.stalled {
			s.gate.Lock()
		} else {
			defer s.gate.Unlock()
		}
	}
	if h.frozen != s.frozen {
		if s.frozen = h.frozen; h.frozen {
			s.looks.Lock()
		} else {
			defer s.looks.Unlock()
		}
	}
	before := s.harm.Swap(&h)
	switch {
	case h.full && (!before.full || h.leaveBytes != before.leaveBytes):
		s.volume.take(h.leaveBytes)
	case !h.full:
		s.volume.giveBack()
	}
}

// change carries out what changes the disk.
func (s *strictFS) change(apply func() syscall.Errno) fuse.Status {
	s.gate.RLock()
	defer s.gate.RUnlock()
	if errno := s.harm.Load().writeError; errno != 0 {
		return fuse.Status(errno)
	}
	return fuse.Status(apply())
}

// sync carries out an fsync.
func (s *strictFS) sync(apply func() syscall.Errno, fail func()) fuse.Status {
	s.gate.RLock()
	defer s.gate.RUnlock()
	h := s.harm.Load()
	time.Sleep(h.syncDelay)
	if h.syncError != 0 {
		fail()
		return fuse.Status(h.syncError)
	}
	return fuse.Status(apply())
}

// look waits while the file system is frozen.
func (s *strictFS) look() {
	s.looks.RLock()
	defer s.looks.RUnlock()
}

func (s *strictFS) Lookup(_ <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	s.look()
	n, errno := s.volume.lookup(in.NodeId, name)
	if errno == 0 {
		enter(n, out)
	}
	return fuse.Status(errno)
}

// enter tells the kernel of a node that it has found, or made.
func enter(n *node, out *fuse.EntryOut) {
	out.NodeId, out.Generation = n.number, 1
	out.SetAttrTimeout(attributesValid)
	describe(n, &out.Attr)
}

func describe(n *node, out *fuse.Attr) {
	*out = fuse.Attr{Ino: n.number, Mode: n.mode, Nlink: 2, Blksize: pageBytes}
	if n.content == nil {
		return
	}
	modified := n.content.lastChange()
	out.Nlink, out.Size = 1, uint64(n.content.size.Load())
	out.Blocks = (out.Size + 511) / 512
	out.SetTimes(&modified, &modified, &modified)
}

func (s *strictFS) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	s.look()
	n := s.volume.find(in.NodeId)
	if n == nil {
		return fuse.Status(syscall.ESTALE)
	}
	out.SetTimeout(attributesValid)
	describe(n, &out.Attr)
	return fuse.OK
}

// SetAttr changes a file's length. Other attributes stay, without an error.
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

// changeFile changes a file, which then reaches to at least end.
func (s *strictFS) changeFile(number uint64, end int64, apply func(*file) error) fuse.Status {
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
	return s.make(in.NodeId, name, syscall.S_IFREG|in.Mode&0o7777, &out.EntryOut)
}

func (s *strictFS) Mkdir(_ <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	return s.make(in.NodeId, name, syscall.S_IFDIR|in.Mode&0o7777, out)
}

func (s *strictFS) make(parent uint64, name string, mode uint32, out *fuse.EntryOut) fuse.Status {
	return s.change(func() syscall.Errno {
		n, errno := s.volume.create(parent, name, mode)
		if errno == 0 {
			enter(n, out)
		}
		return errno
	})
}

func (s *strictFS) Link(_ <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	return s.change(func() syscall.Errno {
		n, errno := s.volume.link(in.Oldnodeid, in.NodeId, name)
		if errno == 0 {
			enter(n, out)
		}
		return errno
	})
}

func (s *strictFS) Unlink(_ <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.change(func() syscall.Errno { return s.volume.remove(in.NodeId, name) })
}

func (s *strictFS) Rmdir(_ <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	return s.change(func() syscall.Errno { return s.volume.remove(in.NodeId, name) })
}

func (s *strictFS) Rename(_ <-chan struct{}, in *fuse.RenameIn, name, newName string) fuse.Status {
	if in.Flags != 0 {
		return fuse.EINVAL // exchange, or do not replace
	}
	return s.change(func() syscall.Errno { return s.volume.rename(in.NodeId, name, in.Newdir, newName) })
}

func (s *strictFS) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	s.look()
	if s.volume.find(in.NodeId) == nil {
		return fuse.Status(syscall.ESTALE)
	}
	if in.Flags&syscall.O_TRUNC != 0 {
		if status := s.resize(in.NodeId, 0); status != fuse.OK {
			return status
		}
	}
	s.volume.open(in.NodeId, +1)
	out.OpenFlags = fuse.FOPEN_KEEP_CACHE
	return fuse.OK
}

func (s *strictFS) Release(_ <-chan struct{}, in *fuse.ReleaseIn) { s.volume.open(in.NodeId, -1) }

func (s *strictFS) Read(_ <-chan struct{}, in *fuse.ReadIn, buf []byte) (fuse.ReadResult, fuse.Status) {
	s.look()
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

// Fallocate makes a file longer, which is all that counts as space.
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
	n := s.volume.find(in.NodeId)
	if n == nil || n.content == nil {
		return fuse.Status(syscall.ESTALE)
	}
	return s.sync(func() syscall.Errno { n.content.sync(); return 0 }, func() { s.failSync(n) })
}

// failSync leaves the kernel with what the disk has not: it may have less of a page in its memory than a real file system would have it.
func (s *strictFS) failSync(n *node) {
	pages, err := n.content.failSync()
	for p, content := range pages {
		if end := n.content.size.Load() - p*pageBytes; err == nil && end > 0 {
			s.kernel.InodeNotifyStoreCache(n.number, p*pageBytes, content[:min(pageBytes, end)])
		}
	}
}

func (s *strictFS) FsyncDir(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	return s.sync(func() syscall.Errno { return s.volume.syncFolder(in.NodeId) }, func() {})
}

// OpenDir takes a list of the entries: whoever removes them while reading sees each once.
func (s *strictFS) OpenDir(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	s.look()
	entries := s.volume.list(in.NodeId)
	if entries == nil {
		return fuse.Status(syscall.ESTALE)
	}
	var list []fuse.DirEntry
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, fuse.DirEntry{Name: name, Ino: entries[name].number, Mode: entries[name].mode})
	}
	out.Fh = s.listed.Add(1)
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
	s.look()
	free := uint64(s.volume.free()) / pageBytes
	*out = fuse.StatfsOut{Blocks: uint64(s.volume.sizeBytes) / pageBytes, Bfree: free, Bavail: free, Bsize: pageBytes, Frsize: pageBytes, NameLen: 255}
	return fuse.OK
}
