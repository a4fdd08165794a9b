package store

// checkReceipts checks the receipts and their trees, and adds their hashes to the digest. It must
// run after all entries have been visited.
func (c *checker) checkReceipts() {
	s, rs := c.s, &c.s.receipts
	type counts struct{ leased, received, attempts int }
	byQueue, total := make([]counts, len(s.queueSlots)), 0
	//fsm:unordered entries do not affect one another
	for e := range c.visited {
		r, slot := s.entries.at(uint32(e)), rs.ofEntry.pages.at(e)
		if slot == 0 {
			if s.leaseOf(r) != 0 {
				c.fault("entry %d is leased without a receipt", e)
			}
			continue
		}
		rc, n := rs.records.at(slot), &byQueue[r.queue]
		if rc.entry != e || !rc.fits(r.state == stateUnacked, r.state == stateDelayed) || (rc.UntilMillis != 0) != (s.leaseOf(r) == slot) {
			c.fault("entry %d in place %d has the receipt %+v", e, r.state, *rc)
		}
		total++
		n.leased += int(min(uint64(rc.UntilMillis), 1))
		n.received += int(min(rc.Delivery, 1))
		n.attempts += int(min(rc.Attempt, 1))
		c.digest.Add(receiptDigest(s.queueSerials[r.queue], r, &rc.Receipt))
	}
	for slot, q := range s.queueSlots {
		if q == nil {
			continue
		}
		received := c.checkReceiptTree(&rs.byID, q.receipts.received, func(a, b uint32) bool { return s.idOfReceipt(a).Less(s.idOfReceipt(b)) })
		attempts := c.checkReceiptTree(&rs.byAttempt, q.receipts.attempts, func(a, b uint32) bool {
			return rs.records.at(a).attemptBefore(&rs.records.at(b).Receipt)
		})
		if got := (counts{q.leased, received, attempts}); got != byQueue[slot] {
			c.fault("queue %d has the receipts %+v, and counts %+v", q.serial, byQueue[slot], got)
		}
	}
	if total != rs.records.live {
		c.fault("%d entries have receipts, %d receipts exist", total, rs.records.live)
	}
	c.checkForest(&rs.byID, "receipts by ID")
	c.checkForest(&rs.byAttempt, "receipts by attempt")
	if rs.records.name != "" {
		checkSlab(c, &rs.records)
	}
}

// checkReceiptTree checks the shape and the order of a tree, and returns its size.
func (c *checker) checkReceiptTree(f *forest, t tree, before func(a, b uint32) bool) int {
	slots := c.checkTree(f, t, "receipts")
	for i := 1; i < len(slots); i++ {
		if !before(slots[i-1], slots[i]) {
			c.fault("receipt %d is out of order", slots[i])
		}
	}
	return len(slots)
}
