package disk

import (
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
)

// volume is the content of a Strict disk. Directories are kept in memory, and file contents in
// backing files on the real disk.
type volume struct {
	// store is the directory of the backing files. Each is named after the number that its inode
	// had when the file was created.
	store     string
	sizeBytes int64
	usedBytes atomic.Int64 // total length of the files that have a name, including holes

	mu          sync.RWMutex // guards the fields below and all directories
	inodes      map[uint64]*inode
	lastNumber  uint64 // highest inode number in use
	fillerBytes int64  // space that fill has occupied
}

// inode is a file or a directory. The kernel caches contents and attributes by inode number, so a
// power loss replaces all inodes by new ones with new numbers. Only openCount and links change
// after creation.
type inode struct {
	number    uint64
	mode      uint32 // type and permissions
	firstPath string // where it was created, relative to the root
	content   *file  // nil for a directory
	entries   *directory
	openCount int          // number of open handles of a file; guarded by volume.mu
	links     atomic.Int32 // number of current directory entries that refer to it
}

// addLinks does nothing if n is nil.
func (n *inode) addLinks(delta int32) {
	if n == nil {
		return
	}
	links := n.links.Add(delta)
	if n.content != nil {
		n.content.setNamed(links > 0)
	}
}

const rootInode = 1 // number of the root directory, which never changes

func newVolume(store string, sizeBytes int64) *volume {
	root := &inode{number: rootInode, mode: syscall.S_IFDIR | 0o700, entries: newDirectory()}
	return &volume{store: store, sizeBytes: sizeBytes, inodes: map[uint64]*inode{rootInode: root}, lastNumber: rootInode}
}

// find returns an inode by number, or nil if it no longer exists.
func (v *volume) find(number uint64) *inode {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.inodes[number]
}

// numbersOf returns the numbers of the files whose first paths match.
func (v *volume) numbersOf(matches func(path string) bool) (numbers []uint64) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for number, n := range v.inodes {
		if n.content != nil && matches(n.firstPath) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// dirLocked returns a directory by inode number, or nil if there is none.
func (v *volume) dirLocked(number uint64) *directory {
	if n := v.inodes[number]; n != nil {
		return n.entries
	}
	return nil
}

func (v *volume) lookup(parent uint64, name string) (*inode, syscall.Errno) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	dir := v.dirLocked(parent)
	if dir == nil {
		return nil, syscall.ESTALE
	}
	if n := dir.current[name]; n != nil {
		return n, 0
	}
	return nil, syscall.ENOENT
}

// list returns the entries of a directory, or nil if it does not exist.
func (v *volume) list(number uint64) map[string]*inode {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if dir := v.dirLocked(number); dir != nil {
		return maps.Clone(dir.current)
	}
	return nil
}

// create creates a directory or an open file, depending on mode.
func (v *volume) create(parent uint64, name string, mode uint32) (*inode, syscall.Errno) {
	v.mu.Lock()
	defer v.mu.Unlock()
	dir := v.dirLocked(parent)
	if dir == nil {
		return nil, syscall.ESTALE
	}
	if dir.current[name] != nil {
		return nil, syscall.EEXIST
	}
	v.lastNumber++
	n := &inode{number: v.lastNumber, mode: mode, firstPath: path.Join(v.inodes[parent].firstPath, name)}
	if mode&syscall.S_IFMT == syscall.S_IFDIR {
		n.entries = newDirectory()
	} else {
		backing, err := os.OpenFile(filepath.Join(v.store, strconv.FormatUint(v.lastNumber, 10)), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
		if err != nil {
			return nil, errnoOf(err)
		}
		n.content, n.openCount = newFile(backing, &v.usedBytes), 1
	}
	v.inodes[n.number] = n
	dir.update(entryChange{name: n})
	return n, 0
}

// link creates a hard link.
func (v *volume) link(number, parent uint64, name string) (*inode, syscall.Errno) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, dir := v.inodes[number], v.dirLocked(parent)
	if n == nil || dir == nil {
		return nil, syscall.ESTALE
	}
	if dir.current[name] != nil {
		return nil, syscall.EEXIST
	}
	dir.update(entryChange{name: n})
	return n, 0
}

// remove removes a directory entry. The inode is kept as long as a power loss can bring it back.
func (v *volume) remove(parent uint64, name string) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	dir := v.dirLocked(parent)
	if dir == nil {
		return syscall.ESTALE
	}
	switch n := dir.current[name]; {
	case n == nil:
		return syscall.ENOENT
	case n.isNonEmptyDir():
		return syscall.ENOTEMPTY
	}
	dir.update(entryChange{name: nil})
	return 0
}

