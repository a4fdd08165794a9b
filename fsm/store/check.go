package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Check verifies all invariants of the store: the state of each entry (queued message), the
// counters, reference counts, lists, keys, timers, chunks of contents, checksums and the digest. It
// reports up to maxFaults violations, and takes O(n) time.
//
// In its error texts, "held" means unacked, "returned" means requeued, a "place" is an entryState,
// and a "suspect" is a candidate poison message.
func (s *Store) Check() error {
	c := checker{s: s, visited: make(map[Entry]entryState), refs: make(map[Message]uint32), linked: make(map[*forest]int)}
	for slot, q := range s.queueSlots {
		if q != nil {
			c.checkQueue(slot, q)
		}
	}
	c.checkEntryCounts()
	c.checkForest(&s.requeued, "returned entries")
	c.checkForest(&s.marks.links, "marks")
	c.checkKeys()
	c.checkReceipts()
	c.checkLinks()
	c.checkNotes()
	c.checkTimers()
	c.checkRefCounts()
	c.checkChunks()
	c.checkSparseList()
	checkSlab(&c, &s.messages)
	checkSlab(&c, &s.entries)
	checkSlab(&c, &s.holds)
	checkSlab(&c, &s.delays)
	if c.digest != s.digest {
		c.fault("the digest is %x, its parts add up to %x", s.digest, c.digest)
	}
	if channel, tag, duplicate := s.findDuplicateTag(s.holdSlots()); duplicate {
		c.fault("channel %d has tag %d twice", channel, tag)
	}
	return errors.Join(c.faults...)
}

// checker recomputes the store's counters and digest for Check.
type checker struct {
	s        *Store
	faults   []error
	visited  map[Entry]entryState // the structure in which each entry was found
	refs     map[Message]uint32
	linked   map[*forest]int // nodes found in the trees of each forest
	unacked  int
	delays   int
	suspects int
	digest   Digest
	usage    Usage // of the queue that is being checked
}

const maxFaults = 20

func (c *checker) fault(format string, args ...any) {
	if len(c.faults) < maxFaults {
		c.faults = append(c.faults, fmt.Errorf("store: "+format, args...))
	}
}

func (c *checker) checkQueue(slot int, q *Queue) {
	if q.store != c.s || q.slot != uint32(slot) || c.s.queues[q.serial] != q || c.s.queueSerials[slot] != q.serial {
		c.fault("queue %d is not where it should be", q.serial)
		return
	}
	c.usage = Usage{}
	ready, bytes := 0, int64(0)
	var inUse [4]uint64
	for i := range q.levels.used {
		l := &q.levels.used[i]
		n, priority := c.checkLevel(q, l, &bytes)
		if n == 0 {
			c.fault("queue %d has an empty level", q.serial)
			continue
		}
		ready += n
		if i != q.levels.rank(priority) {
			c.fault("queue %d has level %d in the wrong place", q.serial, priority)
		}
		inUse[priority>>6] |= 1 << (priority & 63)
	}
	if inUse != q.levels.inUse {
		c.fault("queue %d has the levels %x, its map says %x", q.serial, inUse, q.levels.inUse)
	}
	unacked, unackedBytes := c.checkUnacked(q)
	c.unacked += unacked
	suspects := c.checkDelayed(q, &q.suspectList)
	postponed := c.checkDelayed(q, &q.postponedList)
	if postponed != q.postponed {
		c.fault("queue %d has %d postponed entries, and counts %d", q.serial, postponed, q.postponed)
	}
	delayed := c.checkDelayed(q, &q.delayedList) + suspects + postponed
	if c.usage != q.usage {
		c.fault("queue %d has the usage %+v, and counts %+v", q.serial, c.usage, q.usage)
	}
	c.checkDelayedByID(q)
	c.delays += delayed
	c.suspects += suspects
	if ready != q.ready || unacked != q.unacked || delayed != q.delayed || bytes != q.readyBytes || unackedBytes != q.unackedBytes {
		c.fault("queue %d has %d ready of %d bytes, %d held of %d and %d delayed, and counts %d, %d, %d, %d, %d",
			q.serial, ready, bytes, unacked, unackedBytes, delayed, q.ready, q.readyBytes, q.unacked, q.unackedBytes, q.delayed)
	}
}

