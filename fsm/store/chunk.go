package store

import "encoding/binary"

// ChunkBytes is the usual size of a chunk. A chunk is a block of memory that stores contents back
// to back, and a content is the exchange, routing key, properties and body of one message. A
// content that needs more than a quarter of ChunkBytes gets a chunk of its own.
const ChunkBytes = 256 << 10

// Chunks allocates the memory for message contents.
type Chunks interface {
	Alloc(sizeBytes int) []byte // has length sizeBytes, and need not be zeroed
	Free(chunk []byte)
}

// HeapChunks implements Chunks on the Go heap, for tests and tools.
type HeapChunks struct{}

// Alloc implements Chunks.
func (HeapChunks) Alloc(sizeBytes int) []byte { return make([]byte, sizeBytes) }

// Free implements Chunks.
func (HeapChunks) Free([]byte) {}

// contentHeaderBytes is the size of the header before each content in a chunk. The header holds the
// message's slot (the index of its record) and the content's length in 32 bits each, so that
// Compact can find the message that owns the content.
const contentHeaderBytes = 8

const noChunk = ^uint32(0)

// chunkHeap stores message contents in chunks. A content is live until it is released, and then
// remains as dead space. A chunk is append-only until its last content is released, which lets a
// Frozen view read it while the store keeps changing.
type chunkHeap struct {
	source Chunks
	chunks []chunk  // by chunk number; data is nil if vacant
	vacant []uint32 // chunk numbers that can be reused

	// fresh and moved are the two chunks that are open for appending. fresh receives new contents,
	// and moved receives those that Compact relocates. A relocated content is likely to be
	// long-lived, and would be relocated again and again if it were mixed with new ones.
	fresh, moved uint32

	// sparseFirst and sparseLast are the ends of the list of closed chunks that are less than half
	// live. The list is in the order in which they became sparse, so the first chunk has had the
	// most time to empty by itself.
	sparseFirst, sparseLast uint32
	sparseDeadBytes         int64 // total dead bytes in the sparse chunks
	minDeadBytes            int64 // defaultMinDeadBytes, except in tests

	// retired holds unused chunks that a Frozen view may still read. Thaw frees them.
	retired [][]byte

	contentBytes   int64 // live bytes, without headers
	allocatedBytes int64 // from source, including retired chunks
	mappedBytes    int64 // chunks that are in data files
	// epoch starts at 1, and increases with each freeze.
	epoch   uint32
	barrier uint32 // chunks from earlier epochs are pinned; 0 if not frozen
}

type chunk struct {
	data     []byte
	used     uint32 // bytes appended
	live     uint32 // live bytes, including headers
	contents uint32 // number of live contents
	scanned  uint32 // offset up to which Compact has evacuated the chunk
	epoch    uint32 // epoch in which the chunk was allocated

	block Block // set if data is mapped from a data file
	// corrupt is set if the block failed its checksum. The headers then cannot be trusted, and the
	// contents wait for Rewrite.
	corrupt bool

	sparse     bool
	next, prev uint32 // neighbors in the sparse list, or noChunk
}

func newChunkHeap(source Chunks) chunkHeap {
	return chunkHeap{source: source, fresh: noChunk, moved: noChunk, sparseFirst: noChunk, sparseLast: noChunk, minDeadBytes: defaultMinDeadBytes, epoch: 1}
}

