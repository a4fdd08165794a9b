package store

// checkMarks checks the marks of a FIFO whose links are sound.
func (c *checker) checkMarks(q *Queue, l *priorityLevel) {
	s := c.s
	marks := c.checkTree(&s.marks.links, l.marks, "marks")
	unmarked := uint32(0)
	for e := l.fifo.first; e != 0; e = s.entries.at(uint32(e)).next {
		switch slot := s.entries.at(uint32(e)).hold; {
		case slot == 0:
			unmarked++
		case len(marks) == 0 || marks[0] != slot || *s.marks.entries.at(slot) != e:
			c.fault("entry %d of queue %d has a mark that is not its own", e, q.serial)
			return
		default:
			marks, unmarked = marks[1:], 0
		}
		if unmarked == markSpacing {
			c.fault("queue %d has %d entries in a row without a mark", q.serial, unmarked)
		}
	}
	if len(marks) > 0 || unmarked > l.unmarked {
		c.fault("a FIFO of queue %d has %d marks too many, and ends with %d unmarked entries of at most %d",
			q.serial, len(marks), unmarked, l.unmarked)
	}
}

// checkDelayedByID checks that a queue's tree of delayed entries has all of them, in order of ID.
func (c *checker) checkDelayedByID(q *Queue) {
	s := c.s
	slots := c.checkTree(&s.requeued, q.delayedByID, "delayed entries")
	if len(slots) != q.delayed {
		c.fault("queue %d has %d delayed entries, and %d in its tree", q.serial, q.delayed, len(slots))
	}
	for i, slot := range slots {
		if c.visited[Entry(slot)] != stateDelayed || s.entries.at(slot).queue != q.slot {
			c.fault("entry %d is not delayed in queue %d, but is in its tree", slot, q.serial)
			return
		}
		if i > 0 && !s.idOf(Entry(slots[i-1])).Less(s.idOf(Entry(slot))) {
			c.fault("entry %d is out of order in the tree of delayed entries of queue %d", slot, q.serial)
		}
	}
}
