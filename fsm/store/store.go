package store

// Store holds all messages of a replica. An entry is one message in one queue, and a hold is the
// delivery of an unacked entry. Their records are in slabs, addressed by an index called a slot,
// and the message contents are in chunks of memory. Fields that are "not observable" may differ
// between replicas.
type Store struct {
	messages slab[messageRecord]
	entries  slab[entryRecord]
	holds    slab[holdRecord]
	delays   slab[Delay]
	contents chunkHeap
	timers   timerHeap // derived from the entries
	requeued forest    // links of the requeued and the delayed entries (not observable)
	marks    markStore // not observable
	keys     keyStore
	receipts receiptStore
	links    column[Link]
	notes    [noteCount]column[int64]
	noted    int       // the number of all notes
	sharing  int       // messages that share the body of another (not observable)
	departed departed  // not observable
	pages    *pagePool // not observable

	queues       map[uint64]*Queue // by serial; never iterated
	queueSlots   []*Queue          // by slot; nil if vacant
	queueSerials []uint64          // by slot, for Freeze
	vacantQueues []uint32

	digest       Digest // without keys.digest
	lastDelivery uint64 // highest delivery ID of any hold or delay
	suspects     int    // delayed poison candidates in all queues (derived)
	frozen       *Frozen
	discarded    bool

	observer func(m, from Message) // see Observe; may be nil
}

// New returns an empty Store.
func New(c Chunks) *Store {
	s := &Store{
		messages: newSlab[messageRecord]("messages", messageRecordBytes),
		entries:  newSlab[entryRecord]("entries", entryRecordBytes),
		holds:    newSlab[holdRecord]("holds", holdRecordBytes),
		delays:   newSlab[Delay]("delays", delayBytes),
		contents: newChunkHeap(c),
		queues:   make(map[uint64]*Queue),
	}
	s.usePages(newPagePool(c))
	return s
}

// Queue returns the queue with the given serial, and creates it if necessary.
func (s *Store) Queue(serial uint64) *Queue {
	if q := s.queues[serial]; q != nil {
		return q
	}
	q := &Queue{store: s, serial: serial}
	if n := len(s.vacantQueues); n > 0 {
		q.slot = s.vacantQueues[n-1]
		s.vacantQueues = s.vacantQueues[:n-1]
		s.queueSlots[q.slot], s.queueSerials[q.slot] = q, serial
	} else {
		q.slot = uint32(len(s.queueSlots))
		s.queueSlots = append(s.queueSlots, q)
		s.queueSerials = append(s.queueSerials, serial)
	}
	s.queues[serial] = q
	return q
}

// DropQueue deletes a queue, which must be empty. It does nothing if the queue does not exist. The
// *Queue must not be used afterward.
func (s *Store) DropQueue(serial uint64) {
	q := s.queues[serial]
	if q == nil {
		return
	}
	if q.ready+q.unacked+q.delayed > 0 {
		panic("store: DropQueue of a queue that holds messages")
	}
	q.leaveIndex()
	delete(s.queues, serial)
	s.queueSlots[q.slot], s.queueSerials[q.slot] = nil, 0
	s.vacantQueues = append(s.vacantQueues, q.slot)
	q.store = nil
}

// Digest returns, in O(1) time, a hash of all entries. It covers each entry's queue, ID, priority,
// counters, expiry, hold or delay, key, receipt, link and content checksum, and the key indexes.
func (s *Store) Digest() Digest {
	d := s.digest
	d.Add(s.keys.digest)
	return d
}

// Stats holds the counts and the memory use of a Store. A message that is in several queues counts
// once in Messages, and once per queue in Entries. Held is the number of unacked entries.
type Stats struct {
	Messages, Entries, Held, Delayed int

	ContentBytes int64 // size of the live contents
	ChunkBytes   int64 // allocated chunks, including dead space and pinned chunks
	MappedBytes  int64 // chunks that are mapped from data files
	SlabBytes    int64 // records and their trees, including keys
	TimerBytes   int64
}

// Stats returns the current statistics in O(1) time.
func (s *Store) Stats() Stats {
	return Stats{
		Messages:     s.messages.live,
		Entries:      s.entries.live,
		Held:         s.holds.live,
		Delayed:      s.delays.live,
		ContentBytes: s.contents.contentBytes,
		ChunkBytes:   s.contents.allocatedBytes,
		MappedBytes:  s.contents.mappedBytes,
		SlabBytes: s.messages.memoryBytes() + s.entries.memoryBytes() + s.holds.memoryBytes() + s.delays.memoryBytes() +
			s.requeued.memoryBytes() + s.marks.memoryBytes() + s.keys.memoryBytes() + s.receipts.memoryBytes() +
			s.links.memoryBytes(8) + s.noteMemoryBytes(),
		TimerBytes: s.timers.memoryBytes(),
	}
}

// Discard returns all chunks to Chunks. It must be called when a Store is replaced, or the memory
// outside the Go heap leaks. The Store must not be used afterward, except to call Thaw. An existing
// Frozen view stays readable, and the chunks are then freed by Thaw.
func (s *Store) Discard() {
	s.discarded = true
	if s.frozen == nil {
		s.contents.freeAll()
		s.pages.freeAll()
	}
}

// MarkRedelivered sets the redelivered flag of every entry. It takes O(n) time.
func (s *Store) MarkRedelivered() {
	slots := make([]uint32, 0, pageRecords)
	for p := range s.entries.meta {
		slots = s.entries.meta[p].appendSlots(slots[:0], uint32(p))
		for _, slot := range slots {
			if s.entries.at(slot).redelivered {
				continue
			}
			r := s.entries.mut(slot)
			serial, message := s.queueSerials[r.queue], s.messages.at(uint32(r.message))
			s.digest.Sub(entryDigest(serial, r, message))
			r.redelivered = true
			s.digest.Add(entryDigest(serial, r, message))
		}
	}
}
