package store

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"
)

// A chunk keeps the bytes of a removed message until all its other messages are gone too, and a
// data file keeps a chunk until the whole file is dropped. Such bytes are called remnants. Save
// writes none, but a file gains them as its messages are removed.

// deadContents yields the start and the end of each content of a chunk for which isLive is false.
// The ranges do not include the headers, which Compact needs. It stops at a corrupt header.
func deadContents(chunk []byte, isLive func(slot, offset uint32) bool) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) {
		for offset := 0; len(chunk)-offset >= contentHeaderBytes; {
			slot := binary.LittleEndian.Uint32(chunk[offset:])
			sizeBytes := binary.LittleEndian.Uint32(chunk[offset+4:])
			start := offset + contentHeaderBytes
			if uint64(sizeBytes) > uint64(len(chunk)-start) {
				return
			}
			end := start + int(sizeBytes)
			if !isLive(slot, uint32(offset)) && !yield(start, end) {
				return
			}
			offset = end
		}
	}
}

// withoutRemnants returns a copy of a chunk in which the dead contents are zeros. It reuses buffer.
func (f *Frozen) withoutRemnants(buffer []byte, number uint32) []byte {
	chunk := append(buffer[:0], f.chunks[number].data...)
	isLive := func(slot, offset uint32) bool {
		return f.messages.has(slot) && f.locationOf(slot) == location{number, offset}
	}
	for start, end := range deadContents(chunk, isLive) {
		clear(chunk[start:end])
	}
	return chunk
}

// A Layout says which bytes of a snapshot's data files are needed to load it. It takes 17 bytes of
// memory per message.
type Layout struct {
	pages    []Block
	chunks   []Block  // by chunk number
	live     []uint32 // by chunk number: the size of the needed contents, with their headers
	messages []*[pageRecords]savedMessage
	needed   []*[pageRecords]bool // like messages
}

// savedMessage is the part of a message's record that a Layout uses.
type savedMessage struct {
	location
	sizeBytes uint32
	base      Message
}

// ReadLayout reads a stream that Save wrote, and the records in its files. It reads no contents.
func ReadLayout(files Files, r io.Reader) (*Layout, error) {
	d := &decoder{in: newSectionReader(r), s: new(Store)}
	if d.version = d.readHeader(); !isSaved(d.version) {
		d.in.fail(corruptf("the snapshot does not refer to data files"))
	}
	l := new(Layout)
	if d.version == streamVersionSavedKeyed {
		d.readIndexes()
		l.readPages(d.in, files, nil)
	}
	for n := d.in.uvarint32(); n > 0 && d.in.err == nil; n-- {
		l.chunks = append(l.chunks, readBlock(d.in))
	}
	l.live = make([]uint32, len(l.chunks))
	l.readPages(d.in, files, func(page *sectionReader, slots []uint32) { l.readMessages(d, page, slots) })
	l.readPages(d.in, files, l.readEntries)
	return l, d.in.err
}

// readPages reads a list of pages, and calls records for each page unless records is nil.
func (l *Layout) readPages(in *sectionReader, files Files, records func(page *sectionReader, slots []uint32)) {
	var slots []uint32
	count := in.uvarint32()
	for p := uint32(0); p < count && in.err == nil; p++ {
		b := readBlock(in)
		if b.File == 0 {
			continue
		}
		l.pages = append(l.pages, b)
		if records == nil {
			continue
		}
		page := sectionReader{payload: files.at(b)}
		if !b.Matches(page.payload) {
			in.fail(fmt.Errorf("%w: %d bytes at offset %d of file %d", ErrChanged, b.Bytes, b.Offset, b.File))
			return
		}
		var used [pageWords]uint64
		for w := range used {
			used[w] = page.uint64()
		}
		slots = appendSlots(slots[:0], p, &used)
		records(&page, slots)
		if err := page.end(); err != nil {
			in.fail(err)
		}
	}
}

func (l *Layout) readMessages(d *decoder, page *sectionReader, slots []uint32) {
	var chunks, offsets delta
	for _, slot := range slots {
		at := location{chunk: uint32(chunks.read(page)), offset: uint32(offsets.read(page))}
		r := d.readMessage(page)
		for int(slot>>pageShift) >= len(l.messages) {
			l.messages = append(l.messages, new([pageRecords]savedMessage))
			l.needed = append(l.needed, new([pageRecords]bool))
		}
		l.messages[slot>>pageShift][slot%pageRecords] = savedMessage{at, r.sizeBytes(), r.base}
	}
}

// readEntries marks the messages that are in a queue. The others have been removed, and were only
// kept for repairs (departed.go).
func (l *Layout) readEntries(page *sectionReader, slots []uint32) {
	var queues, messages, indexes delta
	for range slots {
		queues.read(page)
		slot := uint32(messages.read(page))
		new(decodedEntry).read(page, indexes.read(page))
		for slot != 0 && page.err == nil {
			slot = l.need(page, slot)
		}
	}
}

// need marks a message as needed. It returns the message's base if that must be marked too, and
// otherwise 0.
func (l *Layout) need(page *sectionReader, slot uint32) (base uint32) {
	if int(slot>>pageShift) >= len(l.messages) || int(l.message(slot).chunk) >= len(l.chunks) {
		page.fail(corruptf("an entry refers to message %d, which does not exist", slot))
		return 0
	}
	if l.isNeeded(slot) {
		return 0
	}
	l.needed[slot>>pageShift][slot%pageRecords] = true
	m := l.message(slot)
	l.live[m.chunk] += m.sizeBytes + contentHeaderBytes
	return uint32(m.base)
}

func (l *Layout) message(slot uint32) *savedMessage {
	return &l.messages[slot>>pageShift][slot%pageRecords]
}

func (l *Layout) isNeeded(slot uint32) bool {
	return int(slot>>pageShift) < len(l.needed) && l.needed[slot>>pageShift][slot%pageRecords]
}

// UsedBlock is a block to which a snapshot refers.
type UsedBlock struct {
	Block
	// Remnants takes the block's data, and yields the start and the end of each remnant in it. It
	// is nil if there are none.
	Remnants func(data []byte) iter.Seq2[int, int]
}

// Blocks returns the blocks to which the snapshot refers, by file number and in no particular
// order. All other bytes of the files are not needed.
func (l *Layout) Blocks() map[uint32][]UsedBlock {
	byFile := map[uint32][]UsedBlock{}
	for _, b := range l.pages {
		byFile[b.File] = append(byFile[b.File], UsedBlock{Block: b})
	}
	for number, b := range l.chunks {
		used := UsedBlock{Block: b}
		if l.live[number] < b.Bytes {
			isLive := func(slot, offset uint32) bool {
				return l.isNeeded(slot) && l.message(slot).location == location{uint32(number), offset}
			}
			used.Remnants = func(data []byte) iter.Seq2[int, int] { return deadContents(data, isLive) }
		}
		byFile[b.File] = append(byFile[b.File], used)
	}
	delete(byFile, 0)
	return byFile
}
