package disk

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
)

// volume is all that is on a strict disk: its folders in memory, the contents of its files in a folder of this machine.
type volume struct {
	store     string // where the contents are, each under the first number of its node
	sizeBytes int64

	mu         sync.RWMutex // guards what follows, and the folders
	nodes      map[uint64]*node
	last       uint64 // number given
	takenBytes int64  // by somebody else
}

// node is a file or a folder. The kernel knows it by its number, and has content and attributes of that number in its cache: so a loss of power leaves other nodes, with
// new numbers. All but opened stays as it is made.
type node struct {
	number  uint64
	mode    uint32 // type and permissions
	content *file  // of a file
	entries *folder
	opened  int // how many have it open, where it is a file; guarded by the volume
}

const rootNumber = 1 // of the topmost folder, for ever

func newVolume(store string, sizeBytes int64) *volume {
	root := &node{number: rootNumber, mode: syscall.S_IFDIR | 0o700, entries: newFolder()}
	return &volume{store: store, sizeBytes: sizeBytes, nodes: map[uint64]*node{rootNumber: root}, last: rootNumber}
}

// find returns nil for what is gone.
func (v *volume) find(number uint64) *node {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.nodes[number]
}

// folderLocked returns nil where there is no such folder.
func (v *volume) folderLocked(number uint64) *folder {
	if n := v.nodes[number]; n != nil {
		return n.entries
	}
	return nil
}

func (v *volume) lookup(parent uint64, name string) (*node, syscall.Errno) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	f := v.folderLocked(parent)
	if f == nil {
		return nil, syscall.ESTALE
	}
	if n := f.now()[name]; n != nil {
		return n, 0
	}
	return nil, syscall.ENOENT
}

// list returns a folder's entries, which are not to be changed; nil where it is gone.
func (v *volume) list(number uint64) map[string]*node {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if f := v.folderLocked(number); f != nil {
		return f.now()
	}
	return nil
}

// create makes a file, which is open, or a folder, as its mode says.
func (v *volume) create(parent uint64, name string, mode uint32) (*node, syscall.Errno) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.folderLocked(parent)
	if f == nil {
		return nil, syscall.ESTALE
	}
	if f.now()[name] != nil {
		return nil, syscall.EEXIST
	}
	v.last++
	n := &node{number: v.last, mode: mode}
	if mode&syscall.S_IFMT == syscall.S_IFDIR {
		n.entries = newFolder()
	} else {
		inner, err := os.OpenFile(filepath.Join(v.store, strconv.FormatUint(v.last, 10)), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
		if err != nil {
			return nil, errnoOf(err)
		}
		n.content, n.opened = newFile(inner), 1
	}
	v.nodes[n.number] = n
	f.change(func(entries map[string]*node) { entries[name] = n })
	return n, 0
}

// link gives a file another name.
func (v *volume) link(number, parent uint64, name string) (*node, syscall.Errno) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, f := v.nodes[number], v.folderLocked(parent)
	if n == nil || f == nil {
		return nil, syscall.ESTALE
	}
	if f.now()[name] != nil {
		return nil, syscall.EEXIST
	}
	f.change(func(entries map[string]*node) { entries[name] = n })
	return n, 0
}

// remove takes an entry out of a folder. What it named stays for as long as a loss of power may bring it back.
func (v *volume) remove(parent uint64, name string) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.folderLocked(parent)
	if f == nil {
		return syscall.ESTALE
	}
	switch n := f.now()[name]; {
	case n == nil:
		return syscall.ENOENT
	case n.inUse():
		return syscall.ENOTEMPTY
	}
	f.change(func(entries map[string]*node) { delete(entries, name) })
	return 0
}

// rename is one step for a folder in which both names are, and two that may be undone apart where there are two.
func (v *volume) rename(from uint64, name string, to uint64, newName string) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	source, target := v.folderLocked(from), v.folderLocked(to)
	if source == nil || target == nil {
		return syscall.ESTALE
	}
	n := source.now()[name]
	if n == nil {
		return syscall.ENOENT
	}
	if target.now()[newName].inUse() {
		return syscall.ENOTEMPTY
	}
	if source != target {
		target.change(func(entries map[string]*node) { entries[newName] = n })
		source.change(func(entries map[string]*node) { delete(entries, name) })
		return 0
	}
	source.change(func(entries map[string]*node) {
		delete(entries, name)
		entries[newName] = n
	})
	return 0
}