// rename renames an entry. Within one directory, this is atomic. Between two directories, it makes
// two changes that a power loss can revert independently.
func (v *volume) rename(from uint64, name string, to uint64, newName string) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	source, target := v.dirLocked(from), v.dirLocked(to)
	if source == nil || target == nil {
		return syscall.ESTALE
	}
	n := source.current[name]
	if n == nil {
		return syscall.ENOENT
	}
	if target.current[newName].isNonEmptyDir() {
		return syscall.ENOTEMPTY
	}
	if source != target {
		target.update(entryChange{newName: n})
		source.update(entryChange{name: nil})
		return 0
	}
	change := entryChange{name: nil}
	change[newName] = n
	source.update(change)
	return 0
}

func (n *inode) isNonEmptyDir() bool {
	return n != nil && n.entries != nil && len(n.entries.current) > 0
}

func (v *volume) syncDir(number uint64) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	dir := v.dirLocked(number)
	if dir == nil {
		return syscall.ESTALE
	}
	dir.sync()
	v.collectGarbageLocked()
	return 0
}

// addOpenCount adjusts the number of open handles of a file.
func (v *volume) addOpenCount(number uint64, delta int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if n := v.inodes[number]; n != nil {
		n.openCount += delta
	}
}

// collectGarbageLocked deletes the inodes that are not open and that no power loss can bring back,
// because no saved version of a directory refers to them.
func (v *volume) collectGarbageLocked() {
	reached := map[*inode]bool{}
	v.inodes[rootInode].markReachable(reached)
	for number, n := range v.inodes {
		if !reached[n] && n.openCount == 0 {
			delete(v.inodes, number)
			n.discard()
		}
	}
}

func (n *inode) markReachable(reached map[*inode]bool) {
	if reached[n] {
		return
	}
	reached[n] = true
	if n.entries == nil {
		return
	}
	for _, child := range n.entries.children() {
		child.markReachable(reached)
	}
}

// discard deletes the backing file. Errors are ignored, because they only waste space in a
// temporary directory.
func (n *inode) discard() {
	if n.content != nil {
		_ = n.content.backing.Close()
		_ = os.Remove(n.content.backing.Name())
	}
}

// free returns the free space in bytes.
func (v *volume) free() int64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return max(0, v.sizeBytes-v.fillerBytes-v.usedBytes.Load())
}

// fill occupies all free space except leaveBytes.
func (v *volume) fill(leaveBytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fillerBytes = max(0, v.sizeBytes-v.usedBytes.Load()-leaveBytes)
}

func (v *volume) unfill() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fillerBytes = 0
}

// losePower reverts the volume to what was fsynced, except for the changes that survive according
// to s.
func (v *volume) losePower(s survival) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, n := range v.inodes {
		n.addLinks(-n.links.Load()) // rebuild links the files that survive.
	}
	after := map[*inode]*inode{}
	if _, err := v.rebuild(v.inodes[rootInode], s, after); err != nil {
		return err
	}
	for _, n := range v.inodes {
		if after[n] == nil {
			n.discard()
		}
	}
	clear(v.inodes)
	for _, n := range after {
		v.inodes[n.number] = n
	}
	return nil
}

// rebuild returns the inode that replaces old after a power loss, with everything below it. after
// maps the old inodes that have been rebuilt to the new ones.
func (v *volume) rebuild(old *inode, s survival, after map[*inode]*inode) (*inode, error) {
	if n := after[old]; n != nil {
		// The file has a hard link, or a rename between directories left it in both.
		return n, nil
	}
	n := &inode{number: rootInode, mode: old.mode, firstPath: old.firstPath, content: old.content}
	if old.number != rootInode {
		v.lastNumber++
		n.number = v.lastNumber
	}
	after[old] = n
	if n.content != nil {
		return n, n.content.losePower(s)
	}
	n.entries = newDirectory()
	entries := old.entries.losePower(s)
	// The names are sorted so that a seed gives the same result every time.
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		child, err := v.rebuild(entries[name], s, after)
		if err != nil {
			return nil, err
		}
		n.entries.update(entryChange{name: child})
	}
	n.entries.sync()
	return n, nil
}

// export recreates the directory tree at the path to on the real disk, and destroys the volume.
func (v *volume) export(to string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := v.inodes[rootInode].export(to)
	for _, n := range v.inodes {
		n.discard()
	}
	return errors.Join(err, os.Remove(v.store))
}

func (n *inode) export(to string) error {
	if n.content != nil {
		return os.Link(n.content.backing.Name(), to) // A link also works for a file with two names.
	}
	err := os.Mkdir(to, 0o700)
	for name, child := range n.entries.current {
		err = errors.Join(err, child.export(filepath.Join(to, name)))
	}
	return err
}

// errnoOf returns the errno to report to the kernel for err. It defaults to EIO.
func errnoOf(err error) syscall.Errno {
	var errno syscall.Errno
	if err != nil && !errors.As(err, &errno) {
		return syscall.EIO
	}
	return errno
}
