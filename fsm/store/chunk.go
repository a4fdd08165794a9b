package store

import "encoding/binary"

// ChunkBytes is the size of the chunks that many contents share. A content that needs more than a quarter of it has a chunk of its own.
const ChunkBytes = 256 << 10

// Chunks lends memory for message contents.
type Chunks interface {
	Alloc(sizeBytes int) []byte // zeroed or not; len == sizeBytes
	Free(chunk []byte)
}

// HeapChunks is Chunks on the Go heap, for tests and tools.
type HeapChunks struct{}

// Alloc implements Chunks.
func (HeapChunks) Alloc(sizeBytes int) []byte { return make([]byte, sizeBytes) }

// Free implements Chunks.
func (HeapChunks) Free([]byte) {}

// Every content in a chunk follows a header, so that Compact finds the message that owns it: message slot and content length, 32 bits each.
const contentHeaderBytes = 8

const noChunk = ^uint32(0)

// contents is the chunk memory. Within a chunk, memory is only ever appended, until the last content of the chunk is gone: that is what
// lets a Frozen view read while the store goes on.
type contents struct {
	source Chunks
	chunks []chunk  // by number; data is nil where vacant
	vacant []uint32 // numbers to use again

	// Two chunks are open for appending. What Compact moves has outlived its neighbours and will outlive new contents too; among them it
	// would be moved again and again.
	fresh, moved uint32

	// Closed chunks that are less than half live, in the order in which they came to be so: the first have had the longest time to go.
	sparseFirst, sparseLast uint32
	sparseDead              int64 // bytes in them that are not live
	deadMin                 int64 // sparseDeadMin, but in tests

	retired [][]byte // no longer used, but a Frozen view may read them: freed at Thaw

	contentBytes int64 // live, without headers
	heldBytes    int64 // from source, retired included
	mappedBytes  int64 // of chunks that lie in files
	epoch        uint32
	barrier      uint32 // chunks born before this epoch are pinned; 0 for none
}

type chunk struct {
	data     []byte
	used     uint32 // bytes appended
	live     uint32 // of them live, headers included
	contents uint32 // live contents
	scanned  uint32 // Compact has dealt with what is below
	epoch    uint32 // of birth

	block   Block // where data lies, if it is part of a file and not from Chunks
	damaged bool  // in that file: its headers say nothing, and it waits for Rewrite

	sparse     bool
	next, prev uint32 // sparse neighbours, or noChunk
}

func newContents(source Chunks) contents {
	return contents{source: source, fresh: noChunk, moved: noChunk, sparseFirst: noChunk, sparseLast: noChunk, deadMin: sparseDeadMin, epoch: 1}
}

// reserve makes room for a content of sizeBytes, in the chunk open for its kind (&c.fresh or &c.moved), and writes the header.
func (c *contents) reserve(open *uint32, owner Message, sizeBytes int) (number, offset uint32, content []byte) {
	need := uint32(sizeBytes + contentHeaderBytes)
	if need > ChunkBytes/4 {
		number = c.add(int(need))
	} else {
		if *open == noChunk || ChunkBytes-c.chunks[*open].used < need {
			c.replaceOpen(open)
		}
		number = *open
	}
	k := &c.chunks[number]
	offset = k.used
	k.used += need
	k.live += need
	k.contents++
	c.contentBytes += int64(sizeBytes)
	b := k.data[offset : offset+need : offset+need]
	binary.LittleEndian.PutUint32(b, uint32(owner))
	binary.LittleEndian.PutUint32(b[4:], uint32(sizeBytes))
	return number, offset, b[contentHeaderBytes:]
}

func (c *contents) content(number, offset, sizeBytes uint32) []byte {
	from := offset + contentHeaderBytes
	return c.chunks[number].data[from : from+sizeBytes : from+sizeBytes]
}

func (c *contents) replaceOpen(open *uint32) {
	old := *open
	*open = c.add(ChunkBytes)
	if old != noChunk {
		c.review(old)
	}
}

