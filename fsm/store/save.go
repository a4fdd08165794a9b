package store

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Version 2 of the stream is for a backlog. Chunks, and pages of records, lie in the caller's files as blocks, and the stream says where. A block is written
// once and serves every later snapshot until its page changes or its chunk goes: a snapshot costs what has changed. Slots are kept, because headers in chunks and
// records in other pages name them; so unlike version 1 this one differs between replicas.
//
//	stream   = "TMQM" | 2 (byte) | blocks of chunks | blocks of pages of messages | blocks of pages of entries | digest Hi, Lo (uint64 each)
//	blocks   = count | block…                                   by the number of the chunk or page
//	block    = 0, for none; or file | offset | length | CRC32C (uint32)
//	chunk    = (slot of the message | length (uint32 each, little-endian) | the four parts)…      those that are gone included
//	page     = which of its 1024 slots are used (16 uint64, from the lowest bit on) | a record for each
//	message  = Δ chunk | Δ offset | exchange length (byte) | key length (byte) | properties length | body length | CRC32C (uint32)
//	entry    = Δ serial of the queue | Δ slot of the message | Δ index | from ordinal to hold or delay as in version 1
//
// Δ is the difference from the record before in the page, a zigzag varint.
//
// Version 3 is written instead while messages share bodies (share.go). Its only difference is that
// the record of such a message has baseMark plus the slot of its base in place of the body length.
// Blocks that were written for version 2 therefore stay valid.
const (
	streamVersionSaved   = 2
	streamVersionSharing = 3

	baseMark = 1 << 32
)

// recordBytesSaved is about what a record takes in a file.
const recordBytesSaved = 12

// Block is a part of a file. Files count from 1: the zero Block is none.
type Block struct{ File, Offset, Bytes, CRC uint32 }

// Matches tells whether data is what was written there.
func (b Block) Matches(data []byte) bool { return crc32c.Sum(data) == b.CRC }

// Files are those of a snapshot, as memory that is only read, by number.
type Files map[uint32][]byte

// at returns a block, nil where it is not there.
func (f Files) at(b Block) []byte {
	file, end := f[b.File], uint64(b.Offset)+uint64(b.Bytes)
	if b.Bytes == 0 || end > uint64(len(file)) {
		return nil
	}
	return file[b.Offset:end:end]
}

// FileWriter makes the files of a snapshot. It never gives a file a number that the Store has seen.
type FileWriter interface {
	// Has tells whether a file of an earlier snapshot is one of this snapshot too. What is needed of the others is written again.
	Has(file uint32) bool
	// Append writes a block and says where.
	Append(block []byte) (file, offset uint32, err error)
}

// UnsavedBytes estimates what Save would add to files, in time proportional to the number of slab pages.
func (s *Store) UnsavedBytes() int64 {
	return s.contents.heldBytes + recordBytesSaved*(s.messages.unsaved()+s.entries.unsaved())
}

// FileUse tells how many bytes the view needs of each file of earlier snapshots.
func (f *Frozen) FileUse() map[uint32]int64 {
	use := map[uint32]int64{}
	for i := range f.chunks {
		use[f.chunks[i].block.File] += int64(f.chunks[i].block.Bytes)
	}
	for _, pages := range [][]Block{f.messages.saved, f.entries.saved} {
		for _, b := range pages {
			use[b.File] += int64(b.Bytes)
		}
	}
	delete(use, 0)
	return use
}

// Save writes to files what they lack, and to w where everything is; once for a view. A chunk that has changed in the file from which it is to be copied is ErrChanged.
func (f *Frozen) Save(w io.Writer, files FileWriter) (int64, error) {
	if f.thawed {
		panic("store: Save of a view that was thawed")
	}
	s := saver{files: files, out: newSectionWriter(w)}
	version := byte(streamVersionSaved)
	if f.sharing {
		version = streamVersionSharing
	}
	s.out.write(append([]byte(streamMagic), version))
	s.chunks(f.chunks)
	s.pages(f.messages.used, f.messages.saved, f.appendMessages)
	s.pages(f.entries.used, f.entries.saved, f.appendEntries)
	s.out.write(appendDigest(nil, f.digest))
	s.out.flush()
	f.saved = s.out.err == nil
	return s.out.written, s.out.err
}

// saver is a Save under way. The first error stays, in out.
type saver struct {
	files   FileWriter
	out     *sectionWriter
	scratch []byte
}

func (s *saver) chunks(chunks []frozenChunk) {
	s.out.write(binary.AppendUvarint(nil, uint64(len(chunks))))
	for i := range chunks {
		k := &chunks[i]
		if old := k.block; k.data != nil && !s.files.Has(old.File) {
			if k.block = s.append(k.data); s.out.err == nil && old.File != 0 && k.block.CRC != old.CRC {
				s.out.err = fmt.Errorf("%w: %d bytes at %d of file %d", ErrChanged, old.Bytes, old.Offset, old.File)
			}
		}
		s.refer(k.block)
	}
}

func (s *saver) pages(used [][pageWords]uint64, saved []Block, appendRecords func(b []byte, slots []uint32) []byte) {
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
		s.refer(saved[p])
	}
}

func (s *saver) append(data []byte) (b Block) {
	if s.out.err == nil {
		b.Bytes, b.CRC = uint32(len(data)), crc32c.Sum(data)
		b.File, b.Offset, s.out.err = s.files.Append(data)
	}
	return b
}

func (s *saver) refer(b Block) {
	s.scratch = binary.AppendUvarint(s.scratch[:0], uint64(b.File))
	if b.File != 0 {
		s.scratch = binary.AppendUvarint(binary.AppendUvarint(s.scratch, uint64(b.Offset)), uint64(b.Bytes))
		s.scratch = binary.BigEndian.AppendUint32(s.scratch, b.CRC)
	}
	s.out.write(s.scratch)
}

func (f *Frozen) appendMessages(b []byte, slots []uint32) []byte {
	var chunk, offset delta
	for _, slot := range slots {
		r := f.messages.at(slot)
		b = chunk.append(b, uint64(r.chunk))
		b = offset.append(b, uint64(r.offset))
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
		b = f.appendEntry(b, r, 0)
	}
	return b
}

// delta is the last of a series of numbers that are written as their differences.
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

// Offload has the Store use the files that a view was saved to, in the place of its chunks and of all other files. Call it right before Thaw, which frees the chunks.
// It changes nothing observable.
func (s *Store) Offload(f *Frozen, files Files) {
	if s.frozen != f || !f.saved {
		panic("store: Offload to a view that is not this Store's, or was not saved")
	}
	s.messages.noteSaved(&f.messages)
	s.entries.noteSaved(&f.entries)
	c := &s.contents
	for number, was := range f.chunks {
		k := &c.chunks[number]
		same := k.data != nil && c.pinned(k) // else it is gone, and its number may be another's
		if !same || was.data == nil || was.open || k.block == was.block {
			continue
		}
		if k.sparse {
			c.unlistSparse(uint32(number))
		}
		c.giveUp(k)
		if k.data, k.block, k.damaged = files.at(was.block), was.block, false; k.data == nil {
			panic("store: Offload to other files than were written")
		}
		c.mappedBytes += int64(len(k.data))
		c.review(uint32(number))
	}
}
