package store

import "math"

// Queue holds the entries (queued messages) of one queue. Ready entries are delivered in order of
// descending priority and then ascending ID, even if they were requeued or delayed in between. Each
// priority level has a FIFO for new entries and a tree for requeued ones. An entry that is in no
// list or tree, in the middle of a change of state, is called detached.
type Queue struct {
	store  *Store
	serial uint64
	// slot is the index in Store.queueSlots.
	slot uint32

	levels        priorityLevels
	unackedList   entryList // in order of delivery
	delayedList   entryList // without the following two, ordered by Delay.Delivery
	suspectList   entryList // delayed poison candidates, in the same order
	postponedList entryList // postponed entries, in the same order
	ready         int
	unacked       int
	delayed       int
	postponed     int   // part of delayed
	scheduled     int   // delayed entries that have never been delivered and are not postponed
	readyBytes    int64 // body bytes
	unackedBytes  int64 // body bytes
	last          ID    // highest ID pushed since New or Restore
	pushed        bool  // last is valid

	usage Usage
	total *Usage // see CountIn; may be nil

	leased   int // part of unacked
	receipts queueReceipts
	linked   linkCounts

	delayedByID tree // all delayed entries, in Store.requeued

	index  *KeyIndex    // nil if the entries have no keys
	keyed  int          // entries with a key in index
	keying keyingCursor // not replicated
}

// Placement holds the options for adding a message to a queue.
type Placement struct {
	Priority      uint8
	ExpiresMillis int64 // 0 means never; unacked entries do not expire
	Delay         Delay // if DueMillis is 0, the entry is ready immediately
	Key           Key   // ignored unless the queue uses a KeyIndex
}

// LastID returns the ID that the next pushed entry must exceed.
func (q *Queue) LastID() ID { return q.last }

// Push appends an entry for m, which gains a reference. id must be greater than every earlier ID in
// this queue. Entries with an expiry or a delay need IDs that are unique in the whole Store,
// because IDs break ties between equal deadlines.
func (q *Queue) Push(m Message, id ID, p Placement) Entry {
	s := q.store
	if q.pushed && !q.last.Less(id) {
		panic("store: Push of an ID that is not greater than the queue's last")
	}
	e, r := q.newEntry(m, id, &p)
	if p.Delay.DueMillis != 0 {
		s.advanceDeliveryID(p.Delay.Delivery)
		q.addDelayed(e, r, p.Delay)
	} else {
		q.appendReady(e, r)
	}
	s.timers.add(s, e, r)
	if q.index != nil {
		q.keyNewEntry(e, r, &p.Key)
	}
	return e
}

// Insert is like Push for an entry that takes the place of an earlier one. Once it is ready, it has
// the position that id determines. No entry in the Store may have that ID.
func (q *Queue) Insert(m Message, id ID, p Placement) Entry {
	last := q.last
	e, r := q.newEntry(m, id, &p)
	if id.Less(last) {
		q.last = last
	}
	if p.Delay.DueMillis != 0 {
		q.store.advanceDeliveryID(p.Delay.Delivery)
		q.addDelayed(e, r, p.Delay)
	} else {
		q.requeue(e, r)
	}
	q.store.timers.add(q.store, e, r)
	if q.index != nil {
		q.keyNewEntry(e, r, &p.Key)
	}
	return e
}

// keyNewEntry gives a new entry its key, if it has one. The queue must use an index.
func (q *Queue) keyNewEntry(e Entry, r *entryRecord, key *Key) {
	if key.ID == (KeyID{}) {
		q.keying = keyingCursor{}
	} else {
		q.assignKey(e, r, key)
	}
}

// appendReady makes a detached entry ready, at the end of its priority level.
func (q *Queue) appendReady(e Entry, r *entryRecord) {
	q.levels.at(r.priority).push(q.store, e, r)
	q.ready++
	q.readyBytes += int64(r.bodyBytes)
}

// requeue makes a detached entry ready, at the position that its ID determines.
func (q *Queue) requeue(e Entry, r *entryRecord) {
	q.levels.at(r.priority).requeue(q.store, e, r)
	q.ready++
	q.readyBytes += int64(r.bodyBytes)
}

// LastDeliveryID returns the ID that the next hold or delay must exceed.
func (s *Store) LastDeliveryID() uint64 { return s.lastDelivery }

// advanceDeliveryID records a new delivery ID, which must be greater than all earlier ones.
func (s *Store) advanceDeliveryID(delivery uint64) {
	if delivery <= s.lastDelivery {
		panic("store: a delivery id that is not greater than the last")
	}
	s.lastDelivery = delivery
}

