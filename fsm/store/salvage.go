package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Salvage loads a snapshot although pages of records are unreadable. It is for offline recovery.
//
// A lost page of messages is rebuilt from the headers in the chunks, which give each content's slot
// and length. A lost page of entries cannot be rebuilt. Its messages become orphans, which the
// caller may put into queues again.

// Loss describes what Salvage could not load.
type Loss struct {
	Exact      bool // the digest matches, so every entry is as it was saved
	EntryPages int  // unreadable pages of entries, each for up to PageRecords messages

	Entries []Info    // entries whose message could not be rebuilt; only Queue and ID are set
	Orphans []Message // messages whose entries may be lost; the caller must Release each
	Unknown int       // intact contents that may be such messages, but could not be split
}

// PageRecords is the most records in one page.
const PageRecords = pageRecords

// Splitter finds the four parts of a content whose record is lost.
type Splitter func(stored []byte) (c Content, ok bool)

// salvage is what a loader keeps during Salvage.
type salvage struct {
	Loss
	lostPages []uint32 // of the slab that is being loaded
}

// RecordBlocks lists the pages of records that a stream refers to.
func RecordBlocks(r io.Reader) (blocks []Block, err error) {
	d := decoder{in: newSectionReader(r)}
	if d.header() < streamVersionSaved {
		return nil, d.in.err
	}
	for _, isPages := range []bool{false, true, true} { // chunks, messages, entries
		for n := d.in.uvarint32(); n > 0 && d.in.err == nil; n-- {
			if b := readBlock(d.in); b.File != 0 && isPages {
				blocks = append(blocks, b)
			}
		}
	}
	return blocks, d.in.err
}

// RecordBlocks lists the pages of records of a view that was saved.
func (f *Frozen) RecordBlocks() []Block {
	return slices.DeleteFunc(slices.Concat(f.messages.saved, f.entries.saved), func(b Block) bool { return b.File == 0 })
}

// Salvage is like Load for what Save wrote, but goes on where a page of records does not match its
// checksum. If split is nil, it rebuilds no messages.
func Salvage(c Chunks, files Files, r io.Reader, split Splitter) (*Store, Loss, error) {
	d := decoder{in: newSectionReader(r), s: New(c)}
	if d.version = d.header(); d.version < streamVersionSaved {
		d.in.fail(damaged("it has no files to salvage"))
	}
	l := loader{decoder: &d, files: files, salvage: new(salvage)}
	if err := l.runSalvage(split); err != nil {
		d.s.Discard()
		return nil, Loss{}, err
	}
	return d.s, l.salvage.Loss, nil
}

func (l *loader) runSalvage(split Splitter) error {
	s, v := l.s, l.salvage
	l.chunks()
	loadPages(l, &s.messages, l.messages)
	var rivals []found
	if len(v.lostPages) > 0 && split != nil {
		rivals = l.rebuildMessages(split)
	}
	l.dropBaseless()
	l.linkBases()
	v.lostPages = nil
	loadPages(l, &s.entries, l.entries)
	v.EntryPages = len(v.lostPages)
	for slot, entries := range l.byQueue {
		l.order(s.queueSlots[slot], entries)
	}
	v.Exact = Digest{Hi: l.in.uint64(), Lo: l.in.uint64()} == s.digest
	if err := cmp.Or(l.in.end(), l.relist()); err != nil {
		return err
	}
	l.adoptOrphans(rivals)
	clear(s.messages.saved) // Pages may differ from their blocks now.
	clear(s.entries.saved)
	l.dropUnused()
	return nil
}

// found is a content that was found by its header in a chunk.
type found struct {
	Content
	stored              []byte
	slot, chunk, offset uint32
}

// rebuildMessages makes records for the contents whose slots are in lost pages. Chunks also keep
// contents that are gone, so several may name one slot. The one written last gets it, and the
// others are returned.
func (l *loader) rebuildMessages(split Splitter) (rivals []found) {
	s := l.s
	for _, f := range slices.Backward(l.contentsOfLostPages()) {
		var ok bool
		if f.Content, ok = split(f.stored); !ok {
			l.salvage.Unknown++
			continue
		}
		if s.messages.has(f.slot) {
			if r := s.messages.at(f.slot); !bytes.Equal(f.stored, s.contents.content(r.chunk, r.offset, r.sizeBytes())) {
				rivals = append(rivals, f)
			}
			continue
		}
		r := recordOf(f.Content)
		r.refs, r.put, r.chunk, r.offset, r.crc = 0, false, f.chunk, f.offset, crc32c.Sum(f.stored)
		s.messages.claim(f.slot)
		l.addMessage(f.slot, r)
	}
	return rivals
}

// contentsOfLostPages searches the intact chunks and returns its findings in the order of writing.
func (l *loader) contentsOfLostPages() (all []found) {
	chunks := l.s.contents.chunks
	for number, k := range chunks {
		if k.data == nil || !k.block.Matches(k.data) {
			continue
		}
		for rest := k.data; len(rest) >= contentHeaderBytes; {
			slot, size := binary.LittleEndian.Uint32(rest), binary.LittleEndian.Uint32(rest[4:])
			if uint64(size) > uint64(len(rest)-contentHeaderBytes) {
				break
			}
			f := found{stored: rest[contentHeaderBytes:][:size], slot: slot, chunk: uint32(number), offset: uint32(len(k.data) - len(rest))}
			rest = rest[contentHeaderBytes+size:]
			// A head that shares a body is of no use: only the lost record names its base.
			if _, lost := slices.BinarySearch(l.salvage.lostPages, slot>>pageShift); lost && slot != 0 && crc32c.Sum(f.stored) != headResidue {
				all = append(all, f)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b found) int { return cmp.Compare(chunks[a.chunk].block.File, chunks[b.chunk].block.File) })
	return all
}

// dropBaseless forgets the messages that share the body of a message that is lost.
func (l *loader) dropBaseless() {
	s := l.s
	l.sharing = slices.DeleteFunc(l.sharing, func(m Message) bool {
		r := s.messages.at(uint32(m))
		if s.messages.has(uint32(r.base)) {
			return false
		}
		s.contents.release(r.chunk, r.sizeBytes())
		s.messages.free(uint32(m))
		return true
	})
}

// dropEntry forgets an entry that is being loaded and whose message is lost.
func (l *loader) dropEntry(slot uint32, queue uint64, id ID) {
	l.salvage.Entries = append(l.salvage.Entries, Info{Queue: queue, ID: id})
	l.s.entries.free(slot)
}

// adoptOrphans keeps the messages that may have lost their entries. In case of doubt it keeps a
// message that was already gone, since a repetition is better than a loss.
func (l *loader) adoptOrphans(rivals []found) {
	s, v := l.s, l.salvage
	if v.EntryPages == 0 {
		v.Unknown = 0 // Those that were still in a queue are in v.Entries.
		// An entry may have been given the wrong one of the contents that name its slot.
		rivals = slices.DeleteFunc(rivals, func(f found) bool { return v.Exact || s.messages.at(f.slot).refs == 0 })
	}
	for p := 0; p < len(s.messages.meta) && v.EntryPages > 0; p++ {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			if r := s.messages.mut(slot); r.refs == 0 {
				r.refs, r.put = 1, true
				v.Orphans = append(v.Orphans, Message(slot))
			}
		}
	}
	for _, f := range slices.Backward(rivals) {
		v.Orphans = append(v.Orphans, s.Put(f.Content))
	}
}
