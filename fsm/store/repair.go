package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// A disk may change what lies in files. The records have each content's checksum, so a copy from anywhere can be trusted to take its place:
//
//	BlocksIn → the caller reads them → Quarantine those that differ → Copy, on another replica → Rewrite
//
// None of this changes anything observable.

// ErrChanged says that a file does not have what was written to it.
var ErrChanged = errors.New("store: a file of messages has changed")

// AsChanged returns ErrChanged for a panic that a file has caused, nil for any other: that of Content, or the processor's fault at a page that cannot be read, where
// the goroutine has asked for a panic (debug.SetPanicOnFault).
func AsChanged(recovered any) error {
	if fault, ok := recovered.(interface{ Addr() uintptr }); ok {
		return fmt.Errorf("%w: the page mapped at %#x cannot be read", ErrChanged, fault.Addr())
	}
	if err, _ := recovered.(error); errors.Is(err, ErrChanged) {
		return err
	}
	return nil
}

func (s *Store) changed(r *messageRecord) error {
	b := s.blockOf(r)
	return fmt.Errorf("%w: the message of %d bytes at %d of file %d", ErrChanged, b.Bytes, b.Offset, b.File)
}

// blockOf is where a content lies in its chunk's file.
func (s *Store) blockOf(r *messageRecord) Block {
	chunk := s.contents.chunks[r.chunk].block
	return Block{File: chunk.File, Offset: chunk.Offset + r.offset + contentHeaderBytes, Bytes: r.sizeBytes(), CRC: r.crc}
}

// Verify reads every content, and returns ErrChanged for the first that does not match its checksum.
func (s *Store) Verify() error {
	var slots []uint32
	for p := range s.messages.meta {
		slots = s.messages.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			if r, b := s.content(Message(slot)); crc32c.Sum(b) != r.crc {
				return s.changed(r)
			}
		}
	}
	return nil
}

// BlocksIn lists the chunks that lie in a file.
func (s *Store) BlocksIn(file uint32) (blocks []Block) {
	for i := range s.contents.chunks {
		if b := s.contents.chunks[i].block; b.File == file {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// Stranded is a message in a damaged chunk. Its own bytes may be whole.
type Stranded struct {
	Queue uint64 // serial; with ID one of its entries, as every replica names it
	ID    ID
	Block Block // of its content

	message Message
	record  messageRecord
}

// Stranded describes the message of an entry, which lies in a file.
func (s *Store) Stranded(i Info) Stranded {
	r := s.messages.at(uint32(i.Message))
	return Stranded{Queue: i.Queue, ID: i.ID, Block: s.blockOf(r), message: i.Message, record: *r}
}

// Split cuts a copy of its content into the parts; ok is false where that is not the right one.
func (m Stranded) Split(content []byte) (c Content, ok bool) {
	if len(content) != int(m.Block.Bytes) || !m.Block.Matches(content) {
		return c, false
	}
	return m.record.split(content), true
}

// Quarantine keeps Compact away from these chunks and returns their messages, by queue and ID. It visits all entries.
func (s *Store) Quarantine(blocks []Block) (stranded []Stranded) {
	c := &s.contents
	named := make([]bool, len(c.chunks))
	for number := range c.chunks {
		if named[number] = slices.Contains(blocks, c.chunks[number].block); named[number] {
			c.quarantine(uint32(number))
		}
	}
	seen := map[Message]bool{}
	var slots []uint32
	for p := range s.entries.meta {
		slots = s.entries.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			e := s.entries.at(slot)
			if r := s.messages.at(uint32(e.message)); named[r.chunk] && !seen[e.message] {
				seen[e.message] = true
				stranded = append(stranded, s.Stranded(s.Info(Entry(slot))))
			}
		}
	}
	slices.SortFunc(stranded, func(a, b Stranded) int { return cmp.Or(cmp.Compare(a.Queue, b.Queue), compareIDs(a.ID, b.ID)) })
	return stranded
}

func (c *contents) quarantine(number uint32) {
	if c.chunks[number].sparse {
		c.unlistSparse(number)
	}
	c.chunks[number].damaged = true
}

// Copy returns at most sizeBytes of an entry's content from an offset on, unchecked; nil where there is no such entry.
func (s *Store) Copy(queue uint64, id ID, offset, sizeBytes uint32) []byte {
	q := s.queues[queue]
	if q == nil {
		return nil
	}
	e := q.Find([]Sought{{ID: id}})[0]
	if e == 0 {
		return nil
	}
	_, b := s.content(s.entries.at(uint32(e)).message)
	b = b[min(offset, uint32(len(b))):]
	return slices.Clone(b[:min(sizeBytes, uint32(len(b)))])
}

// Rewrite gives a stranded message its content anew, if that is the right one. It reports whether the message has left the damaged chunk, in this way or another.
func (s *Store) Rewrite(m Stranded, content []byte) bool {
	if !s.messages.has(uint32(m.message)) || s.blockOf(s.messages.at(uint32(m.message))) != m.Block {
		return true
	}
	if _, ok := m.Split(content); !ok {
		return false
	}
	s.move(m.message, content)
	return true
}