// checkLevel checks a priority level, and returns the number of its entries and their priority. It
// adds their body sizes to *bytes.
func (c *checker) checkLevel(q *Queue, l *priorityLevel, bytes *int64) (n int, priority uint8) {
	visit := func(e Entry, want entryState) *entryRecord {
		r := c.visit(q, e, want)
		if r == nil {
			return nil
		}
		if n > 0 && r.priority != priority {
			c.fault("entry %d of priority %d is on level %d of queue %d", e, r.priority, priority, q.serial)
		}
		n++
		priority = r.priority
		*bytes += int64(r.bodyBytes)
		return r
	}
	c.walkList(&l.fifo, func(e Entry, prev *entryRecord) *entryRecord {
		r := visit(e, stateFIFO)
		if r != nil && prev != nil && !prev.id().Less(r.id()) {
			c.fault("entry %d is out of order in a FIFO of queue %d", e, q.serial)
		}
		return r
	})
	if len(c.faults) == 0 {
		c.checkMarks(q, l)
	}
	var prev *entryRecord
	for _, slot := range c.checkTree(&c.s.requeued, l.requeued, "returned entries") {
		r := visit(Entry(slot), stateRequeued)
		if r != nil && prev != nil && !prev.id().Less(r.id()) {
			c.fault("entry %d is out of order among the returned of queue %d", slot, q.serial)
		}
		prev = r
	}
	return n, priority
}

// walkList checks the links of a list, and calls visit for each entry until it returns nil.
func (c *checker) walkList(l *entryList, visit func(e Entry, prev *entryRecord) *entryRecord) {
	var last Entry
	var prev *entryRecord
	for e := l.first; e != 0; {
		r := visit(e, prev)
		if r == nil {
			return
		}
		if prev != nil && r.prev != last {
			c.fault("entry %d is listed after %d, and says %d", e, last, r.prev)
		}
		last, prev, e = e, r, r.next
	}
	if last != l.last {
		c.fault("a list ends with entry %d, and says %d", last, l.last)
	}
}

func (c *checker) checkUnacked(q *Queue) (n int, bytes int64) {
	s := c.s
	c.walkList(&q.unackedList, func(e Entry, prev *entryRecord) *entryRecord {
		r := c.visit(q, e, stateUnacked)
		if r == nil {
			return nil
		}
		n++
		bytes += int64(r.bodyBytes)
		if !s.holds.has(r.hold) || s.holds.at(r.hold).entry != e {
			c.fault("entry %d is held without a hold", e)
			return nil
		}
		h := &s.holds.at(r.hold).Hold
		if prev != nil && s.holds.at(prev.hold).Delivery >= h.Delivery {
			c.fault("entry %d is out of order among the held of queue %d", e, q.serial)
		}
		if h.Delivery > s.lastDelivery {
			c.fault("entry %d has delivery id %d, the last is %d", e, h.Delivery, s.lastDelivery)
		}
		c.digest.Add(holdDigest(q.serial, r, h))
		return r
	})
	return n, bytes
}

func (c *checker) checkDelayed(q *Queue, l *entryList) (n int) {
	s := c.s
	c.walkList(l, func(e Entry, prev *entryRecord) *entryRecord {
		r := c.visit(q, e, stateDelayed)
		if r == nil {
			return nil
		}
		n++
		if !s.delays.has(r.hold) {
			c.fault("entry %d is delayed without a delay", e)
			return nil
		}
		d := s.delays.at(r.hold)
		if prev != nil && s.delays.at(prev.hold).Delivery >= d.Delivery || d.Delivery > s.lastDelivery || d.DueMillis == 0 || q.delayListFor(d) != l {
			c.fault("entry %d is out of order among the delayed of queue %d", e, q.serial)
		}
		c.digest.Add(delayDigest(q.serial, r, d))
		return r
	})
	return n
}

// checkTimers checks the order and size of the timer heap, and that every entry with a deadline has
// a node in it.
func (c *checker) checkTimers() {
	s, t := c.s, &c.s.timers
	waiting := make(map[Entry]bool)
	//fsm:unordered a set
	for e := range c.visited {
		if s.entries.at(uint32(e)).deadline(s) != 0 {
			waiting[e] = true
		}
	}
	if len(waiting) != t.active || len(t.nodes) > 2*t.active+timersSlack {
		c.fault("%d entries wait for a time, %d are counted, there are %d nodes", len(waiting), t.active, len(t.nodes))
	}
	for i := range t.nodes {
		n := &t.nodes[i]
		if i > 0 && n.before(&t.nodes[(i-1)/timerChildren]) {
			c.fault("node %d of the timers comes before its parent", i)
		}
		if n.valid(s) {
			delete(waiting, n.entry)
		} else if i == 0 {
			c.fault("the first node of the timers is stale")
		}
	}
	for _, e := range slices.Sorted(maps.Keys(waiting)) {
		c.fault("entry %d waits for a time and has no timer", e)
	}
}

