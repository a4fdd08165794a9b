package store

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Version 2 of the snapshot stream is used when the store has a backlog. Chunks (blocks of message
// contents) and pages (arrays of fixed-size records) are stored as blocks in the caller's data
// files, and the stream only refers to them. A block is written once, and later snapshots reuse it
// until its page changes or its chunk is freed. A snapshot therefore writes only what has changed.
// A record keeps its slot, which is its position in the pages, because chunk headers and other
// records refer to them, so this encoding differs between replicas.
//
//	stream  = "TMQM" | 2 (byte) | blocks of chunks | blocks of message pages
//	          | blocks of entry pages | digest Hi, Lo (uint64 each)
//	blocks  = count | block..., indexed by chunk or page number
//	block   = 0 for none, or: file | offset | length | CRC-32C (uint32)
//	chunk   = content..., including dead ones, which may be zeros
//	content = message slot | length (both uint32, little endian)
//	          | exchange | key | properties | body
//	page    = bitmap of the 1024 slots (16 uint64, lowest bit first) | a record per used slot
//	message = Δ chunk | Δ offset | exchange length (byte) | key length (byte)
//	          | properties length | body length | CRC-32C (uint32)
//	entry   = Δ queue serial | Δ message slot | Δ index
//	          | the fields that appendEntry writes (encode.go)
//
// Δ is the difference from the previous record in the page, as a zigzag varint.
//
// Version 3 is written instead while messages share bodies (share.go). Its only difference is that
// the record of such a message has baseMark plus the slot of the message that owns the body in
// place of the body length. Blocks that were written for version 2 therefore stay valid.
const (
	streamVersionSaved   = 2
	streamVersionSharing = 3

	baseMark = 1 << 32
)

// savedRecordBytes is the approximate size of a record in a data file.
const savedRecordBytes = 12

// Block is a range of bytes in a data file, with its checksum. File numbers start at 1, so the zero
// Block means none.
type Block struct{ File, Offset, Bytes, CRC uint32 }

// Matches reports whether data has the block's checksum.
func (b Block) Matches(data []byte) bool { return crc32c.Sum(data) == b.CRC }

// Files maps the numbers of a snapshot's data files to their read-only contents.
type Files map[uint32][]byte

// at returns a block's data, or nil if the block is empty or not within its file.
func (f Files) at(b Block) []byte {
	file, end := f[b.File], uint64(b.Offset)+uint64(b.Bytes)
	if b.Bytes == 0 || end > uint64(len(file)) {
		return nil
	}
	return file[b.Offset:end:end]
}

// FileWriter writes the data files of a snapshot. It must never reuse a file number that the Store
// has seen.
type FileWriter interface {
	// Has reports whether a file of an earlier snapshot is also part of this one. Live blocks in
	// other files are written again.
	Has(file uint32) bool
	BlockWriter
}

// BlockWriter writes new data files.
type BlockWriter interface {
	// Append writes a block and returns its location. It does not retain the block.
	Append(block []byte) (file, offset uint32, err error)
}

// UnsavedBytes estimates how much Save would write to data files. Its cost is proportional to the
// number of slab pages.
func (s *Store) UnsavedBytes() int64 {
	return s.contents.allocatedBytes + savedRecordBytes*(s.messages.unsaved()+s.entries.unsaved()) + s.keys.unsavedBytes()
}

// FileUse returns, for each data file of earlier snapshots, how many of its bytes f needs.
func (f *Frozen) FileUse() map[uint32]int64 {
	use := map[uint32]int64{}
	for i := range f.chunks {
		use[f.chunks[i].block.File] += int64(f.chunks[i].block.Bytes)
	}
	for _, pages := range [][]Block{f.keys.records.saved, f.messages.saved, f.entries.saved} {
		for _, b := range pages {
			use[b.File] += int64(b.Bytes)
		}
	}
	delete(use, 0)
	return use
}

// Save writes the blocks that files does not have yet, and writes to w a stream that refers to all
// blocks. It may be called once per view. It returns ErrChanged if a chunk that it copies from an
// older file is corrupt.
func (f *Frozen) Save(w io.Writer, files FileWriter) (int64, error) {
	if f.thawed {
		panic("store: Save of a view that was thawed")
	}
	s := saver{files: files, out: newSectionWriter(w)}
	s.writeHead(f)
	s.writeChunks(f)
	s.writeRecords(f, f.appendMessages)
	f.saved = s.out.err == nil
	return s.out.written, s.out.err
}

// saver is the state of one call of Save or Rewrite. The first error is kept in out.
type saver struct {
	files   FileWriter
	out     *sectionWriter
	scratch []byte
	chunk   []byte // buffer for writeChunk
}

// writeHead writes the part of the stream that precedes the chunks.
func (s *saver) writeHead(f *Frozen) {
	switch {
	case f.keys.present():
		s.out.write(f.keys.appendIndexes(append([]byte(streamMagic), streamVersionSavedKeyed)))
		s.writePages(f.keys.records.used, f.keys.records.saved, f.keys.appendKeys)
	case f.sharing:
		s.out.write(append([]byte(streamMagic), streamVersionSharing))
	default:
		s.out.write(append([]byte(streamMagic), streamVersionSaved))
	}
}

// writeRecords writes the part of the stream that follows the chunks.
func (s *saver) writeRecords(f *Frozen, appendMessages func(b []byte, slots []uint32) []byte) {
	s.writePages(f.messages.used, f.messages.saved, appendMessages)
	s.writePages(f.entries.used, f.entries.saved, f.appendEntries)
	s.out.write(appendDigest(nil, f.digest))
	s.out.flush()
}

func (s *saver) writeChunks(f *Frozen) {
	s.out.write(binary.AppendUvarint(nil, uint64(len(f.chunks))))
	for i := range f.chunks {
		k := &f.chunks[i]
		if s.out.err == nil && k.data != nil && !s.files.Has(k.block.File) {
			s.writeChunk(f, uint32(i))
		}
		s.writeBlockRef(k.block)
	}
}

// writeChunk writes a chunk to a new file, with zeros in place of its dead contents.
func (s *saver) writeChunk(f *Frozen, number uint32) {
	k := &f.chunks[number]
	if old := k.block; old.File != 0 && !old.Matches(k.data) {
		s.out.err = fmt.Errorf("%w: %d bytes at offset %d of file %d", ErrChanged, old.Bytes, old.Offset, old.File)
		return
	}
	data := k.data
	if k.hasDead {
		s.chunk = f.withoutRemnants(s.chunk, number)
		data = s.chunk
	}
	k.block = s.append(data)
}

func (s *saver) writePages(used [][pageWords]uint64, saved []Block, appendRecords func(b []byte, slots []uint32) []byte) {
	s.out.write(binary.AppendUvarint(nil, uint64(len(used))))
	var page []byte
	var slots []uint32
	for p := range used {
		if !s.files.Has(saved[p].File) {
			if slots = appendSlots(slots[:0], uint32(p), &used[p]); len(slots) > 0 {
				page = page[:0]
				for _, word := range used[p] {
					page = binary.BigEndian.AppendUint64(page, word)
				}
				page = appendRecords(page, slots)
				saved[p] = s.append(page)
			}
		}
		s.writeBlockRef(saved[p])
	}
}

func (s *saver) append(data []byte) (b Block) {
	if s.out.err == nil {
		b.Bytes, b.CRC = uint32(len(data)), crc32c.Sum(data)
		b.File, b.Offset, s.out.err = s.files.Append(data)
	}
	return b
}

func (s *saver) writeBlockRef(b Block) {
	s.scratch = binary.AppendUvarint(s.scratch[:0], uint64(b.File))
	if b.File != 0 {
		s.scratch = binary.AppendUvarint(binary.AppendUvarint(s.scratch, uint64(b.Offset)), uint64(b.Bytes))
		s.scratch = binary.BigEndian.AppendUint32(s.scratch, b.CRC)
	}
	s.out.write(s.scratch)
}

func (f *Frozen) appendMessages(b []byte, slots []uint32) []byte {
	return f.appendMessagesAt(b, slots, f.locationOf)
}

// location says where the bytes of a message are.
type location struct{ chunk, offset uint32 }

func (f *Frozen) locationOf(slot uint32) location {
	r := f.messages.at(slot)
	return location{r.chunk, r.offset}
}

func (f *Frozen) appendMessagesAt(b []byte, slots []uint32, locate func(slot uint32) location) []byte {
	var chunk, offset delta
	for _, slot := range slots {
		r, at := f.messages.at(slot), locate(slot)
		b = chunk.append(b, uint64(at.chunk))
		b = offset.append(b, uint64(at.offset))
		if r.base != 0 {
			b = r.appendTo(b, baseMark+uint64(r.base))
		} else {
			b = r.appendTo(b, uint64(r.bodyBytes))
		}
	}
	return b
}

func (f *Frozen) appendEntries(b []byte, slots []uint32) []byte {
	var queue, message, index delta
	for _, slot := range slots {
		r := f.entries.at(slot)
		b = queue.append(b, f.queues[r.queue])
		b = message.append(b, uint64(r.message))
		b = index.append(b, r.index)
		b = f.appendEntry(b, Entry(slot), 0)
	}
	return b
}

// delta encodes or decodes a series of numbers as differences. Its value is the previous number.
type delta uint64

func (d *delta) append(b []byte, n uint64) []byte {
	b = binary.AppendVarint(b, int64(n-uint64(*d)))
	*d = delta(n)
	return b
}

func (d *delta) read(in *sectionReader) uint64 {
	*d += delta(in.varint())
	return uint64(*d)
}

// Offload replaces the Store's in-memory chunks and older data files with the files that f was
// saved to. Call it directly before Thaw, which frees those chunks. It changes nothing observable.
func (s *Store) Offload(f *Frozen, files Files) {
	if s.frozen != f || !f.saved {
		panic("store: Offload to a view that is not this Store's, or was not saved")
	}
	s.messages.markSaved(&f.messages)
	s.entries.markSaved(&f.entries)
	s.keys.records.markSaved(&f.keys.records)
	c := &s.contents
	for number, saved := range f.chunks {
		k := &c.chunks[number]
		// same is false if the chunk was freed, in which case its number may have been reused.
		same := k.data != nil && c.pinned(k)
		if !same || saved.data == nil || saved.open || k.block == saved.block {
			continue
		}
		if k.sparse {
			c.unlistSparse(uint32(number))
		}
		c.freeMemory(k)
		if k.data, k.block, k.corrupt = files.at(saved.block), saved.block, false; k.data == nil {
			panic("store: Offload to files that lack a saved block")
		}
		c.mappedBytes += int64(len(k.data))
		c.dropOrMarkSparse(uint32(number))
	}
}
