package store

// HeldAfter returns the first unacked entry whose delivery ID is greater than delivery, or 0. near
// is the probable handle of the entry with that delivery ID. If it is wrong, the cost is the
// distance to the nearer end of the list, so that following new deliveries stays cheap.
func (q *Queue) HeldAfter(delivery uint64, near Entry) Entry {
	s := q.store
	record := func(e Entry) *entryRecord { return s.entries.at(uint32(e)) }
	deliveryOf := func(e Entry) uint64 { return s.holds.at(record(e).hold).Delivery }
	isHeld := s.entries.has(uint32(near)) && record(near).queue == q.slot && record(near).state == stateUnacked
	if isHeld && deliveryOf(near) == delivery {
		return record(near).next
	}
	front, back := q.unackedList.first, q.unackedList.last
	for front != 0 && deliveryOf(front) <= delivery {
		if deliveryOf(back) <= delivery {
			return record(back).next
		}
		front, back = record(front).next, record(back).prev
	}
	return front
}

// IDAt returns the ID of the entry that the handle e refers to. ok is false unless that is an entry
// of this queue.
func (q *Queue) IDAt(e Entry) (id ID, ok bool) {
	if !q.store.entries.has(uint32(e)) {
		return id, false
	}
	r := q.store.entries.at(uint32(e))
	return r.id(), r.queue == q.slot
}
