package guard

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Entries are nearly all that a busy node allocates, and what that costs grows with the heap: in collections, and in pages that are touched for the first time. So the
// memory of entries is used again:
//
//	free ── Buffer ──▶ lent ── StoreLogs ──▶ cached ── it is the oldest, applied and not pinned ──▶ free
//
// A buffer that goes any other way (its entry is refused, truncated, or still in use when it leaves the cache) is the collector's, like any other memory. Who reads an
// entry's Data must therefore be the one who applies it, or call Pin. Raft itself reads that of configurations alone, which have no such buffers.
const (
	bufferStep = 32 << 10 // capacities are multiples of it; smaller entries are too few bytes to matter
	bufferMost = 2 << 20
	lentMax    = 16 // that are remembered
)

// buffer is memory for the data of one entry after the other.
type buffer struct {
	data []byte       // of length 0
	pins atomic.Int32 // raised under the cache's lock, so that whoever holds that and finds none may free it
}

func (b *buffer) holds(data []byte) bool { return len(data) > 0 && &b.data[:1][0] == &data[0] }

// mayBeBuffer is false of what certainly is in no buffer.
func mayBeBuffer(data []byte) bool {
	return len(data) > 0 && cap(data)%bufferStep == 0 && cap(data) <= bufferMost
}

// bufferPool has the buffers that are not in the cache. Any goroutine.
type bufferPool struct {
	bound int // bytes that are free; 0: nothing is used again

	mu         sync.Mutex // guards what follows
	free, lent []*buffer  // the oldest first
	freeBytes  int
}

func (p *bufferPool) lend(size int) []byte {
	if size < bufferStep || size > min(bufferMost, p.bound) {
		return make([]byte, size)
	}
	b := p.takeFree(size)
	if b == nil {
		b = &buffer{data: make([]byte, 0, (size+bufferStep-1)/bufferStep*bufferStep)}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lent = append(p.lent, b); len(p.lent) > lentMax {
		p.lent = slices.Delete(p.lent, 0, 1)
	}
	return b.data[:size]
}

// takeFree takes the smallest that is large enough, unless nearly all of it would be wasted.
func (p *bufferPool) takeFree(size int) *buffer {
	p.mu.Lock()
	defer p.mu.Unlock()
	best, most := -1, 4*size
	for i, b := range p.free {
		if cap(b.data) >= size && cap(b.data) <= most {
			best, most = i, cap(b.data)
		}
	}
	if best < 0 {
		return nil
	}
	return p.removeFreeLocked(best)
}

func (p *bufferPool) removeFreeLocked(i int) *buffer {
	b := p.free[i]
	p.free, p.freeBytes = slices.Delete(p.free, i, i+1), p.freeBytes-cap(b.data)
	return b
}

// takeLent returns the buffer that was lent for some data, or nil.
func (p *bufferPool) takeLent(data []byte) *buffer {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, b := range p.lent {
		if b.holds(data) && mayBeBuffer(data) {
			p.lent = slices.Delete(p.lent, i, i+1)
			return b
		}
	}
	return nil
}

func (p *bufferPool) putFree(b *buffer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free, p.freeBytes = append(p.free, b), p.freeBytes+cap(b.data)
	for p.freeBytes > p.bound {
		p.removeFreeLocked(0)
	}
}

// pins are buffers that are being read.
type pins []*buffer

func (p pins) release() {
	for _, b := range p {
		b.pins.Add(-1)
	}
}

// Buffer returns memory of any content for the data of one command. Once that is stored, it is the store's.
func (s *LogStore) Buffer(size int) []byte { return s.cache.buffers.lend(size) }

// Pin keeps the data of entries that GetLog has returned as it is, until unpin is called. What may have been written over since is read again; if the log no longer
// has that, it is an error.
func (s *LogStore) Pin(entries []*raft.Log) (unpin func(), err error) {
	var held pins
	for _, l := range entries {
		if !mayBeBuffer(l.Data) {
			continue
		}
		index, term := l.Index, l.Term
		b, err := s.get(index, l)
		if b != nil {
			held = append(held, b)
		}
		if err == nil && l.Term != term {
			err = raft.ErrLogNotFound
		}
		if err != nil {
			held.release()
			return nil, fmt.Errorf("guard: entry %d of term %d, to be sent: %w", index, term, err)
		}
	}
	return held.release, nil
}
