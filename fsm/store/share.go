package store

import (
	"encoding/binary"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// A message that is moved or dead-lettered gets a new head (exchange, routing key and properties)
// and keeps its body. To avoid copying the body, which may be on disk, such a message stores only
// its head and holds a reference to a base message that stores the body:
//
//	base:    old exchange | old key | old properties | body
//	sharing: exchange | key | properties | CRC-32C of these three
//
// A base never shares a body itself. Sharing is not part of the replicated state. Checksums,
// digests and version 1 snapshots describe the whole content, so replicas may differ in which
// bodies they share.

const (
	// minSharedBodyBytes is the smallest body that is shared. Sharing keeps the base's record in
	// memory, which is not worth it for a body that is about as small as a dead letter's headers.
	minSharedBodyBytes = 512

	// headChecksumBytes is the size of the checksum after a head. It lets a repair verify the head
	// without reading the body.
	headChecksumBytes = 4

	// headResidue is the CRC32C of any bytes that are followed by their own little-endian CRC32C.
	headResidue = 0x48674bc7
)

// Share is like Put, but avoids copying the body if c.Body is the slice that Content(from)
// returned. If from is 0, Share always copies. A Store with shared bodies is saved as stream
// version 3.
func (s *Store) Share(from Message, c Content) Message {
	m := s.share(from, &c)
	if s.observer != nil {
		s.observer(m, from)
	}
	return m
}

func (s *Store) share(from Message, c *Content) Message {
	if from == 0 || len(c.Body) < minSharedBodyBytes {
		return s.put(c)
	}
	base := from
	if r := s.messages.at(uint32(from)); r.base != 0 {
		base = r.base
	}
	stored := s.Unchecked(base)
	if len(stored.Body) != len(c.Body) || &stored.Body[0] != &c.Body[0] {
		return s.put(c)
	}
	// Keeping the old head would waste more than sharing saves.
	if len(stored.Properties) > len(stored.Body) {
		return s.put(c)
	}
	s.messages.mut(uint32(base)).refs++
	s.sharing++
	r := recordOf(c)
	r.base = base
	m, b := s.reserve(&r)
	n := c.copyHead(b)
	headSum := crc32c.Sum(b[:n])
	binary.LittleEndian.PutUint32(b[n:], headSum)
	r.crc = crc32c.Update(headSum, c.Body)
	*s.messages.mut(uint32(m)) = r
	return m
}

// releaseBase drops the reference that a sharing message held on its base.
func (s *Store) releaseBase(base Message) {
	s.sharing--
	s.unref(base, s.messages.mut(uint32(base)))
}

// unshare makes a sharing message store its whole content, which the caller has verified.
func (s *Store) unshare(m Message, content []byte) {
	base := s.messages.at(uint32(m)).base
	s.relocate(m, content)
	s.messages.mut(uint32(m)).base = 0
	s.releaseBase(base)
}

// linkBases counts the references of loaded messages to their bases, and fills in the body length,
// which only the base's record has in a file.
func (l *loader) linkBases() {
	s := l.s
	for _, m := range l.sharing {
		r := s.messages.mut(uint32(m))
		if !s.messages.has(uint32(r.base)) || s.messages.at(uint32(r.base)).base != 0 {
			l.in.fail(corruptf("message %d shares the body of message %d, which has none", m, r.base))
			return
		}
		base := s.messages.mut(uint32(r.base))
		base.refs++
		r.bodyBytes = base.bodyBytes
		s.sharing++
	}
}
