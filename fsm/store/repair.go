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

// blockOf is the part of a file that holds what a message stores.
func (s *Store) blockOf(r *messageRecord) Block {
	chunk := s.contents.chunks[r.chunk].block
	return Block{File: chunk.File, Offset: chunk.Offset + r.offset + contentHeaderBytes, Bytes: r.sizeBytes(), CRC: r.storedCRC()}
}

// Verify reads every content, and returns ErrChanged for the first that does not match its checksum.
func (s *Store) Verify() error {
	var slots []uint32
	for p := range s.messages.meta {
		slots = s.messages.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			if r, b := s.stored(Message(slot)); crc32c.Sum(b) != r.storedCRC() {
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
	Block Block // the bytes in that chunk: the content, or the head or base of a shared body

	message Message
	record  messageRecord
	part    Message // the message that stores Block: message itself or its base
}

// Stranded describes the message of an entry, which lies in a file.
func (s *Store) Stranded(i Info) Stranded { return s.stranded(i, s.damagedPart(i.Message)) }

func (s *Store) stranded(i Info, part Message) Stranded {
	return Stranded{
		Queue: i.Queue, ID: i.ID, Block: s.blockOf(s.messages.at(uint32(part))),
		message: i.Message, record: *s.messages.at(uint32(i.Message)), part: part,
	}
}

// damagedPart returns the message whose stored bytes are at fault for a damaged content.
func (s *Store) damagedPart(m Message) Message {
	if r, b := s.stored(m); r.base != 0 && crc32c.Sum(b) == r.storedCRC() {
		return r.base
	}
	return m
}

// ContentBytes is the size of the whole content, as Copy returns it.
func (m Stranded) ContentBytes() int { return int(m.record.headBytes() + m.record.bodyBytes) }

// Split cuts a copy of its content into the parts; ok is false where that is not the right one.
func (m Stranded) Split(content []byte) (c Content, ok bool) {
	if len(content) != m.ContentBytes() || crc32c.Sum(content) != m.record.crc {
		return c, false
	}
	return m.record.split(content), true
}

// Quarantine keeps Compact away from these chunks and returns their messages, by queue and ID. A
// message is listed twice if both its head and its shared body are in them. It visits all entries.
func (s *Store) Quarantine(blocks []Block) (stranded []Stranded) {
	c := &s.contents
	named := make([]bool, len(c.chunks))
	for number := range c.chunks {
		if named[number] = slices.Contains(blocks, c.chunks[number].block); named[number] {
			c.quarantine(uint32(number))
		}
	}
	isNamed := func(m Message) bool { return m != 0 && named[s.messages.at(uint32(m)).chunk] }
	s.departed.each(func(d *departure) {
		if isNamed(d.message) || isNamed(s.messages.at(uint32(d.message)).base) {
			s.forgetDeparture(d)
		}
	})
	seen := map[[2]Message]bool{}
	var slots []uint32
	for p := range s.entries.meta {
		slots = s.entries.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			m := s.entries.at(slot).message
			for _, part := range [...]Message{m, s.messages.at(uint32(m)).base} {
				if key := [2]Message{m, part}; isNamed(part) && !seen[key] {
					seen[key] = true
					stranded = append(stranded, s.stranded(s.Info(Entry(slot)), part))
				}
			}
		}
	}
	slices.SortStableFunc(stranded, func(a, b Stranded) int { return cmp.Or(cmp.Compare(a.Queue, b.Queue), compareIDs(a.ID, b.ID)) })
	return stranded
}

func (c *contents) quarantine(number uint32) {
	if c.chunks[number].sparse {
		c.unlistSparse(number)
	}
	c.chunks[number].damaged = true
}

// Copy returns at most sizeBytes of an entry's content from an offset on, unchecked. It returns nil
// if the entry is gone and its content is not kept (departed.go).
func (s *Store) Copy(queue uint64, id ID, offset, sizeBytes uint32) (part []byte) {
	m := s.departed.find(queue, id)
	if q := s.queues[queue]; m == 0 && q != nil {
		if e := q.Find([]Sought{{ID: id}})[0]; e != 0 {
			m = s.entries.at(uint32(e)).message
		}
	}
	if m == 0 {
		return nil
	}
	_, head, body := s.content(m)
	for _, b := range [...][]byte{head, body} {
		skipped := min(offset, uint32(len(b)))
		offset, b = offset-skipped, b[skipped:]
		part = append(part, b[:min(int(sizeBytes)-len(part), len(b))]...)
	}
	return part
}

// Rewrite takes a stranded message out of its damaged chunk. data is either what the file has at
// m.Block or another replica's copy of the content, and is used only if it matches its checksum.
// Rewrite reports whether the message has left the chunk, in this way or another.
func (s *Store) Rewrite(m Stranded, data []byte) bool {
	if !s.isStranded(m) {
		return true
	}
	if len(data) == int(m.Block.Bytes) && m.Block.Matches(data) {
		s.move(m.part, data)
		return true
	}
	if _, ok := m.Split(data); !ok && m.part != m.message && len(data) == int(m.Block.Bytes) {
		// The damage may be in the base's old head, which this message does not need.
		_, head, _ := s.content(m.message)
		data = slices.Concat(head, data[len(data)-int(m.record.bodyBytes):])
	}
	if _, ok := m.Split(data); !ok {
		return false
	}
	if s.messages.at(uint32(m.message)).base != 0 {
		s.unshare(m.message, data)
	} else {
		s.move(m.message, data)
	}
	return true
}

// isStranded reports whether m's message still exists and still depends on m.Block.
func (s *Store) isStranded(m Stranded) bool {
	if !s.messages.has(uint32(m.message)) {
		return false
	}
	r := s.messages.at(uint32(m.message))
	return r.crc == m.record.crc && (m.part == m.message || m.part == r.base) && s.blockOf(s.messages.at(uint32(m.part))) == m.Block
}
