package store

// Frozen is an immutable view that another goroutine may write out while the Store goes on.
type Frozen struct {
	messages frozenSlab[messageRecord]
	entries  frozenSlab[entryRecord]
	holds    frozenSlab[holdRecord]
	delays   frozenSlab[Delay]
	chunks   []frozenChunk // by number
	queues   []uint64      // serials, by slot

	entriesLive  int
	messageSlots int
	digest       Digest
	sharing      bool // some messages share the body of another
	saved        bool // Save has come to its end
	thawed       bool
}

// Freeze captures the present content in time proportional to the number of slab pages, chunks and queues, not of messages. At most one
// Frozen exists.
func (s *Store) Freeze() *Frozen {
	if s.frozen != nil {
		panic("store: Freeze while a Frozen view exists")
	}
	f := &Frozen{
		messages:     s.messages.freeze(),
		entries:      s.entries.freeze(),
		holds:        s.holds.freeze(),
		delays:       s.delays.freeze(),
		chunks:       s.contents.freeze(),
		queues:       append([]uint64(nil), s.queueSerials...),
		entriesLive:  s.entries.live,
		messageSlots: len(s.messages.pages) * pageRecords,
		digest:       s.digest,
		sharing:      s.sharing > 0,
	}
	s.frozen = f
	return f
}

// Thaw ends a Frozen view, which nobody may be reading any more. Call it where Store's other methods are called.
func (s *Store) Thaw(f *Frozen) {
	if f == nil || s.frozen != f {
		panic("store: Thaw of a view that is not this Store's present one")
	}
	s.frozen = nil
	*f = Frozen{thawed: true}
	s.messages.thaw()
	s.entries.thaw()
	s.holds.thaw()
	s.delays.thaw()
	s.contents.thaw()
	if s.discarded {
		s.contents.freeAll()
	}
}

// content returns a message's head and body.
func (f *Frozen) content(r *messageRecord) (head, body []byte) {
	b := f.chunks[r.chunk].data[r.offset+contentHeaderBytes:]
	if head = b[:r.headBytes()]; r.base != 0 {
		_, body = f.content(f.messages.at(uint32(r.base)))
		return head, body
	}
	return head, b[len(head):r.sizeBytes()]
}
