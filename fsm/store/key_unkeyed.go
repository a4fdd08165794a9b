package store

import "slices"

// UseKeys makes the queue's entries belong to an index, or does nothing if k is nil. It must also
// be called after a restore. The queue must not use another index. Entries that are already in the
// queue have no key until SetKey gives them one, and the index ignores them. The IDs of entries
// must be unique among all queues of an index.
func (q *Queue) UseKeys(k *KeyIndex) {
	if q.index != k {
		if q.index != nil || k.dropped {
			panic("store: UseKeys of a second or a dropped index")
		}
		q.index, q.keying, k.queues = k, keyingCursor{}, append(k.queues, q)
	}
	// After a restore, this skips the entries that have keys, so that no log entry has to.
	q.NextUnkeyed()
}

// Keys returns the index that the queue uses, or nil. After a restore, a queue uses an index if any
// of its entries has a key.
func (q *Queue) Keys() *KeyIndex { return q.index }

func (q *Queue) leaveIndex() {
	if k := q.index; k != nil {
		k.queues = slices.DeleteFunc(k.queues, func(other *Queue) bool { return other == q })
	}
}

// Unkeyed returns the number of entries, in any state, that lack a key. It returns 0 if the queue
// uses no index.
func (q *Queue) Unkeyed() int {
	if q.index == nil {
		return 0
	}
	return q.ready + q.unacked + q.delayed - q.keyed
}

// NextUnkeyed returns the first entry that lacks a key. Unacked entries come first, then delayed
// ones, poison candidates, postponed ones and ready ones, each in the order in which Walk visits
// them. The result depends only on the observable state.
//
// A call takes amortized O(1) time, provided that no entry without a key is pushed or delivered
// meanwhile. All other changes move an entry to a later group, so the search need not go back.
func (q *Queue) NextUnkeyed() (Entry, bool) {
	if q.Unkeyed() == 0 {
		return 0, false
	}
	s, c := q.store, &q.keying
	for ; ; c.advance(q) {
		for c.listed != 0 && q.hasKey(c.listed) {
			c.listed = s.entries.at(uint32(c.listed)).next
		}
		for c.requeued != 0 && q.hasKey(c.requeued) {
			c.requeued = Entry(s.requeued.next(uint32(c.requeued)))
		}
		if e := s.older(c.listed, c.requeued); e != 0 {
			return e, true
		}
	}
}

func (q *Queue) hasKey(e Entry) bool {
	k, _ := q.store.keyOf(e)
	return k == q.index
}

// keyingCursor is where NextUnkeyed resumes its search. All entries before it have keys. The zero
// value is before the first entry.
type keyingCursor struct {
	group    int   // one of the constants below, or groupReady plus a level as in Position
	listed   Entry // next entry of the group's list
	requeued Entry // next requeued entry, in a group of ready entries
}

const (
	groupUnacked = iota + 1
	groupDelayed
	groupSuspects
	groupPostponed
	groupReady
)

// advance moves the cursor to the start of the next group. Some entry after it must lack a key.
func (c *keyingCursor) advance(q *Queue) {
	switch c.group++; c.group {
	case groupUnacked:
		c.listed = q.unackedList.first
	case groupDelayed:
		c.listed = q.delayedList.first
	case groupSuspects:
		c.listed = q.suspectList.first
	case groupPostponed:
		c.listed = q.postponedList.first
	default:
		level, ok := q.levels.nextInUse(uint8(c.group - groupReady))
		if !ok || c.group > groupReady+255 {
			panic("store: a queue has fewer entries without a key than its counter says")
		}
		l := q.levels.at(255 - level)
		*c = keyingCursor{group: groupReady + int(level), listed: l.fifo.first, requeued: Entry(l.requeued.first)}
	}
}

// skip moves the cursor off an entry that is about to leave its list or tree.
func (c *keyingCursor) skip(s *Store, e Entry, r *entryRecord) {
	switch e {
	case c.listed:
		c.listed = r.next
	case c.requeued:
		c.requeued = Entry(s.requeued.next(uint32(e)))
	}
}
