package store

import (
	"fmt"
	"slices"
)

// loader reads what Save wrote.
type loader struct {
	*decoder
	files   Files
	byQueue [][]Entry // by the slot of the queue
	sharing []Message // those that have a base
	salvage *salvage  // nil unless damaged pages are to be skipped
}

func (l *loader) run() error {
	s := l.s
	l.chunks()
	loadPages(l, &s.messages, l.messages)
	l.linkBases()
	loadPages(l, &s.entries, l.entries)
	for slot, entries := range l.byQueue {
		l.order(s.queueSlots[slot], entries)
	}
	if err := l.end(); err != nil {
		return err
	}
	s.messages.epoch++ // a page that changes from here on is no longer as it was saved
	s.entries.epoch++
	l.dropUnused()
	return nil
}

// block reads where one is; data is nil for none.
func (l *loader) block() (b Block, data []byte) {
	if b = readBlock(l.in); b.File == 0 {
		return b, nil
	}
	if data = l.files.at(b); data == nil {
		l.in.fail(damaged("file %d has no %d bytes at %d", b.File, b.Bytes, b.Offset))
	}
	return b, data
}

func readBlock(in *sectionReader) (b Block) {
	if b.File = in.uvarint32(); b.File != 0 {
		b.Offset, b.Bytes, b.CRC = in.uvarint32(), in.uvarint32(), in.uint32()
	}
	return b
}

// chunks keeps their numbers. Vacant ones behind the last in use, which a drained backlog leaves, get no memory; so it is with pages.
func (l *loader) chunks() {
	c := &l.s.contents
	count := l.in.uvarint32()
	for number := uint32(0); number < count && l.in.err == nil; number++ {
		b, data := l.block()
		if data == nil {
			continue
		}
		for len(c.chunks) < int(number) {
			c.vacant = append(c.vacant, uint32(len(c.chunks)))
			c.chunks = append(c.chunks, chunk{epoch: c.epoch})
		}
		c.chunks = append(c.chunks, chunk{data: data, used: uint32(len(data)), block: b, epoch: c.epoch})
		c.mappedBytes += int64(len(data))
	}
}

// loadPages fills a new slab; records reads those of the slots of one page, which are taken by then.
func loadPages[T any](l *loader, s *slab[T], records func(in *sectionReader, slots []uint32)) {
	count := l.in.uvarint32()
	if count > pagesMax {
		l.in.fail(damaged("%d pages of %s", count, s.name))
	}
	var slots []uint32
	for p := uint32(0); p < count && l.in.err == nil; p++ {
		b, data := l.block()
		if data == nil {
			continue
		}
		for len(s.pages) < int(p) {
			s.vacant = append(s.vacant, s.grow())
		}
		if p > 0 { // a new slab has the first
			s.openPage(s.grow())
		}
		if !b.Matches(data) {
			if l.salvage != nil {
				l.salvage.lostPages = append(l.salvage.lostPages, p)
				continue
			}
			l.in.fail(fmt.Errorf("%w: %w: %d bytes at %d of file %d", ErrDamaged, ErrChanged, b.Bytes, b.Offset, b.File))
			return
		}
		page := sectionReader{payload: data}
		var used [pageWords]uint64
		for w := range used {
			used[w] = page.uint64()
		}
		slots = appendSlots(slots[:0], p, &used)
		for _, slot := range slots {
			s.claim(slot)
			s.saved[p] = b
		}
		records(&page, slots)
		if err := page.end(); err != nil {
			l.in.fail(err)
		}
	}
}

func (l *loader) messages(in *sectionReader, slots []uint32) {
	c := &l.s.contents
	var chunks, offsets delta
	for _, slot := range slots {
		number, offset := chunks.read(in), offsets.read(in)
		r := l.readMessage(in)
		need := uint64(r.sizeBytes()) + contentHeaderBytes
		if number >= uint64(len(c.chunks)) || !c.chunks[number].fits(offset, need) {
			in.fail(damaged("chunk %d has no %d bytes at %d", number, need, offset))
		}
		if in.err != nil {
			return
		}
		r.chunk, r.offset = uint32(number), uint32(offset)
		l.addMessage(slot, r)
	}
}

func (l *loader) addMessage(slot uint32, r messageRecord) {
	c := &l.s.contents
	*l.s.messages.mut(slot) = r
	if r.base != 0 {
		l.sharing = append(l.sharing, Message(slot))
	}
	c.chunks[r.chunk].live += r.sizeBytes() + contentHeaderBytes
	c.chunks[r.chunk].contents++
	c.contentBytes += int64(r.sizeBytes())
}

// fits tells whether one more content may lie there.
func (k *chunk) fits(offset, sizeBytes uint64) bool {
	return sizeBytes <= uint64(k.used-k.live) && offset <= uint64(k.used)-sizeBytes
}

func (l *loader) entries(in *sectionReader, slots []uint32) {
	var queues, messages, indexes delta
	var q *Queue
	for _, slot := range slots {
		serial, m := queues.read(in), messages.read(in)
		var x decodedEntry
		x.read(in, indexes.read(in))
		if l.salvage != nil && !l.s.messages.has(uint32(m)) {
			l.dropEntry(slot, serial, x.id())
			continue
		}
		if m>>32 != 0 || !l.s.messages.has(uint32(m)) || x.flags&flagContent != 0 {
			in.fail(damaged("an entry refers to message %d, which is not there", m))
		}
		if in.err != nil {
			return
		}
		if q == nil || q.serial != serial {
			if q = l.s.Queue(serial); int(q.slot) == len(l.byQueue) {
				l.byQueue = append(l.byQueue, nil)
			}
		}
		x.enter(q, Entry(slot), Message(m))
		l.byQueue[q.slot] = append(l.byQueue[q.slot], Entry(slot))
	}
}

// order lines up the entries of a queue, which came in the order of their slots.
func (l *loader) order(q *Queue, entries []Entry) {
	records := &l.s.entries
	slices.SortFunc(entries, func(a, b Entry) int { return compareIDs(records.at(uint32(a)).id(), records.at(uint32(b)).id()) })
	for _, e := range entries {
		r := records.mut(uint32(e))
		if q.pushed && q.last == r.id() {
			l.in.fail(damaged("queue %d has an entry twice", q.serial))
			return
		}
		q.enlist(e, r)
	}
}

// dropUnused frees messages that were in no queue when they were saved, and finds the sparse chunks.
func (l *loader) dropUnused() {
	s := l.s
	var slots []uint32
	for p := range s.messages.meta {
		slots = s.messages.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			if s.messages.has(slot) && s.messages.at(slot).refs == 0 { // A base goes with its last sharer.
				s.free(Message(slot), s.messages.at(slot))
			}
		}
	}
	for number := range s.contents.chunks {
		if s.contents.chunks[number].data != nil {
			s.contents.review(uint32(number))
		}
	}
}