// newEntry creates a detached entry for m.
func (q *Queue) newEntry(m Message, id ID, p *Placement) (Entry, *entryRecord) {
	s := q.store
	message := s.messages.mut(uint32(m))
	if message.refs == 0 {
		panic("store: Push of a freed message")
	}
	message.refs++
	q.last, q.pushed = id, true
	e := Entry(s.entries.alloc())
	r := s.entries.mut(uint32(e))
	*r = entryRecord{} // A literal with the fields would be built on the stack and then copied.
	r.index, r.ordinal = id.Index, id.Ordinal
	r.message, r.bodyBytes = m, message.bodyBytes
	r.queue, r.priority, r.expires = q.slot, p.Priority, p.ExpiresMillis
	s.digest.Add(entryDigest(q.serial, r, message))
	q.addUsage(message)
	return e, r
}

// Front returns the entry that Take would deliver next.
func (q *Queue) Front() (Entry, bool) {
	if q.ready == 0 {
		return 0, false
	}
	return q.levels.highest().front(q.store), true
}

// Back returns the entry that was pushed last with the given priority. It must still be ready.
func (q *Queue) Back(priority uint8) Entry { return q.levels.at(priority).fifo.last }

// Oldest returns the lowest ID among the ready entries of all priorities.
func (q *Queue) Oldest() (oldest ID, ok bool) {
	for i := range q.levels.used {
		r := q.store.entries.at(uint32(q.levels.used[i].front(q.store)))
		if id := (ID{Index: r.index, Ordinal: r.ordinal}); !ok || id.Less(oldest) {
			oldest, ok = id, true
		}
	}
	return oldest, ok
}

// Take delivers the front entry. See TakeEntry.
func (q *Queue) Take(h Hold) (Entry, bool) {
	e, ok := q.Front()
	if ok {
		q.TakeEntry(e, h)
	}
	return e, ok
}

// TakeEntry delivers a ready entry at any position, or any poison candidate. The entry becomes
// unacked, and h describes the delivery. Delivery IDs must ascend across the whole Store, starting
// from 1. If the entry has a key, the delivery counts toward the key's turn and rate, whether or
// not its limits allow it.
func (q *Queue) TakeEntry(e Entry, h Hold) { q.take(e, h, nil, true) }

// take makes an entry unacked. lease is nil for a delivery to a channel.
func (q *Queue) take(e Entry, h Hold, lease *Receipt, chargeKey bool) {
	s := q.store
	r := q.mutEntry(e)
	if r.state == stateUnacked || r.state == stateDelayed && s.delays.at(r.hold).AloneMillis == 0 {
		panic("store: Take of an entry that is neither ready nor a poison candidate")
	}
	s.advanceDeliveryID(h.Delivery)
	hasTimer := r.expires != 0 || r.state == stateDelayed
	edit := q.beginChange(e, r)
	if r.state == stateDelayed {
		q.removeDelayed(e, r)
	} else {
		q.removeReady(e, r)
	}
	q.addUnacked(e, r, h)
	if hasTimer {
		s.timers.remove(s, e)
	}
	if lease != nil {
		q.putReceipt(e, r, lease)
		s.timers.add(s, e, r)
	} else if q.receipts.received.root != 0 {
		q.revokeReceipt(e, r)
	}
	if edit.key != nil && chargeKey {
		edit.index.charge(edit.slot, edit.key)
	}
	edit.endChange(e, r)
	if edit.index != q.index { // the entry has no key, and may now be behind the cursor
		q.keying = keyingCursor{}
	}
}

// removeReady detaches a ready entry from its priority level.
func (q *Queue) removeReady(e Entry, r *entryRecord) {
	level := q.levels.at(r.priority)
	level.remove(q.store, e, r)
	if level.empty() {
		q.levels.drop(r.priority)
	}
	q.ready--
	q.readyBytes -= int64(r.bodyBytes)
}

// ReturnCause is the reason that an unacked entry is requeued. It determines which of the entry's
// counters increase.
type ReturnCause uint8

// Every cause also marks the entry as redelivered.
const (
	// ReturnFailed is a nack, a reject or a timeout. It increments Failures and Deliveries.
	ReturnFailed ReturnCause = iota + 1
	// ReturnConnection is the end of a session or a channel. It increments Deliveries.
	ReturnConnection
	// ReturnNode is the loss of the consumer's node. It increments no counter.
	ReturnNode
	// ReturnNodeCounted is like ReturnNode, but increments Info.Acquired, the count of all earlier
	// deliveries.
	ReturnNodeCounted
)