// visit checks and counts an entry that was found in a structure for the state want. It returns nil
// if the entry is too inconsistent to inspect further.
func (c *checker) visit(q *Queue, e Entry, want entryState) *entryRecord {
	s := c.s
	if !s.entries.has(uint32(e)) {
		c.fault("queue %d lists entry %d, which is free", q.serial, e)
		return nil
	}
	if seen := c.visited[e]; seen != 0 {
		c.fault("entry %d is in place %d and in place %d", e, seen, want)
		return nil
	}
	c.visited[e] = want
	r := s.entries.at(uint32(e))
	if r.state != want || r.queue != q.slot {
		c.fault("entry %d is in place %d of queue slot %d, and says %d of %d", e, want, q.slot, r.state, r.queue)
	}
	if !s.messages.has(uint32(r.message)) {
		c.fault("entry %d refers to message %d, which is free", e, r.message)
		return nil
	}
	m := s.messages.at(uint32(r.message))
	if m.bodyBytes != r.bodyBytes {
		c.fault("entry %d has %d bytes, its message %d", e, r.bodyBytes, m.bodyBytes)
	}
	c.refs[r.message]++
	c.usage.Add(m.usage())
	c.digest.Add(entryDigest(q.serial, r, m))
	return r
}

func (c *checker) checkEntryCounts() {
	if len(c.visited) != c.s.entries.live {
		c.fault("%d entries are in some place, %d exist", len(c.visited), c.s.entries.live)
	}
	if c.suspects != c.s.suspects {
		c.fault("%d entries are suspects, %d are counted", c.suspects, c.s.suspects)
	}
	if c.delays != c.s.delays.live {
		c.fault("%d entries are delayed, %d delays exist", c.delays, c.s.delays.live)
	}
	if c.unacked != c.s.holds.live {
		c.fault("%d entries are held, %d holds exist", c.unacked, c.s.holds.live)
	}
}

func (c *checker) checkRefCounts() {
	s := c.s
	c.checkSharedBodies()
	s.departed.each(func(d *departedEntry) { c.refs[d.message]++ })
	for p := range s.messages.meta {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			r := s.messages.at(slot)
			want := c.refs[Message(slot)]
			if r.put {
				want++
			}
			if r.refs != want || r.refs == 0 {
				c.fault("message %d has %d references, and counts %d", slot, want, r.refs)
			}
		}
	}
}

// checkSharedBodies checks the messages that share a body, and counts their references to their
// bases.
func (c *checker) checkSharedBodies() {
	s, sharing := c.s, 0
	for p := range s.messages.meta {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			r := s.messages.at(slot)
			if r.base == 0 {
				continue
			}
			sharing++
			c.refs[r.base]++
			if base := uint32(r.base); !s.messages.has(base) || s.messages.at(base).base != 0 {
				c.fault("message %d shares the body of message %d, which has none", slot, base)
			} else if _, head, body := s.content(Message(slot)); !r.matches(head, body) || len(body) != int(r.bodyBytes) {
				c.fault("message %d does not match the body that it shares", slot)
			}
		}
	}
	if sharing != s.sharing {
		c.fault("%d messages share a body, %d are counted", sharing, s.sharing)
	}
}

// checkChunks recomputes each chunk's counters from the messages, and verifies every content.
func (c *checker) checkChunks() {
	s := c.s
	recount := make([]chunk, len(s.contents.chunks))
	var contentBytes, allocatedBytes, mappedBytes int64
	for p := range s.messages.meta {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			r := s.messages.at(slot)
			contentBytes += int64(r.sizeBytes())
			recount[r.chunk].contents++
			recount[r.chunk].live += r.sizeBytes() + contentHeaderBytes
			c.checkContent(slot, r)
		}
	}
	for number := range s.contents.chunks {
		k := &s.contents.chunks[number]
		if k.inFile() {
			mappedBytes += int64(len(k.data))
		} else {
			allocatedBytes += int64(len(k.data))
		}
		c.checkChunk(uint32(number), k, &recount[number])
	}
	for _, data := range s.contents.retired {
		allocatedBytes += int64(len(data))
	}
	if mappedBytes != s.contents.mappedBytes {
		c.fault("%d bytes of chunks lie in files, the count is %d", mappedBytes, s.contents.mappedBytes)
	}
	if contentBytes != s.contents.contentBytes || allocatedBytes != s.contents.allocatedBytes {
		c.fault("%d bytes of contents in %d of chunks, the counts are %d and %d", contentBytes, allocatedBytes, s.contents.contentBytes, s.contents.allocatedBytes)
	}
}

