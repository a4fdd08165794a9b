package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Salvage loads a snapshot that has unreadable pages, for an offline recovery. A page holds up to
// 1024 records, either of messages or of entries, which place a message in a queue. A record's
// index is its slot. The contents of the messages are stored separately, in chunks (save.go).
//
// A lost page of messages is rebuilt from the headers in the chunks, which give each content's slot
// and length. A lost page of entries cannot be rebuilt. Its messages become orphans, which the
// caller may put into queues again. If anything is lost, including a page of keys, every KeyIndex
// is left empty, and the caller must give the entries their keys again.

// Loss describes the data that Salvage could not load.
type Loss struct {
	Exact      bool // the digest matches, so every entry is as it was saved
	EntryPages int  // unreadable pages of entries, each for up to PageRecords messages

	Entries []Info    // entries whose message could not be rebuilt; only Queue and ID are set
	Orphans []Message // messages whose entries may be lost; the caller must Release each
	Unknown int       // intact contents that may be such messages, but could not be split
}

// PageRecords is the maximum number of records in one page.
const PageRecords = pageRecords

// Splitter splits the stored bytes of a content, whose record is lost, into the four parts.
type Splitter func(stored []byte) (c Content, ok bool)

// salvageState is the additional state of a loader during Salvage.
type salvageState struct {
	Loss
	lostPages []uint32 // in the slab that is being loaded
}

// RecordBlocks returns the blocks of the pages of records that a stream refers to.
func RecordBlocks(r io.Reader) (blocks []Block, err error) {
	d := decoder{in: newSectionReader(r)}
	if d.version = d.readHeader(); !isSaved(d.version) {
		return nil, d.in.err
	}
	lists := []bool{false, true, true} // chunks, messages, entries
	if d.version == streamVersionSavedKeyed {
		d.s = new(Store)
		d.readIndexes()
		lists = slices.Insert(lists, 0, true) // keys
	}
	for _, isPages := range lists {
		for n := d.in.uvarint32(); n > 0 && d.in.err == nil; n-- {
			if b := readBlock(d.in); b.File != 0 && isPages {
				blocks = append(blocks, b)
			}
		}
	}
	return blocks, d.in.err
}

// RecordBlocks returns the blocks of the pages of records of a saved view.
func (f *Frozen) RecordBlocks() []Block {
	return slices.DeleteFunc(slices.Concat(f.keys.records.saved, f.messages.saved, f.entries.saved), func(b Block) bool { return b.File == 0 })
}

// Salvage is like Load for a stream that Save wrote, but skips pages of records that do not match
// their checksum. If split is nil, it rebuilds no messages.
func Salvage(c Chunks, files Files, r io.Reader, split Splitter) (*Store, Loss, error) {
	d := decoder{in: newSectionReader(r), s: New(c)}
	if d.version = d.readHeader(); !isSaved(d.version) {
		d.in.fail(corruptf("the snapshot has no data files to salvage"))
	}
	l := loader{decoder: &d, files: files, salvage: new(salvageState)}
	if err := l.runSalvage(split); err != nil {
		d.s.Discard()
		return nil, Loss{}, err
	}
	return d.s, l.salvage.Loss, nil
}

func (l *loader) runSalvage(split Splitter) error {
	s, v := l.s, l.salvage
	l.loadKeys()
	v.lostPages = nil
	l.loadChunks()
	loadPages(l, &s.messages, l.loadMessages)
	var duplicates []foundContent
	if len(v.lostPages) > 0 && split != nil {
		duplicates = l.rebuildMessages(split)
	}
	l.dropMessagesWithoutBase()
	l.linkBases()
	v.lostPages = nil
	loadPages(l, &s.entries, l.loadEntries)
	v.EntryPages = len(v.lostPages)
	for slot, entries := range l.byQueue {
		l.linkQueue(s.queueSlots[slot], entries)
	}
	v.Exact = Digest{Hi: l.in.uint64(), Lo: l.in.uint64()} == s.Digest()
	if err := cmp.Or(l.in.end(), l.sortByDelivery()); err != nil {
		return err
	}
	if !v.Exact {
		s.resetKeys()
	} else if err := s.scheduleKeys(); err != nil {
		return err
	}
	l.adoptOrphans(duplicates)
	clear(s.messages.saved) // pages may now differ from their blocks
	clear(s.entries.saved)
	clear(s.keys.records.saved)
	l.dropUnused()
	return nil
}

