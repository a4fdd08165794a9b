package store

import (
	"cmp"
	"slices"
)

// Hold describes the delivery of an entry (a message in a queue) that is not acknowledged yet. The
// API calls such an unacked entry "held".
type Hold struct {
	Channel  uint64 // serial of the channel, never reused; 0 for a lease
	Consumer uint64 // serial of the consumer, 0 for basic.get
	Tag      uint64 // delivery tag within the channel
	// Delivery is the delivery ID, which is unique and ascends across the whole Store. It also
	// serves as the fencing token.
	Delivery    uint64
	SinceMillis int64 // time of the delivery on the virtual clock
}

type holdRecord struct {
	Hold
	entry Entry
	lease uint32 // slot of the entry's receipt if the hold is a lease, or 0 (derived)
}

const holdRecordBytes = 48

// EachHeld calls f for every unacked entry, ordered by channel and tag. It is used to rebuild the
// channels' state after Restore. f must not change the Store.
func (s *Store) EachHeld(f func(e Entry, i Info)) {
	held := s.holdSlots()
	s.sortByTag(held)
	for _, slot := range held {
		e := s.holds.at(slot).entry
		f(e, s.Info(e))
	}
}

// holdSlots returns the slots (indexes in s.holds) of all holds, in no meaningful order.
func (s *Store) holdSlots() []uint32 {
	slots := make([]uint32, 0, s.holds.live)
	for p := range s.holds.meta {
		slots = s.holds.meta[p].appendSlots(slots, uint32(p))
	}
	return slots
}

func (s *Store) sortByTag(holds []uint32) {
	slices.SortFunc(holds, func(a, b uint32) int {
		x, y := s.holds.at(a), s.holds.at(b)
		return cmp.Or(cmp.Compare(x.Channel, y.Channel), cmp.Compare(x.Tag, y.Tag), cmp.Compare(x.Delivery, y.Delivery))
	})
}

// findDuplicateTag looks for two holds with the same channel and tag. It sorts holds.
func (s *Store) findDuplicateTag(holds []uint32) (channel, tag uint64, duplicate bool) {
	s.sortByTag(holds)
	for i := 1; i < len(holds); i++ {
		x, y := s.holds.at(holds[i-1]), s.holds.at(holds[i])
		if x.Channel == y.Channel && x.Tag == y.Tag {
			return x.Channel, x.Tag, true
		}
	}
	return 0, 0, false
}

// addUnacked makes an entry unacked. The entry must be detached, that is, in none of the queue's
// lists or trees.
func (q *Queue) addUnacked(e Entry, r *entryRecord, h Hold) {
	s := q.store
	slot := s.holds.alloc()
	*s.holds.mut(slot) = holdRecord{Hold: h, entry: e}
	r.state, r.hold = stateUnacked, slot
	q.unackedList.append(s, e, r)
	q.unacked++
	q.unackedBytes += int64(r.bodyBytes)
	s.digest.Add(holdDigest(q.serial, r, &h))
}

// removeUnacked detaches an unacked entry.
func (q *Queue) removeUnacked(e Entry, r *entryRecord) {
	s := q.store
	s.digest.Sub(holdDigest(q.serial, r, &s.holds.at(r.hold).Hold))
	s.holds.free(r.hold)
	r.hold = 0
	q.unackedList.remove(s, e, r)
	q.unacked--
	q.unackedBytes -= int64(r.bodyBytes)
}
