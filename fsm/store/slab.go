package store

import (
	"math/bits"
	"slices"
)

const (
	pageShift   = 10
	pageRecords = 1 << pageShift
	pageWords   = pageRecords / 64
	maxPages    = 1 << (32 - pageShift)

	// maxEmptyPages limits the empty pages that are kept for reuse. Further ones are left to the
	// garbage collector.
	maxEmptyPages = 8
)

// slab is an allocator for fixed-size, pointer-free records. It stores them in pages, which are
// arrays of pageRecords records, and addresses each by a stable 32-bit index, its slot. Slot 0 is
// never allocated, so that 0 can mean none.
//
// Pages are copied on write. Each freeze starts a new epoch. While the slab is frozen, pages from
// an epoch before barrier are shared with the Frozen view, and mut copies such a page before its
// first change.
type slab[T any] struct {
	name        string
	recordBytes int
	pool        *pagePool

	pages  []*[pageRecords]T // nil for a released page
	epochs []uint32          // epoch in which each page was created or last changed
	meta   []pageMeta
	saved  []Block // each page's block in a data file; zero once it changes

	open    int32    // first page with a free slot, or -1
	vacant  []uint32 // numbers of the released pages
	empty   int      // allocated pages without a live record
	live    int
	epoch   uint32 // starts at 1, and increases with each freeze
	barrier uint32 // epoch at which the slab was frozen, or 0
}

// pageMeta is the allocation state of a page. Pages with a free slot form an unordered, doubly
// linked list.
type pageMeta struct {
	used       [pageWords]uint64
	next, prev int32
	live       uint16
	hint       uint16 // no word of used before this one has a free bit
}

func newSlab[T any](name string, recordBytes int) slab[T] {
	s := slab[T]{name: name, recordBytes: recordBytes, open: -1, epoch: 1}
	s.alloc() // reserve slot 0 permanently
	s.live = 0
	return s
}

// at returns a record for reading. The pointer may be stale after a call of mut for the same page.
func (s *slab[T]) at(slot uint32) *T {
	return &s.pages[slot>>pageShift][slot&(pageRecords-1)]
}

// mut returns a record for writing.
func (s *slab[T]) mut(slot uint32) *T {
	p := slot >> pageShift
	if s.epochs[p] < s.epoch {
		s.markDirty(p)
	}
	return &s.pages[p][slot&(pageRecords-1)]
}

// markDirty prepares a page for its first change in this epoch. It copies the page if a Frozen view
// shares it.
func (s *slab[T]) markDirty(p uint32) {
	if s.epochs[p] < s.barrier {
		copied := newPage[[pageRecords]T](s.pool)
		*copied = *s.pages[p]
		s.pool.retire(s.pages[p])
		s.pages[p] = copied
	}
	s.epochs[p], s.saved[p] = s.epoch, Block{}
}

// has reports whether a slot is allocated.
func (s *slab[T]) has(slot uint32) bool {
	p := slot >> pageShift
	return slot != 0 && int(p) < len(s.meta) && s.meta[p].used[slot>>6&(pageWords-1)]>>(slot&63)&1 == 1
}

// alloc allocates a slot. Its record is not cleared.
func (s *slab[T]) alloc() uint32 {
	if s.open < 0 {
		s.addPage()
	}
	p := uint32(s.open)
	m := &s.meta[p]
	w := m.hint
	for m.used[w] == ^uint64(0) {
		w++
	}
	b := bits.TrailingZeros64(^m.used[w])
	m.hint = w
	slot := p<<pageShift | uint32(w)<<6 | uint32(b)
	s.claim(slot)
	return slot
}

// claim marks a free slot of an allocated page as used.
func (s *slab[T]) claim(slot uint32) {
	p := slot >> pageShift
	m := &s.meta[p]
	m.used[slot>>6&(pageWords-1)] |= 1 << (slot & 63)
	if m.live == 0 {
		s.empty--
	}
	m.live++
	s.live++
	if m.live == pageRecords {
		s.unlink(p)
	}
}

func (s *slab[T]) free(slot uint32) {
	if !s.has(slot) {
		panic("store: freeing a slot twice among the " + s.name)
	}
	p := slot >> pageShift
	if s.epochs[p] < s.epoch {
		s.markDirty(p)
	}
	m := &s.meta[p]
	w := uint16(slot >> 6 & (pageWords - 1))
	m.used[w] &^= 1 << (slot & 63)
	m.hint = min(m.hint, w)
	if m.live == pageRecords {
		s.link(p)
	}
	m.live--
	s.live--
	if m.live == 0 {
		s.empty++
		if s.empty > maxEmptyPages {
			s.dropPage(p)
		}
	}
}

