package store

import (
	"github.com/triagemq/triagemq/fsm/crc32c"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// Content holds the four parts of a message. The slices that a Store returns point into its chunks
// (the blocks of memory that store contents), and are valid until the Store next changes.
type Content struct {
	Exchange   []byte // as published, at most 255 bytes
	RoutingKey []byte // as published, at most 255 bytes
	Properties []byte // property flags and list, verbatim
	Body       []byte
}

// Message is a handle to a content, which several entries (queued messages) can share. Its value is
// a slot, the index of a messageRecord, and 0 means no message.
type Message uint32

// messageRecord locates a content and counts its references. The four parts are contiguous in a
// chunk, unless the message shares its body with another one (share.go).
type messageRecord struct {
	chunk, offset   uint32
	propertiesBytes uint32
	bodyBytes       uint32
	// refs counts the entries that refer to the message, including removed ones that keep it
	// (departed.go), and the messages that share its body. It is 1 higher while put is set.
	refs          uint32
	crc           uint32  // CRC-32C of the four parts
	base          Message // the message that stores the body, or 0 if this one does
	exchangeBytes uint8
	keyBytes      uint8
	put           bool // the reference from Put has not been released
	label         Label
}

const messageRecordBytes = 32

// headBytes returns the size of the head, which is the three parts before the body.
func (r *messageRecord) headBytes() uint32 {
	return uint32(r.exchangeBytes) + uint32(r.keyBytes) + r.propertiesBytes
}

// sizeBytes returns the number of bytes that the message stores in its own chunk.
func (r *messageRecord) sizeBytes() uint32 {
	if r.base != 0 {
		return r.headBytes() + headChecksumBytes
	}
	return r.headBytes() + r.bodyBytes
}

// storedCRC returns the checksum of the bytes that the message stores in its own chunk.
func (r *messageRecord) storedCRC() uint32 {
	if r.base != 0 {
		return headResidue
	}
	return r.crc
}

// fillParts sets c to the three parts of head, and to body.
func (r *messageRecord) fillParts(c *Content, head, body []byte) {
	key := int(r.exchangeBytes)
	properties := key + int(r.keyBytes)
	c.Exchange = head[:key:key]
	c.RoutingKey = head[key:properties:properties]
	c.Properties = head[properties:len(head):len(head)]
	c.Body = body
}

// split splits a complete content into its parts.
func (r *messageRecord) split(b []byte) (c Content) {
	r.fillParts(&c, b[:r.headBytes()], b[r.headBytes():])
	return c
}

// matches reports whether head and body match the message's checksum.
func (r *messageRecord) matches(head, body []byte) bool {
	return crc32c.Update(crc32c.Sum(head), body) == r.crc
}

// maxContentBytes keeps the size of a content and its header within 32 bits.
const maxContentBytes = 1<<32 - 1 - contentHeaderBytes

// Put copies a content into the Store. c may point into this Store's own chunks. The caller holds
// one reference to the result, and must drop it with Release.
func (s *Store) Put(c Content) Message { return s.Share(0, c) }

// Observe makes Put and Share call f with each new message, and with the one that it was made from.
// from is 0 for Put.
func (s *Store) Observe(f func(m, from Message)) { s.observer = f }

func (s *Store) put(c *Content) Message {
	r := recordOf(c)
	m, b := s.reserve(&r)
	stored := s.messages.mut(uint32(m))
	*stored = r
	piecewise.Copy(b[c.copyHead(b):], c.Body)
	stored.crc = crc32c.Sum(b)
	return m
}

// recordOf returns the record for a new content, without its location and checksum.
func recordOf(c *Content) messageRecord {
	if len(c.Exchange) > 255 || len(c.RoutingKey) > 255 {
		panic("store: an exchange name or routing key of more than 255 bytes")
	}
	if uint64(len(c.Properties))+uint64(len(c.Body)) > maxContentBytes-510 {
		panic("store: the length of a content does not fit in 32 bits")
	}
	return messageRecord{
		exchangeBytes:   uint8(len(c.Exchange)),
		keyBytes:        uint8(len(c.RoutingKey)),
		propertiesBytes: uint32(len(c.Properties)),
		bodyBytes:       uint32(len(c.Body)),
		refs:            1,
		put:             true,
	}
}

// reserve allocates a slot and chunk memory for a new message, and stores the location in r.
func (s *Store) reserve(r *messageRecord) (m Message, memory []byte) {
	m = Message(s.messages.alloc())
	r.chunk, r.offset, memory = s.contents.reserve(&s.contents.fresh, m, int(r.sizeBytes()))
	return m, memory
}

// copyHead copies the three parts before the body to b and returns their size.
func (c *Content) copyHead(b []byte) int {
	n := copy(b, c.Exchange)
	n += copy(b[n:], c.RoutingKey)
	return n + copy(b[n:], c.Properties)
}

// Release drops the reference from Put. The message is freed if no entry refers to it.
func (s *Store) Release(m Message) {
	r := s.messages.mut(uint32(m))
	if r.refs == 0 || !r.put {
		panic("store: Release of a message that was not put, or was released before")
	}
	r.put = false
	s.unref(m, r)
}

// Content returns the content of a live message. If the content is corrupt in its data file,
// Content panics with an error that AsChanged recognizes.
func (s *Store) Content(m Message) Content {
	if !s.IsSound(m) {
		panic(s.corruptionError(s.messages.at(uint32(s.corruptPart(m)))))
	}
	return s.Unchecked(m)
}

// IsSound reports whether a message's content is intact. It verifies the checksum only for contents
// in data files, and assumes that those in memory are intact.
func (s *Store) IsSound(m Message) bool {
	if !s.InFile(m) {
		return true
	}
	r, head, body := s.content(m)
	return r.matches(head, body)
}

// InFile reports whether a message's head or body is in a file.
func (s *Store) InFile(m Message) bool {
	r := s.messages.at(uint32(m))
	return s.contents.chunks[r.chunk].inFile() || r.base != 0 && s.InFile(r.base)
}

// Unchecked is like Content but skips the checksum, which would take a third of the time of a
// search through many messages. Its result must not be stored or sent to a client.
func (s *Store) Unchecked(m Message) (c Content) {
	s.ReadUnchecked(m, &c)
	return c
}

// ReadUnchecked is like Unchecked, but fills in c to avoid a copy on hot paths.
func (s *Store) ReadUnchecked(m Message, c *Content) {
	r, head, body := s.content(m)
	r.fillParts(c, head, body)
}

// content returns the record, the head and the body of a live message.
func (s *Store) content(m Message) (r *messageRecord, head, body []byte) {
	r, b := s.stored(m)
	head, body = b[:r.headBytes()], b[r.headBytes():]
	if r.base != 0 {
		base, b := s.stored(r.base)
		body = b[base.headBytes():]
	}
	return r, head, body
}

// stored returns the record of a live message, and the bytes that the message stores in its own
// chunk.
func (s *Store) stored(m Message) (*messageRecord, []byte) {
	r := s.messages.at(uint32(m))
	if r.refs == 0 {
		panic("store: reading the content of a freed message")
	}
	return r, s.contents.content(r.chunk, r.offset, r.sizeBytes())
}

// unref drops a reference to m, and frees m if that was the last one. r must be m's mutable record.
func (s *Store) unref(m Message, r *messageRecord) {
	if r.refs--; r.refs == 0 {
		s.free(m, r)
	}
}

// free frees a message that has no references.
func (s *Store) free(m Message, r *messageRecord) {
	base := r.base
	s.contents.release(r.chunk, r.sizeBytes())
	s.messages.free(uint32(m))
	if base != 0 {
		s.releaseBase(base)
	}
}

// residesAt reports whether m's content is at the given location. A header outlives its content, so
// the slot that it names may be free or belong to another message.
func (s *Store) residesAt(m Message, chunk, offset uint32) bool {
	if !s.messages.has(uint32(m)) {
		return false
	}
	r := s.messages.at(uint32(m))
	return r.chunk == chunk && r.offset == offset
}

// relocate stores a copy of b as the bytes of m, in the chunk for long-lived contents, and releases
// the old bytes.
func (s *Store) relocate(m Message, b []byte) {
	r := s.messages.mut(uint32(m))
	chunk, offset, to := s.contents.reserve(&s.contents.moved, m, len(b))
	piecewise.Copy(to, b)
	old := r.chunk
	r.chunk, r.offset = chunk, offset
	s.contents.release(old, r.sizeBytes())
}
