package disk

import (
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pageBytes   = 4096 // unit in which the kernel writes
	sectorBytes = 512  // unit that a disk writes atomically
)

// file holds the current content of a file, and the data needed to revert it to its last fsync.
//
// Before a page is first modified, its old content is saved in memory until the next fsync. Memory
// use is therefore proportional to the unsynced data. Reads come from the backing file, and an
// fsync does not touch it.
type file struct {
	backing *os.File
	size    atomic.Int64 // written under mu
	// usedBytes is the volume's total, which includes size while the file has a name.
	usedBytes *atomic.Int64

	mu         sync.Mutex // guards the fields below and serializes changes to backing
	syncedSize int64      // size at the last fsync
	// syncedPages holds the content at the last fsync of each page that has changed since, by page
	// number. A nil value stands for zeros, as for a page beyond the old end of the file.
	syncedPages map[int64][]byte
	// cachedOnly holds the pages that a failed fsync left only in the kernel's cache, by page
	// number.
	cachedOnly map[int64][]byte
	modified   time.Time
	named      bool // a directory entry refers to the file
}

func newFile(backing *os.File, usedBytes *atomic.Int64) *file {
	return &file{
		backing: backing, usedBytes: usedBytes,
		syncedPages: map[int64][]byte{}, cachedOnly: map[int64][]byte{}, modified: time.Now(),
	}
}

func (f *file) setNamed(named bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.named {
		f.usedBytes.Add(-f.size.Load())
	}
	if named {
		f.usedBytes.Add(f.size.Load())
	}
	f.named = named
}

func (f *file) setSizeLocked(size int64) {
	before := f.size.Swap(size)
	if f.named {
		f.usedBytes.Add(size - before)
	}
}

// readAt reads from the backing file. The kernel asks only for pages that are not in its cache, so
// readAt also removes the pages from cachedOnly.
func (f *file) readAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p := at / pageBytes; len(f.cachedOnly) > 0 && p*pageBytes < at+int64(len(b)); p++ {
		delete(f.cachedOnly, p)
	}
	n, err := f.backing.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return n, err
}

func (f *file) writeAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.savePages(at, at+int64(len(b))); err != nil {
		return 0, err
	}
	n, err := f.backing.WriteAt(b, at)
	f.setSizeLocked(max(f.size.Load(), at+int64(n)))
	f.modified = time.Now()
	return n, err
}

func (f *file) modTime() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.modified
}

func (f *file) truncate(size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.savePages(size, min(f.size.Load(), f.syncedSize)); err != nil {
		return err
	}
	if err := f.backing.Truncate(size); err != nil {
		return err
	}
	f.setSizeLocked(size)
	f.modified = time.Now()
	return nil
}

// savePages saves the fsynced content of the pages in a byte range that is about to change.
func (f *file) savePages(from, to int64) error {
	for p := from / pageBytes; p*pageBytes < to; p++ {
		if _, known := f.syncedPages[p]; known {
			continue
		}
		var old []byte
		if p*pageBytes < f.syncedSize {
			var err error
			if old, err = f.readPage(p); err != nil {
				return err
			}
		}
		f.syncedPages[p] = old
		// The kernel writes the whole page, including what only its cache has.
		if now, ok := f.cachedOnly[p]; ok {
			delete(f.cachedOnly, p)
			if err := f.writePage(p, now, f.size.Load()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *file) readPage(p int64) ([]byte, error) {
	b := make([]byte, pageBytes)
	if _, err := f.backing.ReadAt(b, p*pageBytes); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b, nil
}

// writePage writes page p, but not beyond the offset end.
func (f *file) writePage(p int64, content []byte, end int64) error {
	if p*pageBytes >= end {
		return nil
	}
	_, err := f.backing.WriteAt(content[:min(pageBytes, end-p*pageBytes)], p*pageBytes)
	return err
}

// sync makes the current content durable.
func (f *file) sync() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.syncedPages)
	f.syncedSize = f.size.Load()
}

// failSync simulates a failed fsync by reverting the modified pages. It returns the pages that the
// kernel's cache must hold instead.
func (f *file) failSync() (map[int64][]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for p, old := range f.syncedPages {
		now, err := f.readPage(p)
		if err != nil {
			return nil, err
		}
		if old == nil {
			old = make([]byte, pageBytes)
		}
		if err := f.writePage(p, old, f.size.Load()); err != nil {
			return nil, err
		}
		f.cachedOnly[p] = now
	}
	clear(f.syncedPages)
	return maps.Clone(f.cachedOnly), nil
}

// losePower reverts the file to its last fsync, except for the sectors and the length that survive
// according to s.
func (f *file) losePower(s survival) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	size := f.syncedSize
	if s.survives() {
		size = f.size.Load()
	}
	// The pages are sorted so that a seed gives the same result every time.
	for _, p := range slices.Sorted(maps.Keys(f.syncedPages)) {
		if err := f.restorePage(p, size, s); err != nil {
			return err
		}
	}
	if err := f.backing.Truncate(size); err != nil {
		return err
	}
	f.setSizeLocked(size)
	f.syncedSize = size
	clear(f.syncedPages)
	clear(f.cachedOnly)
	return nil
}

// restorePage reverts the sectors of page p that do not survive.
func (f *file) restorePage(p, end int64, s survival) error {
	now, err := f.readPage(p)
	if err != nil {
		return err
	}
	old := make([]byte, pageBytes)
	copy(old, f.syncedPages[p])
	for offset := 0; offset < pageBytes; offset += sectorBytes {
		if s.survives() {
			copy(old[offset:offset+sectorBytes], now[offset:])
		}
	}
	return f.writePage(p, old, end)
}