func (c *contents) add(sizeBytes int) uint32 {
	k := chunk{data: c.source.Alloc(sizeBytes), epoch: c.epoch}
	c.heldBytes += int64(sizeBytes)
	if n := len(c.vacant); n > 0 {
		number := c.vacant[n-1]
		c.vacant = c.vacant[:n-1]
		c.chunks[number] = k
		return number
	}
	if uint64(len(c.chunks)) >= uint64(noChunk) {
		panic("store: 2^32-1 chunks are in use, the most that can be numbered")
	}
	c.chunks = append(c.chunks, k)
	return uint32(len(c.chunks) - 1)
}

// release gives up a live content.
func (c *contents) release(number, sizeBytes uint32) {
	k := &c.chunks[number]
	k.live -= sizeBytes + contentHeaderBytes
	k.contents--
	c.contentBytes -= int64(sizeBytes)
	if k.sparse {
		c.sparseDead += int64(sizeBytes + contentHeaderBytes)
	}
	if number == c.fresh || number == c.moved {
		if k.contents == 0 && !c.pinned(k) {
			k.used = 0 // start over in memory that is warm
		}
		return
	}
	c.review(number)
}

// review decides what becomes of a closed chunk.
func (c *contents) review(number uint32) {
	k := &c.chunks[number]
	switch {
	case k.contents == 0:
		c.drop(number)
	case !k.sparse && k.isSparse():
		c.listSparse(number)
	}
}

func (k *chunk) isSparse() bool { return int(k.live) < len(k.data)/2 && !k.damaged }

func (k *chunk) inFile() bool { return k.block.File != 0 }

func (k *chunk) deadBytes() int64 { return int64(len(k.data)) - int64(k.live) }

func (c *contents) listSparse(number uint32) {
	k := &c.chunks[number]
	k.sparse, k.prev, k.next = true, c.sparseLast, noChunk
	if c.sparseLast != noChunk {
		c.chunks[c.sparseLast].next = number
	} else {
		c.sparseFirst = number
	}
	c.sparseLast = number
	c.sparseDead += k.deadBytes()
}

func (c *contents) unlistSparse(number uint32) {
	k := &c.chunks[number]
	if k.next != noChunk {
		c.chunks[k.next].prev = k.prev
	} else {
		c.sparseLast = k.prev
	}
	if k.prev != noChunk {
		c.chunks[k.prev].next = k.next
	} else {
		c.sparseFirst = k.next
	}
	k.sparse = false
	c.sparseDead -= k.deadBytes()
}

func (c *contents) drop(number uint32) {
	k := &c.chunks[number]
	if k.sparse {
		c.unlistSparse(number)
	}
	c.giveUp(k)
	*k = chunk{}
	c.vacant = append(c.vacant, number)
}

// giveUp lets a chunk's memory go.
func (c *contents) giveUp(k *chunk) {
	switch {
	case k.inFile():
		c.mappedBytes -= int64(len(k.data))
	case c.pinned(k):
		c.retired = append(c.retired, k.data)
	default:
		c.heldBytes -= int64(len(k.data))
		c.source.Free(k.data)
	}
}

// pinned tells whether a Frozen view may read the chunk.
func (c *contents) pinned(k *chunk) bool { return k.epoch < c.barrier }

// frozenChunk is a chunk as a Frozen view has it.
type frozenChunk struct {
	data  []byte // the part that is used; nil where it has no contents
	block Block
	open  bool // more may be appended
}

// freeze pins the present chunks and returns them by number.
func (c *contents) freeze() []frozenChunk {
	c.epoch++
	c.barrier = c.epoch
	frozen := make([]frozenChunk, len(c.chunks))
	for i := range c.chunks {
		if k := &c.chunks[i]; k.contents > 0 {
			frozen[i] = frozenChunk{data: k.data[:k.used], block: k.block, open: uint32(i) == c.fresh || uint32(i) == c.moved}
		}
	}
	return frozen
}

func (c *contents) thaw() {
	c.barrier = 0
	for _, data := range c.retired {
		c.heldBytes -= int64(len(data))
		c.source.Free(data)
	}
	c.retired = nil
	for _, open := range []uint32{c.fresh, c.moved} {
		if open != noChunk && c.chunks[open].contents == 0 {
			c.chunks[open].used = 0
		}
	}
}

func (c *contents) freeAll() {
	c.thaw()
	for i := range c.chunks {
		if c.chunks[i].data != nil && !c.chunks[i].inFile() {
			c.source.Free(c.chunks[i].data)
		}
	}
	*c = newContents(c.source)
}