func (s *slab[T]) addPage() {
	var p uint32
	if n := len(s.vacant); n > 0 {
		p = s.vacant[n-1]
		s.vacant = s.vacant[:n-1]
	} else {
		if len(s.pages) == maxPages {
			panic("store: 2^32 " + s.name + " are in use, the most that slots can number")
		}
		p = s.grow()
	}
	s.openPage(p)
}

// grow adds a page number without allocating the page's memory, and returns the number.
func (s *slab[T]) grow() uint32 {
	s.pages = append(s.pages, nil)
	s.epochs = append(s.epochs, 0)
	s.meta = append(s.meta, pageMeta{})
	s.saved = append(s.saved, Block{})
	return uint32(len(s.pages) - 1)
}

func (s *slab[T]) openPage(p uint32) {
	s.pages[p] = newPage[[pageRecords]T](s.pool)
	s.epochs[p] = s.epoch
	s.empty++
	s.link(p)
}

func (s *slab[T]) dropPage(p uint32) {
	s.unlink(p)
	s.pool.retire(s.pages[p])
	s.pages[p] = nil
	s.meta[p].hint = 0
	s.vacant = append(s.vacant, p)
	s.empty--
}

func (s *slab[T]) link(p uint32) {
	m := &s.meta[p]
	m.next, m.prev = s.open, -1
	if s.open >= 0 {
		s.meta[s.open].prev = int32(p)
	}
	s.open = int32(p)
}

func (s *slab[T]) unlink(p uint32) {
	m := &s.meta[p]
	if m.next >= 0 {
		s.meta[m.next].prev = m.prev
	}
	if m.prev >= 0 {
		s.meta[m.prev].next = m.next
	} else {
		s.open = m.next
	}
}

// appendSlots appends the allocated slots of page p, except for slot 0.
func (m *pageMeta) appendSlots(slots []uint32, p uint32) []uint32 {
	return appendSlots(slots, p, &m.used)
}

func appendSlots(slots []uint32, p uint32, used *[pageWords]uint64) []uint32 {
	for w, word := range used {
		for ; word != 0; word &= word - 1 {
			slot := p<<pageShift | uint32(w)<<6 | uint32(bits.TrailingZeros64(word))
			if slot != 0 {
				slots = append(slots, slot)
			}
		}
	}
	return slots
}

// freeze makes the current pages immutable and returns them.
func (s *slab[T]) freeze() frozenSlab[T] {
	s.epoch++
	s.barrier = s.epoch
	f := frozenSlab[T]{pages: slices.Clone(s.pages), used: make([][pageWords]uint64, len(s.meta)), saved: slices.Clone(s.saved)}
	for p := range s.meta {
		f.used[p] = s.meta[p].used
	}
	return f
}

// markSaved records the blocks to which f was saved, for the pages that have not changed since the
// freeze.
func (s *slab[T]) markSaved(f *frozenSlab[T]) {
	for p, block := range f.saved {
		if s.epochs[p] < s.barrier {
			s.saved[p] = block
		}
	}
}

// unsaved returns the number of records in pages that are not in a data file.
func (s *slab[T]) unsaved() (records int64) {
	for p := range s.saved {
		if s.saved[p].File == 0 {
			records += int64(s.meta[p].live)
		}
	}
	return records
}

func (s *slab[T]) thaw() { s.barrier = 0 }

func (s *slab[T]) memoryBytes() int64 {
	const metaBytes = pageRecords/8 + 12 + 8 + 4 + 16
	pages := len(s.pages)
	return int64(pages-len(s.vacant))*pageRecords*int64(s.recordBytes) + int64(pages)*metaBytes
}

// frozenSlab is a read-only view of a slab at one point in time.
type frozenSlab[T any] struct {
	pages []*[pageRecords]T
	used  [][pageWords]uint64 // allocation bitmap of each page
	saved []Block
}

// has reports whether a slot is in use. Any number is valid.
func (f *frozenSlab[T]) has(slot uint32) bool {
	p, i := slot>>pageShift, slot%pageRecords
	return slot != 0 && int(p) < len(f.used) && f.used[p][i/64]&(1<<(i%64)) != 0
}

func (f *frozenSlab[T]) at(slot uint32) *T {
	return &f.pages[slot>>pageShift][slot&(pageRecords-1)]
}
