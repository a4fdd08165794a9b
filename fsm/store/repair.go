package store

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// Message contents in data files can be corrupted on disk. They are stored in chunks, each of which
// is one checksummed block of a file. Each message record also has the checksum of its own content,
// so a copy from any source can be verified before it replaces the corrupt one. A repair has these
// steps, none of which changes the replicated state:
//
//  1. BlocksIn lists the chunks in a file, and the caller verifies them.
//  2. Quarantine takes the corrupt chunks and returns the messages in them.
//  3. Copy, on another replica, returns a message's content.
//  4. Rewrite stores that content.

// ErrChanged reports that a data file is corrupt.
var ErrChanged = errors.New("store: a data file is corrupt")

// AsChanged converts a recovered panic into an error that wraps ErrChanged, if a corrupt data file
// caused it. It returns nil for any other panic. Such a panic comes either from Content, or from a
// fault on an unreadable mapped page if the goroutine has called debug.SetPanicOnFault.
func AsChanged(recovered any) error {
	if fault, ok := recovered.(interface{ Addr() uintptr }); ok {
		return fmt.Errorf("%w: the page mapped at %#x cannot be read", ErrChanged, fault.Addr())
	}
	if err, _ := recovered.(error); errors.Is(err, ErrChanged) {
		return err
	}
	return nil
}

func (s *Store) corruptionError(r *messageRecord) error {
	b := s.blockOf(r)
	return fmt.Errorf("%w: message of %d bytes at offset %d of file %d", ErrChanged, b.Bytes, b.Offset, b.File)
}

// blockOf returns the part of a data file that holds a message's own bytes.
func (s *Store) blockOf(r *messageRecord) Block {
	chunk := s.contents.chunks[r.chunk].block
	return Block{File: chunk.File, Offset: chunk.Offset + r.offset + contentHeaderBytes, Bytes: r.sizeBytes(), CRC: r.storedCRC()}
}

// Verify reads every content, and returns ErrChanged for the first one that does not match its
// checksum.
func (s *Store) Verify() error {
	var slots []uint32
	for p := range s.messages.meta {
		slots = s.messages.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			if r, b := s.stored(Message(slot)); crc32c.Sum(b) != r.storedCRC() {
				return s.corruptionError(r)
			}
		}
	}
	return nil
}

// BlocksIn returns the blocks of the chunks that are in a data file.
func (s *Store) BlocksIn(file uint32) (blocks []Block) {
	for i := range s.contents.chunks {
		if b := s.contents.chunks[i].block; b.File == file {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

// Stranded describes a message that needs repair because its chunk is corrupt. The message's own
// bytes may still be intact.
type Stranded struct {
	// Queue is the serial of a queue that contains the message. Together with ID, it identifies the
	// message on every replica.
	Queue uint64
	ID    ID
	// Block locates the affected bytes, which are normally the whole content. If the message shares
	// the body of another message, its base (share.go), they are either its own head (exchange,
	// routing key and properties) or the base's content.
	Block Block

	message Message
	record  messageRecord
	part    Message // owner of Block: message itself or its base
}

// Stranded returns the repair information for an entry (a queued message) whose content is in a
// data file.
func (s *Store) Stranded(i Info) Stranded { return s.stranded(i, s.corruptPart(i.Message)) }

func (s *Store) stranded(i Info, part Message) Stranded {
	return Stranded{
		Queue: i.Queue, ID: i.ID, Block: s.blockOf(s.messages.at(uint32(part))),
		message: i.Message, record: *s.messages.at(uint32(i.Message)), part: part,
	}
}

// corruptPart returns the message that stores the corrupt bytes of m's content, which is m or its
// base.
func (s *Store) corruptPart(m Message) Message {
	if r, b := s.stored(m); r.base != 0 && crc32c.Sum(b) == r.storedCRC() {
		return r.base
	}
	return m
}

// ContentBytes returns the size of the whole content, as Copy returns it.
func (m Stranded) ContentBytes() int { return int(m.record.headBytes() + m.record.bodyBytes) }

// Split splits a copy of the message's content into its parts. ok is false if the copy has the
// wrong size or checksum.
func (m Stranded) Split(content []byte) (c Content, ok bool) {
	if len(content) != m.ContentBytes() || crc32c.Sum(content) != m.record.crc {
		return c, false
	}
	return m.record.split(content), true
}

// Quarantine marks the chunks in blocks as corrupt, so that Compact skips them. It returns their
// messages, sorted by queue and ID. A message is listed twice if both its head and its shared body
// are affected. Quarantine visits all entries.
func (s *Store) Quarantine(blocks []Block) (stranded []Stranded) {
	c := &s.contents
	affected := make([]bool, len(c.chunks))
	for number := range c.chunks {
		if affected[number] = slices.Contains(blocks, c.chunks[number].block); affected[number] {
			c.quarantine(uint32(number))
		}
	}
	isAffected := func(m Message) bool { return m != 0 && affected[s.messages.at(uint32(m)).chunk] }
	s.departed.each(func(d *departedEntry) {
		if isAffected(d.message) || isAffected(s.messages.at(uint32(d.message)).base) {
			s.releaseDeparted(d)
		}
	})
	seen := map[[2]Message]bool{}
	var slots []uint32
	for p := range s.entries.meta {
		slots = s.entries.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			m := s.entries.at(slot).message
			for _, part := range [...]Message{m, s.messages.at(uint32(m)).base} {
				if key := [2]Message{m, part}; isAffected(part) && !seen[key] {
					seen[key] = true
					stranded = append(stranded, s.stranded(s.Info(Entry(slot)), part))
				}
			}
		}
	}
	slices.SortStableFunc(stranded, func(a, b Stranded) int { return cmp.Or(cmp.Compare(a.Queue, b.Queue), compareIDs(a.ID, b.ID)) })
	return stranded
}

func (c *chunkHeap) quarantine(number uint32) {
	if c.chunks[number].sparse {
		c.unlistSparse(number)
	}
	c.chunks[number].corrupt = true
}

// Copy returns up to sizeBytes of an entry's content, starting at offset, without verifying it. It
// returns nil if the entry has been removed and its content was not kept (departed.go).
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

// Rewrite moves a message out of its corrupt chunk. data is either the file's bytes at m.Block or
// another replica's copy of the content, and is used only if it matches the checksum. Rewrite
// reports whether the message no longer depends on that chunk, which is also true if it was removed
// or repaired earlier.
func (s *Store) Rewrite(m Stranded, data []byte) bool {
	if !s.isStranded(m) {
		return true
	}
	if len(data) == int(m.Block.Bytes) && m.Block.Matches(data) {
		s.relocate(m.part, data)
		return true
	}
	if _, ok := m.Split(data); !ok && m.part != m.message && len(data) == int(m.Block.Bytes) {
		// The corruption may be in the base's old head, which this message does not need.
		_, head, _ := s.content(m.message)
		data = piecewise.Concat(head, data[len(data)-int(m.record.bodyBytes):])
	}
	if _, ok := m.Split(data); !ok {
		return false
	}
	if s.messages.at(uint32(m.message)).base != 0 {
		s.unshare(m.message, data)
	} else {
		s.relocate(m.message, data)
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
