package store

import (
	"cmp"
	"encoding/binary"
	"io"
	"slices"
)

// Rewrite writes the same kind of stream as Save, but refers to no earlier file. Save writes whole
// chunks, including their dead space. Rewrite packs the live contents into new chunks instead, so
// that nothing of a freed message is written.
//
// It needs one chunk of memory, and 12 bytes per message. It does not verify the contents, whose
// records keep their checksums. It may be called once per view, and Offload cannot follow it.
func (f *Frozen) Rewrite(w io.Writer, files BlockWriter) (int64, error) {
	if f.thawed {
		panic("store: Rewrite of a view that was thawed")
	}
	s := saver{files: newFilesOnly{files}, out: newSectionWriter(w)}
	s.writeHead(f)
	p := packer{saver: &s}
	locations := make([]location, f.messageSlots)
	for _, slot := range f.messagesInStoredOrder() {
		locations[slot] = p.add(f.storedWithHeader(slot))
	}
	p.finish()
	s.writeRecords(f, func(b []byte, slots []uint32) []byte {
		return f.appendMessagesAt(b, slots, func(slot uint32) location { return locations[slot] })
	})
	return s.out.written, s.out.err
}

// newFilesOnly is a FileWriter for a snapshot that has no file of an earlier one.
type newFilesOnly struct{ BlockWriter }

func (newFilesOnly) Has(uint32) bool { return false }

// messagesInStoredOrder returns the slots of all messages, sorted by chunk and offset. Each old
// chunk is then read once, and messages that arrived together stay together.
func (f *Frozen) messagesInStoredOrder() (slots []uint32) {
	for p := range f.messages.used {
		slots = appendSlots(slots, uint32(p), &f.messages.used[p])
	}
	slices.SortFunc(slots, func(a, b uint32) int {
		x, y := f.locationOf(a), f.locationOf(b)
		return cmp.Or(cmp.Compare(x.chunk, y.chunk), cmp.Compare(x.offset, y.offset))
	})
	return slots
}

// storedWithHeader returns the bytes that a message takes in its chunk.
func (f *Frozen) storedWithHeader(slot uint32) []byte {
	r := f.messages.at(slot)
	return f.chunks[r.chunk].data[r.offset:][:contentHeaderBytes+r.sizeBytes()]
}

// packer writes contents to new chunks, by the rules of chunkHeap.reserve.
type packer struct {
	*saver
	blocks     []Block // by chunk number
	open       []byte  // the chunk that is being filled; empty if there is none
	openNumber uint32
}

// add stores a content with its header, and returns its new location.
func (p *packer) add(content []byte) location {
	if len(content) > ChunkBytes/4 {
		p.blocks = append(p.blocks, p.append(content))
		return location{chunk: uint32(len(p.blocks) - 1)}
	}
	if len(p.open)+len(content) > ChunkBytes {
		p.closeChunk()
	}
	if len(p.open) == 0 {
		p.openNumber = uint32(len(p.blocks))
		p.blocks = append(p.blocks, Block{})
	}
	at := location{chunk: p.openNumber, offset: uint32(len(p.open))}
	p.open = append(p.open, content...)
	return at
}

func (p *packer) closeChunk() {
	if len(p.open) > 0 {
		p.blocks[p.openNumber] = p.append(p.open)
		p.open = p.open[:0]
	}
}

// finish writes the last chunk, and adds the list of all chunks to the stream.
func (p *packer) finish() {
	p.closeChunk()
	p.out.write(binary.AppendUvarint(nil, uint64(len(p.blocks))))
	for _, b := range p.blocks {
		p.writeBlockRef(b)
	}
}
