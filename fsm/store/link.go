package store

// Link ties an entry to objects of the caller, so that the caller can account for the entry without
// reading its message. The caller defines the values, and 0 means no link. Entries without a link
// cost no extra memory.
type Link uint64

// LinkClassBits is the number of low bits that form the class of a Link. Each queue counts its
// linked entries by class.
const LinkClassBits = 3

// Class returns the low bits of the link.
func (l Link) Class() uint8 { return uint8(l) & (1<<LinkClassBits - 1) }

// HasLinks reports whether any entry has a link.
func (s *Store) HasLinks() bool { return s.links.allocated > 0 }

// Link returns the link of an entry, or 0.
func (s *Store) Link(e Entry) Link { return s.links.pages.at(e) }

// SetLink gives an entry in any state a link, or removes its link if l is 0.
func (q *Queue) SetLink(e Entry, l Link) {
	r := q.mutEntry(e) // so that the next snapshot writes the entry's page again
	q.dropLink(e, r)
	q.addLink(e, r, l)
}

// Linked returns the number of entries that have a link of the given class.
func (q *Queue) Linked(class uint8) int { return int(q.linked[class]) }

// EachLinked calls f for every entry that has a link, in an order that differs between replicas.
// f must not change the Store.
func (s *Store) EachLinked(f func(e Entry, l Link)) { s.links.pages.each(f) }

func (q *Queue) addLink(e Entry, r *entryRecord, l Link) {
	if l == 0 {
		return
	}
	q.store.links.set(e, l)
	q.linked[l.Class()]++
	q.store.digest.Add(linkDigest(q.serial, r, l))
}

func (q *Queue) dropLink(e Entry, r *entryRecord) {
	l := q.store.Link(e)
	if l == 0 {
		return
	}
	q.store.links.clear(e)
	q.linked[l.Class()]--
	q.store.digest.Sub(linkDigest(q.serial, r, l))
}

type linkCounts [1 << LinkClassBits]int32

// checkLinks checks the counts of links, and adds their hashes to the digest. It must run after all
// entries have been visited.
func (c *checker) checkLinks() {
	s := c.s
	byQueue := make([]linkCounts, len(s.queueSlots))
	s.EachLinked(func(e Entry, l Link) {
		if c.visited[e] == 0 {
			c.fault("entry %d has a link, but is in no queue", e)
			return
		}
		r := s.entries.at(uint32(e))
		byQueue[r.queue][l.Class()]++
		c.digest.Add(linkDigest(s.queueSerials[r.queue], r, l))
	})
	for slot, q := range s.queueSlots {
		if q != nil && q.linked != byQueue[slot] {
			c.fault("queue %d has the links %v, and counts %v", q.serial, byQueue[slot], q.linked)
		}
	}
}