// Return requeues an unacked entry at its original position, and updates its counters. If the entry
// has expired meanwhile, it is due immediately.
func (q *Queue) Return(e Entry, cause ReturnCause) {
	leased := q.leased > 0 && q.store.leaseOf(q.mutEntry(e)) != 0
	r, edit := q.endDelivery(e, cause)
	q.requeue(e, r)
	if leased {
		q.clearLease(e, r)
		q.store.timers.remove(q.store, e)
	}
	edit.endChange(e, r)
	q.store.timers.add(q.store, e, r)
}

// endDelivery detaches an unacked entry and updates its counters. The caller must end the change.
func (q *Queue) endDelivery(e Entry, cause ReturnCause) (*entryRecord, keyEdit) {
	s := q.store
	r := q.mutEntry(e)
	if r.state != stateUnacked {
		panic("store: Return or Delay of an entry that is not held")
	}
	edit := q.beginChange(e, r)
	q.removeUnacked(e, r)
	message := s.messages.at(uint32(r.message))
	s.digest.Sub(entryDigest(q.serial, r, message))
	r.redelivered = true
	switch cause {
	case ReturnFailed:
		r.failures++
		r.deliveries++
	case ReturnConnection:
		r.deliveries++
	case ReturnNode:
	case ReturnNodeCounted:
		if r.lost < math.MaxUint8 {
			r.lost++
		}
	default:
		panic("store: Return with an unknown cause")
	}
	s.digest.Add(entryDigest(q.serial, r, message))
	return r, edit
}

// Remove deletes an entry of this queue in any state, and drops its reference to the message.
// Removing a ready entry other than the front takes O(log n) time at most.
func (q *Queue) Remove(e Entry) {
	s := q.store
	r := q.mutEntry(e)
	hasTimer := r.deadline(s) != 0
	if edit := q.beginChange(e, r); edit.key != nil {
		q.clearKey(edit, e, r)
	}
	q.detach(e, r)
	if s.receipts.records.live > 0 {
		q.dropReceipt(e, r)
	}
	if s.HasLinks() {
		q.dropLink(e, r)
	}
	if s.noted > 0 {
		for note := range noteCount {
			q.dropNote(e, r, note)
		}
	}
	message := s.messages.mut(uint32(r.message))
	s.digest.Sub(entryDigest(q.serial, r, message))
	q.subUsage(message)
	s.unref(r.message, message)
	s.entries.free(uint32(e))
	if hasTimer {
		s.timers.remove(s, e)
	}
}

// detach takes an entry in any state out of its list or tree.
func (q *Queue) detach(e Entry, r *entryRecord) {
	switch r.state {
	case stateUnacked:
		q.removeUnacked(e, r)
	case stateDelayed:
		q.removeDelayed(e, r)
	default:
		q.removeReady(e, r)
	}
}

// mutEntry returns the mutable record of e. It panics unless e is a live entry of this queue.
func (q *Queue) mutEntry(e Entry) *entryRecord {
	s := q.store
	if !s.entries.has(uint32(e)) {
		panic("store: the entry has been removed")
	}
	r := s.entries.mut(uint32(e))
	if r.queue != q.slot {
		panic("store: the entry belongs to another queue")
	}
	return r
}

// Each calls f for the ready entries in delivery order, until f returns false. It is meant for
// inspecting a queue. f must not change the Store.
func (q *Queue) Each(f func(e Entry, i Info) bool) {
	s := q.store
	for i := len(q.levels.used) - 1; i >= 0; i-- {
		level := &q.levels.used[i]
		if !level.each(s, func(e Entry) bool { return f(e, s.Info(e)) }) {
			return
		}
	}
}

// FirstHeld returns the entry that has been unacked the longest, which has the lowest delivery ID.
func (q *Queue) FirstHeld() (Entry, bool) {
	return q.unackedList.first, q.unackedList.first != 0
}

// EachHeld calls f for this queue's unacked entries in order of delivery ID, until f returns false.
// f must not change the Store.
func (q *Queue) EachHeld(f func(e Entry, i Info) bool) {
	s := q.store
	for e := q.unackedList.first; e != 0; e = s.entries.at(uint32(e)).next {
		if !f(e, s.Info(e)) {
			return
		}
	}
}

// Serial returns the number that identifies the queue in the Store.
func (q *Queue) Serial() uint64 { return q.serial }

// Ready returns the number of ready entries.
func (q *Queue) Ready() int { return q.ready }

// Held returns the number of unacked entries.
func (q *Queue) Held() int { return q.unacked }

// Delayed returns the number of delayed entries.
func (q *Queue) Delayed() int { return q.delayed }

// HeldBytes returns the total body size of the unacked entries.
func (q *Queue) HeldBytes() int64 { return q.unackedBytes }

// Bytes returns the total body size of the ready entries.
func (q *Queue) Bytes() int64 { return q.readyBytes }
