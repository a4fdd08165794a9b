package store

// Frozen is an immutable view of a Store. Another goroutine may write it to a snapshot while the
// Store keeps changing.
type Frozen struct {
	messages frozenSlab[messageRecord]
	entries  frozenSlab[entryRecord]
	holds    frozenSlab[holdRecord]
	delays   frozenSlab[Delay]
	keys     frozenKeys
	receipts frozenReceipts
	links    columnPages[Link]
	notes    [noteCount]columnPages[int64]
	chunks   []frozenChunk // by chunk number
	queues   []uint64      // queue serials, indexed by Queue.slot

	entriesLive  int
	messageSlots int
	digest       Digest
	sharing      bool // some messages share the body of another
	saved        bool // Save has succeeded
	thawed       bool
}

// Freeze returns a view of the current state. Its cost is proportional to the number of pages of
// records, chunks of contents and queues, not to the number of messages. At most one view may exist
// at a time.
func (s *Store) Freeze() *Frozen {
	if s.frozen != nil {
		panic("store: Freeze while a Frozen view exists")
	}
	f := &Frozen{
		messages:     s.messages.freeze(),
		entries:      s.entries.freeze(),
		holds:        s.holds.freeze(),
		delays:       s.delays.freeze(),
		keys:         s.keys.freeze(),
		receipts:     s.receipts.freeze(),
		links:        s.links.freeze(),
		chunks:       s.contents.freeze(),
		queues:       append([]uint64(nil), s.queueSerials...),
		entriesLive:  s.entries.live,
		messageSlots: len(s.messages.pages) * pageRecords,
		digest:       s.Digest(),
		sharing:      s.sharing > 0,
	}
	for note := range noteCount {
		f.notes[note] = s.notes[note].freeze()
	}
	s.frozen = f
	return f
}

// Thaw releases a view, which must no longer be in use. It must be called on the goroutine that
// owns the Store.
func (s *Store) Thaw(f *Frozen) {
	if f == nil || s.frozen != f {
		panic("store: Thaw of a view that is not this Store's current one")
	}
	s.frozen = nil
	*f = Frozen{thawed: true}
	s.messages.thaw()
	s.entries.thaw()
	s.holds.thaw()
	s.delays.thaw()
	s.keys.thaw()
	s.receipts.thaw()
	s.links.thaw()
	for note := range noteCount {
		s.notes[note].thaw()
	}
	s.contents.thaw()
	if s.discarded {
		s.contents.freeAll()
		s.pages.freeAll()
	}
}

// content returns a message's head (exchange, routing key and properties) and body.
func (f *Frozen) content(r *messageRecord) (head, body []byte) {
	b := f.chunks[r.chunk].data[r.offset+contentHeaderBytes:]
	if head = b[:r.headBytes()]; r.base != 0 {
		_, body = f.content(f.messages.at(uint32(r.base)))
		return head, body
	}
	return head, b[len(head):r.sizeBytes()]
}