// reserve allocates space for a content of sizeBytes and writes its header. open is &c.fresh or
// &c.moved.
func (c *chunkHeap) reserve(open *uint32, owner Message, sizeBytes int) (number, offset uint32, content []byte) {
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

func (c *chunkHeap) content(number, offset, sizeBytes uint32) []byte {
	from := offset + contentHeaderBytes
	return c.chunks[number].data[from : from+sizeBytes : from+sizeBytes]
}

func (c *chunkHeap) replaceOpen(open *uint32) {
	old := *open
	*open = c.add(ChunkBytes)
	if old != noChunk {
		c.dropOrMarkSparse(old)
	}
}

func (c *chunkHeap) add(sizeBytes int) uint32 {
	k := chunk{data: c.source.Alloc(sizeBytes), epoch: c.epoch}
	c.allocatedBytes += int64(sizeBytes)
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

// release frees a live content of the given size in a chunk.
func (c *chunkHeap) release(number, sizeBytes uint32) {
	k := &c.chunks[number]
	k.live -= sizeBytes + contentHeaderBytes
	k.contents--
	c.contentBytes -= int64(sizeBytes)
	if k.sparse {
		c.sparseDeadBytes += int64(sizeBytes + contentHeaderBytes)
	}
	if number == c.fresh || number == c.moved {
		if k.contents == 0 && !c.pinned(k) {
			k.used = 0 // reuse memory that is still in the CPU cache
		}
		return
	}
	c.dropOrMarkSparse(number)
}

// dropOrMarkSparse frees a closed chunk if it is empty, or adds it to the sparse list if it has
// become sparse.
func (c *chunkHeap) dropOrMarkSparse(number uint32) {
	k := &c.chunks[number]
	switch {
	case k.contents == 0:
		c.drop(number)
	case !k.sparse && k.isSparse():
		c.listSparse(number)
	}
}

func (k *chunk) isSparse() bool { return int(k.live) < len(k.data)/2 && !k.corrupt }

func (k *chunk) inFile() bool { return k.block.File != 0 }

func (k *chunk) deadBytes() int64 { return int64(len(k.data)) - int64(k.live) }

func (c *chunkHeap) listSparse(number uint32) {
	k := &c.chunks[number]
	k.sparse, k.prev, k.next = true, c.sparseLast, noChunk
	if c.sparseLast != noChunk {
		c.chunks[c.sparseLast].next = number
	} else {
		c.sparseFirst = number
	}
	c.sparseLast = number
	c.sparseDeadBytes += k.deadBytes()
}

func (c *chunkHeap) unlistSparse(number uint32) {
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
	c.sparseDeadBytes -= k.deadBytes()
}

func (c *chunkHeap) drop(number uint32) {
	k := &c.chunks[number]
	if k.sparse {
		c.unlistSparse(number)
	}
	c.freeMemory(k)
	*k = chunk{}
	c.vacant = append(c.vacant, number)
}

// freeMemory frees a chunk's memory, or defers that until Thaw if the chunk is pinned.
func (c *chunkHeap) freeMemory(k *chunk) {
	switch {
	case k.inFile():
		c.mappedBytes -= int64(len(k.data))
	case c.pinned(k):
		c.retired = append(c.retired, k.data)
	default:
		c.allocatedBytes -= int64(len(k.data))
		c.source.Free(k.data)
	}
}

// pinned reports whether a Frozen view may read the chunk.
func (c *chunkHeap) pinned(k *chunk) bool { return k.epoch < c.barrier }

// frozenChunk is a Frozen view's record of a chunk.
type frozenChunk struct {
	data  []byte // the used part, or nil if there are no contents
	block Block
	open  bool // the store may append more

	hasDead bool // data includes dead contents
}

// freeze pins the current chunks and returns them, indexed by chunk number.
func (c *chunkHeap) freeze() []frozenChunk {
	c.epoch++
	c.barrier = c.epoch
	frozen := make([]frozenChunk, len(c.chunks))
	for i := range c.chunks {
		if k := &c.chunks[i]; k.contents > 0 {
			frozen[i] = frozenChunk{data: k.data[:k.used], block: k.block, open: uint32(i) == c.fresh || uint32(i) == c.moved}
			frozen[i].hasDead = k.live < k.used
		}
	}
	return frozen
}

func (c *chunkHeap) thaw() {
	c.barrier = 0
	for _, data := range c.retired {
		c.allocatedBytes -= int64(len(data))
		c.source.Free(data)
	}
	c.retired = nil
	for _, open := range []uint32{c.fresh, c.moved} {
		if open != noChunk && c.chunks[open].contents == 0 {
			c.chunks[open].used = 0
		}
	}
}

func (c *chunkHeap) freeAll() {
	c.thaw()
	for i := range c.chunks {
		if c.chunks[i].data != nil && !c.chunks[i].inFile() {
			c.source.Free(c.chunks[i].data)
		}
	}
	*c = newChunkHeap(c.source)
}