func (c *checker) checkContent(slot uint32, r *messageRecord) {
	k := &c.s.contents.chunks[r.chunk]
	size := r.sizeBytes()
	if uint64(r.offset)+uint64(size)+contentHeaderBytes > uint64(k.used) {
		c.fault("message %d lies beyond the used part of chunk %d", slot, r.chunk)
		return
	}
	header := k.data[r.offset:]
	if binary.LittleEndian.Uint32(header) != slot || binary.LittleEndian.Uint32(header[4:]) != size {
		c.fault("message %d has another's header in chunk %d", slot, r.chunk)
	}
	if crc32c.Sum(c.s.contents.content(r.chunk, r.offset, size)) != r.storedCRC() {
		c.fault("message %d does not match its checksum", slot)
	}
}

func (c *checker) checkChunk(number uint32, k, recount *chunk) {
	s := c.s
	open := number == s.contents.fresh || number == s.contents.moved
	sparse := k.data != nil && !open && k.isSparse()
	switch {
	case k.contents != recount.contents || k.live != recount.live:
		c.fault("chunk %d has %d contents of %d bytes, and counts %d of %d", number, recount.contents, recount.live, k.contents, k.live)
	case k.data != nil && k.contents == 0 && !open:
		c.fault("chunk %d is empty and was not freed", number)
	case k.data == nil && !slices.Contains(s.contents.vacant, number):
		c.fault("chunk %d has no memory and is not vacant", number)
	case sparse != k.sparse:
		c.fault("chunk %d is sparse: %t, and is listed: %t", number, sparse, k.sparse)
	}
}

// checkSparseList checks the list of sparse chunks, which are less than half full of live contents.
func (c *checker) checkSparseList() {
	s := c.s
	listed, dead, last := 0, int64(0), noChunk
	for number := s.contents.sparseFirst; number != noChunk; number = s.contents.chunks[number].next {
		k := &s.contents.chunks[number]
		if listed++; !k.sparse || k.prev != last || listed > len(s.contents.chunks) {
			c.fault("chunk %d is not well listed as sparse", number)
			return
		}
		dead += k.deadBytes()
		last = number
	}
	for i := range s.contents.chunks {
		if s.contents.chunks[i].sparse {
			listed--
		}
	}
	if listed != 0 || last != s.contents.sparseLast || dead != s.contents.sparseDeadBytes {
		c.fault("the sparse chunks have %d dead bytes, the count is %d; %d are not listed", dead, s.contents.sparseDeadBytes, -listed)
	}
}

// checkSlab compares the counters and the free list of a slab (a paged array of records) with its
// allocation bitmaps.
func checkSlab[T any](c *checker, s *slab[T]) {
	live, empty := -1, 0 // slot 0 is not counted
	open := make(map[int32]bool)
	for p := s.open; p >= 0 && !open[p]; p = s.meta[p].next {
		open[p] = true
	}
	for p := range s.meta {
		n := len(s.meta[p].appendSlots(nil, uint32(p)))
		if p == 0 {
			n++
		}
		live += n
		if n == 0 && s.pages[p] != nil {
			empty++
		}
		if n != int(s.meta[p].live) || n > 0 && s.pages[p] == nil {
			c.fault("page %d of the %s has %d records, and counts %d", p, s.name, n, s.meta[p].live)
		}
		if open[int32(p)] != (s.pages[p] != nil && n < pageRecords) {
			c.fault("page %d of the %s with %d records is open: %t", p, s.name, n, open[int32(p)])
		}
	}
	if live != s.live || empty != s.empty {
		c.fault("there are %d %s and %d empty pages, the counts are %d and %d", live, s.name, empty, s.live, s.empty)
	}
}