// inUse tells whether a node is a folder that is not empty.
func (n *node) inUse() bool { return n != nil && n.entries != nil && len(n.entries.now()) > 0 }

func (v *volume) syncFolder(number uint64) syscall.Errno {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := v.folderLocked(number)
	if f == nil {
		return syscall.ESTALE
	}
	f.sync()
	v.sweepLocked()
	return 0
}

// open counts those who have a file open.
func (v *volume) open(number uint64, by int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if n := v.nodes[number]; n != nil {
		n.opened += by
	}
}

// sweepLocked lets go of what no folder has at any moment that a loss of power may bring back, and nobody has open.
func (v *volume) sweepLocked() {
	reached := map[*node]bool{}
	v.nodes[rootNumber].reach(reached)
	for number, n := range v.nodes {
		if !reached[n] && n.opened == 0 {
			delete(v.nodes, number)
			n.discard()
		}
	}
}

func (n *node) reach(reached map[*node]bool) {
	if reached[n] {
		return
	}
	reached[n] = true
	if n.entries == nil {
		return
	}
	for _, entries := range n.entries.moments {
		for _, child := range entries {
			child.reach(reached)
		}
	}
}

// discard takes a file's content off this machine's disk. Errors cost space in a temporary folder, and nothing else.
func (n *node) discard() {
	if n.content != nil {
		_ = n.content.inner.Close()
		_ = os.Remove(n.content.inner.Name())
	}
}

// free is the space that is left.
func (v *volume) free() int64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return max(0, v.sizeBytes-v.takenBytes-v.nodes[rootNumber].bytes(map[*node]bool{}))
}

// bytes counts files as long as they are, without regard to holes, and once however many names they have.
func (n *node) bytes(counted map[*node]bool) (sum int64) {
	if counted[n] {
		return 0
	}
	counted[n] = true
	if n.content != nil {
		return n.content.size.Load()
	}
	for _, child := range n.entries.now() {
		sum += child.bytes(counted)
	}
	return sum
}

// take has somebody else take all but some bytes.
func (v *volume) take(leaveBytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.takenBytes = max(0, v.sizeBytes-v.nodes[rootNumber].bytes(map[*node]bool{})-leaveBytes)
}

func (v *volume) giveBack() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.takenBytes = 0
}

// losePower takes everything back to what was fsynced, but for what luck spares.
func (v *volume) losePower(l luck) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	after := map[*node]*node{}
	if _, err := v.settle(v.nodes[rootNumber], l, after); err != nil {
		return err
	}
	for _, n := range v.nodes {
		if after[n] == nil {
			n.discard()
		}
	}
	clear(v.nodes)
	for _, n := range after {
		v.nodes[n.number] = n
	}
	return nil
}

// settle makes of a node, and of what is below it, what they are after a loss of power.
func (v *volume) settle(old *node, l luck, after map[*node]*node) (*node, error) {
	if n := after[old]; n != nil {
		return n, nil // it has two names, or was on its way from one folder to another, and is in both
	}
	n := &node{number: rootNumber, mode: old.mode, content: old.content}
	if old.number != rootNumber {
		v.last++
		n.number = v.last
	}
	after[old] = n
	if n.content != nil {
		return n, n.content.lose(l)
	}
	n.entries = newFolder()
	entries := old.entries.lose(l)
	for _, name := range slices.Sorted(maps.Keys(entries)) { // in order: luck is drawn by a seed
		child, err := v.settle(entries[name], l, after)
		if err != nil {
			return nil, err
		}
		n.entries.now()[name] = child
	}
	return n, nil
}

// export gives the files their names in a folder of this machine, and ends the volume.
func (v *volume) export(to string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := v.nodes[rootNumber].export(to)
	for _, n := range v.nodes {
		n.discard()
	}
	return errors.Join(err, os.Remove(v.store))
}

func (n *node) export(to string) error {
	if n.content != nil {
		return os.Link(n.content.inner.Name(), to) // one that is in two folders too
	}
	err := os.Mkdir(to, 0o700)
	for name, child := range n.entries.now() {
		err = errors.Join(err, child.export(filepath.Join(to, name)))
	}
	return err
}

// errnoOf is what the kernel is told of an error.
func errnoOf(err error) syscall.Errno {
	var errno syscall.Errno
	if err != nil && !errors.As(err, &errno) {
		return syscall.EIO
	}
	return errno
}
