//go:build unix

package arena

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// spillFileBytes is the usual size of a spill file. It bounds the dirty pages, which the kernel
	// cannot reclaim until it has written them.
	spillFileBytes = 16 << 20

	// arenaBytesMin is the amount that may always be allocated from the Arena, so that a node that
	// is low on memory for other reasons does not send its ordinary traffic to disk.
	arenaBytesMin = 32 << 20
)

// Spill implements store.Chunks, the allocator for the buffers (chunks) that hold message contents.
// It allocates from an Arena up to a limit, and beyond that from temporary files, whose pages the
// kernel can write out and reclaim. It is safe for concurrent use.
//
// Normally a snapshot frees chunks long before the limit, and a memory alarm stops publishers. But
// a short log entry can create far more content than it carries, for example by dead-lettering a
// backlog. A node that replays such entries can neither refuse them nor wait for a snapshot, which
// Raft takes only between entries. With a Spill, the node slows down to the speed of its disk.
//
// The same goes for the pages of records, which Spill provides as a store.PageSpiller.
type Spill struct {
	*Arena
	path string
	warn func(error)

	limitBytes   atomic.Int64 // limit for the Arena's LentBytes
	spilledBytes atomic.Int64

	pageHeadroomBytes atomic.Int64 // see SetPageHeadroom
	pageShortages     atomic.Uint64

	// mu guards the following fields. It is held while a file is written, which provides the
	// back-pressure.
	mu      sync.Mutex
	current *spillFile
	// Pages have their own files, because one that stays in use would keep a file of chunks.
	currentPages *spillFile
	files        map[*byte]*spillFile // by the first byte of each chunk
}

// spillFile is a mapped file without a name. Chunks are cut from it in order, and it is unmapped
// when the last one is freed.
type spillFile struct {
	memory []byte
	used   int
	chunks int
}

// NewSpill returns a Spill that creates its files in dir. It has no limit until SetHeadroom is
// called. If a file cannot be created, it calls warn and uses the Arena until the next SetHeadroom.
func NewSpill(dir string, warn func(error)) *Spill {
	s := &Spill{Arena: New(), path: filepath.Join(dir, "spill"), warn: warn, files: make(map[*byte]*spillFile)}
	s.limitBytes.Store(math.MaxInt64)
	s.pageHeadroomBytes.Store(math.MaxInt64)
	return s
}

// SetHeadroom sets how much more may be allocated from the Arena before chunks go to files.
// sizeBytes may be negative.
func (s *Spill) SetHeadroom(sizeBytes int64) {
	s.limitBytes.Store(max(s.Arena.Stats().LentBytes+sizeBytes, arenaBytesMin))
}

// SpilledBytes returns the size of the chunks and pages that are in files.
func (s *Spill) SpilledBytes() int64 { return s.spilledBytes.Load() }

// Alloc implements store.Chunks.
func (s *Spill) Alloc(sizeBytes int) []byte {
	if s.Arena.Stats().LentBytes+int64(sizeBytes) <= s.limitBytes.Load() {
		return s.Arena.Alloc(sizeBytes)
	}
	chunk, err := s.allocInFile(&s.current, sizeBytes)
	if err != nil {
		s.limitBytes.Store(math.MaxInt64)
		s.warn(err)
		return s.Arena.Alloc(sizeBytes)
	}
	return chunk
}

// allocInFile allocates from the file in current, which it replaces if that is full.
func (s *Spill) allocInFile(current **spillFile, sizeBytes int) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if full := *current; full != nil && len(full.memory)-full.used < sizeBytes {
		*current = nil
		if err := unix.Msync(full.memory, unix.MS_SYNC); err != nil {
			return nil, os.NewSyscallError("msync", err)
		}
	}
	if *current == nil {
		memory, err := mapTemporaryFile(s.path, max(sizeBytes, spillFileBytes))
		if err != nil {
			return nil, err
		}
		*current = &spillFile{memory: memory}
	}
	f := *current
	chunk := f.memory[f.used : f.used+sizeBytes : f.used+sizeBytes]
	f.used += sizeBytes
	f.chunks++
	s.files[&chunk[0]] = f
	s.spilledBytes.Add(int64(sizeBytes))
	return chunk, nil
}

// Free implements store.Chunks.
func (s *Spill) Free(chunk []byte) {
	if s.spilledBytes.Load() == 0 || !s.freeInFile(chunk) {
		s.Arena.Free(chunk)
	}
}

// freeInFile frees a chunk and returns true if the chunk is in a file.
func (s *Spill) freeInFile(chunk []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[&chunk[0]]
	if f == nil {
		return false
	}
	delete(s.files, &chunk[0])
	s.spilledBytes.Add(-int64(len(chunk)))
	if f.chunks--; f.chunks == 0 {
		if s.current == f {
			s.current = nil
		}
		if s.currentPages == f {
			s.currentPages = nil
		}
		if err := unix.Munmap(f.memory); err != nil {
			panic("arena: unmapping a spill file: " + err.Error())
		}
	}
	return true
}

// mapTemporaryFile creates a file, removes its name and maps it. It fills the file first, so that a
// full disk is an error here and not a fault when the memory is written.
func mapTemporaryFile(path string, sizeBytes int) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	err = os.Remove(path)
	zeros := make([]byte, unitBytes)
	for written := 0; written < sizeBytes && err == nil; written += len(zeros) {
		_, err = f.Write(zeros)
	}
	var memory []byte
	if err == nil {
		memory, err = unix.Mmap(int(f.Fd()), 0, sizeBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	_ = f.Close() // The mapping keeps the file, and nothing depends on its data being durable.
	return memory, nil
}