// foundContent is a content that was found by scanning the headers in a chunk.
type foundContent struct {
	Content
	stored              []byte
	slot, chunk, offset uint32
}

// rebuildMessages creates records for the contents whose slots are in lost pages. Chunks also
// contain dead contents, so several contents may name the same slot. The newest one gets the slot,
// and the others are returned.
func (l *loader) rebuildMessages(split Splitter) (duplicates []foundContent) {
	s := l.s
	for _, f := range slices.Backward(l.contentsOfLostPages()) {
		var ok bool
		if f.Content, ok = split(f.stored); !ok {
			l.salvage.Unknown++
			continue
		}
		if s.messages.has(f.slot) {
			if r := s.messages.at(f.slot); !bytes.Equal(f.stored, s.contents.content(r.chunk, r.offset, r.sizeBytes())) {
				duplicates = append(duplicates, f)
			}
			continue
		}
		r := recordOf(&f.Content)
		r.refs, r.put, r.chunk, r.offset, r.crc = 0, false, f.chunk, f.offset, crc32c.Sum(f.stored)
		s.messages.claim(f.slot)
		l.addMessage(f.slot, r)
	}
	return duplicates
}

// contentsOfLostPages scans the intact chunks for contents whose records are lost, and returns them
// in the order in which they were written.
func (l *loader) contentsOfLostPages() (all []foundContent) {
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
			f := foundContent{stored: rest[contentHeaderBytes:][:size], slot: slot, chunk: uint32(number), offset: uint32(len(k.data) - len(rest))}
			rest = rest[contentHeaderBytes+size:]
			// Skip the messages that share the body of another, because only the lost record said
			// which message has that body.
			if _, lost := slices.BinarySearch(l.salvage.lostPages, slot>>pageShift); lost && slot != 0 && crc32c.Sum(f.stored) != headResidue {
				all = append(all, f)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b foundContent) int {
		return cmp.Compare(chunks[a.chunk].block.File, chunks[b.chunk].block.File)
	})
	return all
}

// dropMessagesWithoutBase frees the messages that share the body of a lost message.
func (l *loader) dropMessagesWithoutBase() {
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

// dropEntry frees an entry whose message is lost, and records the loss.
func (l *loader) dropEntry(slot uint32, queue uint64, id ID) {
	l.salvage.Entries = append(l.salvage.Entries, Info{Queue: queue, ID: id})
	l.s.entries.free(slot)
}

// adoptOrphans keeps the messages whose entries may have been lost. When in doubt, it keeps a
// message that had already been removed, because a duplicate is better than a loss.
func (l *loader) adoptOrphans(duplicates []foundContent) {
	s, v := l.s, l.salvage
	if v.EntryPages == 0 {
		v.Unknown = 0 // the contents that were still queued are in v.Entries
		// If several contents name an entry's slot, the entry may have received the wrong one.
		duplicates = slices.DeleteFunc(duplicates, func(f foundContent) bool { return v.Exact || s.messages.at(f.slot).refs == 0 })
	}
	for p := 0; p < len(s.messages.meta) && v.EntryPages > 0; p++ {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			if r := s.messages.mut(slot); r.refs == 0 {
				r.refs, r.put = 1, true
				v.Orphans = append(v.Orphans, Message(slot))
			}
		}
	}
	for _, f := range slices.Backward(duplicates) {
		v.Orphans = append(v.Orphans, s.Put(f.Content))
	}
}
