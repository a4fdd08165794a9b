package store

// ID permanently identifies an Entry (a message in a queue) by the index of the Raft log entry that
// created it and an ordinal within that log entry. IDs increase in order of arrival.
type ID struct {
	Index   uint64
	Ordinal uint32
}

// Less reports whether i arrived before o.
func (i ID) Less(o ID) bool {
	return i.Index < o.Index || i.Index == o.Index && i.Ordinal < o.Ordinal
}

// Compare orders IDs by arrival. It returns -1, 0 or 1, as cmp.Compare does.
func (i ID) Compare(o ID) int { return compareIDs(i, o) }

// Entry is a handle to one message in one queue, and is unrelated to entries of the Raft log. Its
// value is a slot, the index of an entryRecord, which differs between replicas. 0 means no entry.
type Entry uint32

// Info describes an entry.
type Info struct {
	ID          ID
	Queue       uint64 // serial of its queue
	Message     Message
	Priority    uint8
	Redelivered bool
	Deliveries  uint32 // earlier deliveries, except those lost with a node
	Failures    uint32 // rejects, nacks, timeouts and lost client connections
	Acquired    uint32 // earlier deliveries, including those lost with a node
	SizeBytes   int    // size of the body
	// Held reports whether the entry is delivered but unacked.
	Held bool
	Hold Hold // the delivery; valid if Held

	ExpiresMillis int64 // 0 means never
	Delayed       bool
	Delay         Delay // valid if Delayed
}

// entryState says which structure of its queue holds an entry. The transitions are:
//
//	Push          new               -> stateFIFO or stateDelayed
//	Insert        new               -> stateRequeued
//	TakeEntry     ready or delayed  -> stateUnacked
//	Lease         ready             -> stateUnacked
//	Return        unacked           -> stateRequeued
//	Delay         unacked           -> stateDelayed
//	Promote       delayed           -> stateRequeued
//	Postpone      any state         -> stateDelayed
//	Remove        any state         -> freed
//
// In the middle of a transition, an entry is in no structure and is called detached.
type entryState uint8

const (
	stateFIFO     entryState = iota + 1 // ready, in its priority level's FIFO
	stateRequeued                       // ready, in its priority level's tree
	stateUnacked                        // has a hold, and is in Queue.unackedList
	stateDelayed                        // has a delay, and is in the list that delayListFor returns
)

// entryRecord is the stored form of an entry. It has no pointers.
type entryRecord struct {
	index       uint64
	expires     int64 // in milliseconds; 0 means never
	ordinal     uint32
	message     Message
	queue       uint32 // the queue's slot
	deliveries  uint32
	failures    uint32
	bodyBytes   uint32 // copied from the message record to save a lookup
	next, prev  Entry  // prev is undefined for the first entry of a list
	hold        uint32 // slot of its hold if unacked, its delay if delayed, or its mark if any
	priority    uint8
	state       entryState
	redelivered bool
	lost        uint8 // deliveries lost with a node; saturates at 255
}

const entryRecordBytes = 56

func (r *entryRecord) id() ID { return ID{r.index, r.ordinal} }

// Info returns a description of a live entry.
func (s *Store) Info(e Entry) (i Info) {
	s.Describe(e, &i)
	return i
}

// Describe is like Info, but fills in i to avoid a copy on hot paths. *i must be the zero value.
func (s *Store) Describe(e Entry, i *Info) {
	if !s.entries.has(uint32(e)) {
		panic("store: Info of a removed entry")
	}
	r := s.entries.at(uint32(e))
	i.ID, i.Queue, i.Message, i.Priority = r.id(), s.queueSerials[r.queue], r.message, r.priority
	i.Redelivered, i.Deliveries, i.Failures, i.Acquired = r.redelivered, r.deliveries, r.failures, r.deliveries+uint32(r.lost)
	i.SizeBytes, i.ExpiresMillis = int(r.bodyBytes), r.expires
	switch r.state {
	case stateUnacked:
		i.Held = true
		i.Hold = s.holds.at(r.hold).Hold
	case stateDelayed:
		i.Delayed = true
		i.Delay = *s.delays.at(r.hold)
	}
}

// Hold returns the queue serial and the hold of an unacked entry. It is cheaper than Info.
func (s *Store) Hold(e Entry) (queue uint64, h Hold) {
	r := s.entries.at(uint32(e))
	if r.state != stateUnacked {
		panic("store: Hold of an entry that is not held")
	}
	return s.queueSerials[r.queue], s.holds.at(r.hold).Hold
}

// entryList is a doubly linked list of entries, through their next and prev fields.
type entryList struct{ first, last Entry }

func (l *entryList) append(s *Store, e Entry, r *entryRecord) {
	r.next, r.prev = 0, l.last
	if l.last != 0 {
		s.entries.mut(uint32(l.last)).next = e
	} else {
		l.first = e
	}
	l.last = e
}

// remove unlinks e. It does not update the prev field of a new first entry, so that taking the
// front of a queue does not touch the next entry's record.
func (l *entryList) remove(s *Store, e Entry, r *entryRecord) {
	if l.first == e {
		l.first = r.next
		if l.first == 0 {
			l.last = 0
		}
		return
	}
	s.entries.mut(uint32(r.prev)).next = r.next
	if l.last == e {
		l.last = r.prev
	} else {
		s.entries.mut(uint32(r.next)).prev = r.prev
	}
}
