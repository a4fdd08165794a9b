package store

import "github.com/triagemq/triagemq/fsm/crc32c"

// Content is what a message is made of. Slices that Store returns alias chunk memory: valid until the next call that changes the Store.
type Content struct {
	Exchange   []byte // as published, at most 255 bytes
	RoutingKey []byte // as published, at most 255 bytes
	Properties []byte // property flags and list, verbatim
	Body       []byte
}

// Message is the slot of a shared content. 0 is none.
type Message uint32

// messageRecord says where a content is stored and counts its references. The four parts follow each
// other in a chunk, unless the message shares its body with another one (share.go).
type messageRecord struct {
	chunk, offset   uint32
	propertiesBytes uint32
	bodyBytes       uint32
	refs            uint32  // entries, departures and sharing messages, plus 1 while put
	crc             uint32  // CRC32C of the four parts
	base            Message // the message that stores the body; 0 if this one does
	exchangeBytes   uint8
	keyBytes        uint8
	put             bool // the reference that Put gave is still out
	_               uint8
}

const messageRecordBytes = 32

// headBytes is the size of the three parts before the body.
func (r *messageRecord) headBytes() uint32 {
	return uint32(r.exchangeBytes) + uint32(r.keyBytes) + r.propertiesBytes
}

// sizeBytes is the size of what the message stores in its own chunk.
func (r *messageRecord) sizeBytes() uint32 {
	if r.base != 0 {
		return r.headBytes() + headSumBytes
	}
	return r.headBytes() + r.bodyBytes
}

// storedCRC is the checksum of what the message stores in its own chunk.
func (r *messageRecord) storedCRC() uint32 {
	if r.base != 0 {
		return headResidue
	}
	return r.crc
}

// parts cuts a head into its three parts and adds the body.
func (r *messageRecord) parts(head, body []byte) Content {
	key := int(r.exchangeBytes)
	properties := key + int(r.keyBytes)
	return Content{
		Exchange:   head[:key:key],
		RoutingKey: head[key:properties:properties],
		Properties: head[properties:len(head):len(head)],
		Body:       body,
	}
}

// split cuts a whole content into its parts.
func (r *messageRecord) split(b []byte) Content {
	return r.parts(b[:r.headBytes()], b[r.headBytes():])
}

// matches reports whether a head and a body are the message's content.
func (r *messageRecord) matches(head, body []byte) bool {
	return crc32c.Update(crc32c.Sum(head), body) == r.crc
}

// contentBytesMax keeps a content with its header within 32 bits.
const contentBytesMax = 1<<32 - 1 - contentHeaderBytes

// Put copies a content in; c may alias contents of this Store. The caller holds one reference and gives it up with Release.
func (s *Store) Put(c Content) Message {
	r := recordOf(c)
	m, b := s.reserve(&r)
	copy(b[c.copyHead(b):], c.Body)
	r.crc = crc32c.Sum(b)
	*s.messages.mut(uint32(m)) = r
	return m
}

// recordOf returns the record of a content that is being put, without its place and checksum.
func recordOf(c Content) messageRecord {
	if len(c.Exchange) > 255 || len(c.RoutingKey) > 255 {
		panic("store: an exchange name or routing key of more than 255 bytes")
	}
	if uint64(len(c.Properties))+uint64(len(c.Body)) > contentBytesMax-510 {
		panic("store: a content of more than 32 bits of length")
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

// reserve takes a slot and chunk memory for a new message, and notes the place in its record.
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

// Release gives up the reference that Put gave; a message that no entry refers to is freed.
func (s *Store) Release(m Message) {
	r := s.messages.mut(uint32(m))
	if r.refs == 0 || !r.put {
		panic("store: Release of a message that was not put, or was released before")
	}
	r.put = false
	s.unref(m, r)
}

// Content returns the content of a live message. One that has changed in its file is never returned: it panics, see AsChanged.
func (s *Store) Content(m Message) Content {
	if !s.IsSound(m) {
		panic(s.changed(s.messages.at(uint32(s.damagedPart(m)))))
	}
	return s.Unchecked(m)
}

// IsSound tells whether a content is as it was put. Only those in files are looked at.
func (s *Store) IsSound(m Message) bool {
	r, head, body := s.content(m)
	return !s.inFile(m) || r.matches(head, body)
}

// inFile reports whether a message's head or body is in a file.
func (s *Store) inFile(m Message) bool {
	r := s.messages.at(uint32(m))
	return s.contents.chunks[r.chunk].inFile() || r.base != 0 && s.inFile(r.base)
}

// Unchecked returns the same without looking for damage, which is a third of what it takes to search many messages. Nothing that is kept or sent to a client may come from it.
func (s *Store) Unchecked(m Message) Content {
	r, head, body := s.content(m)
	return r.parts(head, body)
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

// stored returns the record of a live message and what the message stores in its own chunk.
func (s *Store) stored(m Message) (*messageRecord, []byte) {
	r := s.messages.at(uint32(m))
	if r.refs == 0 {
		panic("store: the content of a message that is gone")
	}
	return r, s.contents.content(r.chunk, r.offset, r.sizeBytes())
}

// unref takes a reference away; r is m's record, for writing.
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

// residesAt tells whether the content at that place is m's. A header outlives its content: the slot may be free or have another owner.
func (s *Store) residesAt(m Message, chunk, offset uint32) bool {
	if !s.messages.has(uint32(m)) {
		return false
	}
	r := s.messages.at(uint32(m))
	return r.chunk == chunk && r.offset == offset
}

// move stores a copy of b for a message, in the chunk for long-lived contents, and releases what the
// message stored before.
func (s *Store) move(m Message, b []byte) {
	r := s.messages.mut(uint32(m))
	chunk, offset, to := s.contents.reserve(&s.contents.moved, m, len(b))
	copy(to, b)
	old := r.chunk
	r.chunk, r.offset = chunk, offset
	s.contents.release(old, r.sizeBytes())
}
