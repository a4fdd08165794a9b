package store

import "cmp"

// KeyIndex groups the entries of one AMQP queue by key, and chooses which of them is delivered
// next. Several Queues can share an index. Their methods keep it current.
//
// A key is open if it has a ready entry and its limits allow a delivery. It is asleep if only the
// passing of time can open it, or if it has no entries and is kept until its rate allows a full
// burst again. Any other key waits for one of its entries to change. A key's head is its first
// ready entry by priority and then by ID, or by ID alone if the index is ordered.
//
// Snapshots and the digest cover the index, except for its rules.
type KeyIndex struct {
	store *Store
	indexHeader
	rules       KeyRules // nil means no limits
	deliverable int      // sum over the open keys
	occupied    int      // keys with entries
	dropped     bool
	layout
}

// indexHeader is the replicated state of a KeyIndex, apart from its keys.
type indexHeader struct {
	serial   uint64
	ordered  bool
	clock    uint64 // the latest turn that was served
	refiling bool
	refiled  KeyID // the last key that Refile has visited
}

// layout holds the fields of a KeyIndex that depend on slots.
type layout struct {
	slot     uint32 // in keyStore.indexSlots
	table    keyTable
	open     tree // in order of delivery
	sleeping tree // in order of waking
	queues   []*Queue
	digest   Digest // this index's part of keyStore.digest
	swept    KeyID  // the last key that sweep has freed in order of ID
}

// keyStore holds the keys of all indexes of a Store. It allocates nothing until the first index is
// created.
type keyStore struct {
	records   slab[keyRecord]
	ofEntry   column[uint32]
	members   forest // over entries: the trees of each key
	buckets   forest // over keys: the trees of each keyTable
	schedules forest // over keys: the open and the sleeping keys of each index

	indexes       map[uint64]*KeyIndex // by serial, without the dropped ones; never iterated
	indexSlots    []*KeyIndex          // by slot; nil if vacant
	vacantIndexes []uint32
	unswept       []*KeyIndex // dropped indexes that may still have keys

	tableBytes int64
	digest     Digest
	nowMillis  int64

	limitsOrdered bool // see LimitOrderedKeys
}

// inUse reports whether any index exists, even a dropped one that still has keys.
func (keys *keyStore) inUse() bool { return len(keys.indexSlots) > len(keys.vacantIndexes) }

func (keys *keyStore) memoryBytes() int64 {
	return keys.records.memoryBytes() + keys.ofEntry.memoryBytes(4) + keys.tableBytes +
		keys.members.memoryBytes() + keys.buckets.memoryBytes() + keys.schedules.memoryBytes()
}

// SetTime sets the time by which the rates of keys are judged. It must be called whenever the
// caller's clock advances, and after a restore. It wakes no keys.
func (s *Store) SetTime(nowMillis int64) { s.keys.nowMillis = nowMillis }

// LimitOrderedKeys makes concurrency limits apply to ordered keys, which can have several unacked
// entries if those are leased. It must be called again after a restore. It affects whether a key is
// open from that key's next change on.
func (s *Store) LimitOrderedKeys() { s.keys.limitsOrdered = true }

// NewKeyIndex creates an empty index. The serial must never have been used for an index, because
// data files may still name a dropped one. In an ordered index, each key delivers its entries one
// at a time, in order of ID.
func (s *Store) NewKeyIndex(serial uint64, ordered bool) *KeyIndex {
	return s.addKeyIndex(indexHeader{serial: serial, ordered: ordered})
}

func (s *Store) addKeyIndex(header indexHeader) *KeyIndex {
	keys := &s.keys
	if keys.indexes == nil {
		keys.indexes, keys.records = make(map[uint64]*KeyIndex), newSlab[keyRecord]("keys", keyRecordBytes)
		keys.records.pool = s.pages
	}
	if keys.indexes[header.serial] != nil {
		panic("store: NewKeyIndex with a serial that is in use")
	}
	k := &KeyIndex{store: s, indexHeader: header}
	if n := len(keys.vacantIndexes) - 1; n >= 0 {
		k.slot, keys.vacantIndexes = keys.vacantIndexes[n], keys.vacantIndexes[:n]
	} else {
		k.slot, keys.indexSlots = uint32(len(keys.indexSlots)), append(keys.indexSlots, nil)
	}
	keys.indexes[k.serial], keys.indexSlots[k.slot] = k, k
	k.addDigest(k.headerDigest())
	return k
}

// KeyIndex returns the index with the given serial, or nil.
func (s *Store) KeyIndex(serial uint64) *KeyIndex { return s.keys.indexes[serial] }

// KeyIndexes returns the number of indexes.
func (s *Store) KeyIndexes() int { return len(s.keys.indexes) }

// Drop deletes the index, which must not be used afterward. Its Queues then have no index, and
// their entries have no key.
//
// The time that Drop takes does not depend on the number of keys or entries. The records of the
// keys only stop being observable. Compact frees them later.
func (k *KeyIndex) Drop() {
	if k.dropped {
		panic("store: Drop of a KeyIndex that was dropped before")
	}
	keys := &k.store.keys
	for _, q := range k.queues {
		q.index, q.keyed = nil, 0
	}
	keys.digest.Sub(k.digest)
	delete(keys.indexes, k.serial)
	k.dropped, k.queues, k.rules = true, nil, nil
	if k.table.count > 0 {
		keys.unswept = append(keys.unswept, k)
	}
	k.releaseIfUnused()
}

// releaseIfUnused frees a dropped index that has no keys left.
func (k *KeyIndex) releaseIfUnused() {
	if keys := &k.store.keys; k.dropped && k.table.count == 0 {
		k.table.resize(keys, 0)
		keys.indexSlots[k.slot] = nil
		keys.vacantIndexes = append(keys.vacantIndexes, k.slot)
	}
}

// sweep takes up to budget steps toward freeing the keys of dropped indexes, and reports whether
// there are more. No snapshot has those keys, so the result is the same as that of a restore.
//
// The indexes take turns, because their keys share pages, and those may be on disk (see
// PageSpiller).
func (keys *keyStore) sweep(budget int) (more bool) {
	for ; budget > 0 && len(keys.unswept) > 0; budget-- {
		turn, last := budget%len(keys.unswept), len(keys.unswept)-1
		if k := keys.unswept[turn]; k.table.count > 0 {
			k.sweepStep()
		} else {
			keys.unswept[turn] = keys.unswept[last]
			keys.unswept[last], keys.unswept = nil, keys.unswept[:last]
		}
	}
	return len(keys.unswept) > 0
}

// sweepStep takes one entry away from a key of a dropped index. Filing the key frees it if it has
// no more entries, because the index has no rate that would keep it asleep.
func (k *KeyIndex) sweepStep() {
	s := k.store
	slot := k.nextToSweep()
	key := s.keys.records.at(slot)
	// The head goes last, so that the key keeps its place among the open keys until then.
	e := Entry(cmp.Or(key.otherTree.last, key.readyTree.last))
	if e == 0 {
		k.refile(slot)
		return
	}
	r := s.entries.at(uint32(e))
	s.queueSlots[r.queue].clearKey(s.leaveKey(e, r), e, r)
}

// nextToSweep prefers the open keys, whose order is about that of their pages. The order of IDs
// would visit the pages at random.
func (k *KeyIndex) nextToSweep() (slot uint32) {
	if k.open.last != 0 {
		return k.open.last
	}
	keys := &k.store.keys
	slot = k.table.after(keys, &k.swept)
	if key := keys.records.at(slot); key.ready+key.held+key.delayed <= 1 {
		k.swept = key.id
	}
	return slot
}

// Next returns the entry to deliver next, which is the head of the first open key. It returns
// nothing while the index is refiling. It takes O(1) time.
func (k *KeyIndex) Next() (Entry, bool) {
	if k.open.first == 0 || k.refiling {
		return 0, false
	}
	return Entry(k.store.keys.records.at(k.open.first).readyTree.first), true
}

// Admits reports whether the key of a ready entry or a poison candidate allows its delivery now. A
// candidate does not close an ordered key against itself.
func (k *KeyIndex) Admits(e Entry) bool {
	s := k.store
	owner, slot := s.keyOf(e)
	if owner != k || k.refiling {
		return false
	}
	key := s.keys.records.at(slot)
	limits := k.limitsFor(key.id)
	switch {
	case limits.Paused || key.wakeMillis != 0 || !limits.Rate.Allows(key.bucket, s.keys.nowMillis):
		return false
	case k.freeSlots(key, &limits) == 0:
		return false
	case !k.ordered:
		return true
	}
	other := key.otherTree.first
	if other == uint32(e) {
		other = s.keys.members.next(other)
	}
	return !k.holdsBack(other, uint32(e)) && s.older(Entry(key.readyTree.first), e) == e
}

// Follower returns the entry that comes next in the ordered key of a leased entry, if the key's
// limits allow it to be leased too. The caller must hold the leases of all older entries of the
// key.
func (k *KeyIndex) Follower(leased Entry) (Entry, bool) {
	s := k.store
	owner, slot := s.keyOf(leased)
	if owner != k || k.refiling || !k.ordered {
		return 0, false
	}
	key := s.keys.records.at(slot)
	limits, head := k.limitsFor(key.id), key.readyTree.first
	if head == 0 || k.holdsBack(s.keys.members.next(uint32(leased)), head) {
		return 0, false
	}
	if limits.Paused || k.freeSlots(key, &limits) == 0 || !limits.Rate.Allows(key.bucket, s.keys.nowMillis) {
		return 0, false
	}
	return Entry(head), true
}

// Ready returns the number of ready entries of a key.
func (k *KeyIndex) Ready(id KeyID) int {
	if slot := k.table.find(&k.store.keys, &id); slot != 0 {
		return int(k.store.keys.records.at(slot).ready)
	}
	return 0
}

// Newest returns the newest ready entry of an ordered key, and its newest other entry. Either is 0
// if there is none.
func (k *KeyIndex) Newest(id KeyID) (entries [2]Entry) {
	if slot := k.table.find(&k.store.keys, &id); slot != 0 && k.ordered {
		key := k.store.keys.records.at(slot)
		entries = [2]Entry{Entry(key.readyTree.last), Entry(key.otherTree.last)}
	}
	return entries
}

// Head returns the ready entry that a key delivers next, whether or not the key is open.
func (k *KeyIndex) Head(id KeyID) (e Entry, ok bool) {
	if slot := k.table.find(&k.store.keys, &id); slot != 0 {
		e = Entry(k.store.keys.records.at(slot).readyTree.first)
	}
	return e, e != 0
}

// NextWake returns the earliest time at which Wake has work to do. Any change to an entry can make
// that time earlier.
func (k *KeyIndex) NextWake() (millis int64, ok bool) {
	if k.sleeping.first == 0 {
		return 0, false
	}
	return k.store.keys.records.at(k.sleeping.first).wakeMillis, true
}

// Wake opens or forgets up to budget sleeping keys whose time has come, and returns their number.
func (k *KeyIndex) Wake(budget int) (used int) {
	for ; used < budget; used++ {
		if millis, ok := k.NextWake(); !ok || millis > k.store.keys.nowMillis {
			break
		}
		k.refile(k.sleeping.first)
	}
	return used
}

// SetRules sets the limits of the keys. It changes no key, so it must be followed by StartRefile
// unless the index is empty, or was restored from a snapshot of an index with the same rules.
func (k *KeyIndex) SetRules(rules KeyRules) { k.rules = rules }

// StartRefile begins to apply changed rules to the existing keys, or begins again. Next and Admits
// allow no delivery until Refile has visited all keys.
func (k *KeyIndex) StartRefile() { k.setRefiling(k.table.count > 0, KeyID{}) }

// Refiling reports whether Refile has work left.
func (k *KeyIndex) Refiling() bool { return k.refiling }

// Refile applies the rules to up to budget keys, in order of ID, and returns their number.
func (k *KeyIndex) Refile(budget int) (used int) {
	if !k.refiling {
		return 0
	}
	keys, last := &k.store.keys, k.refiled
	slot := k.table.after(keys, &last)
	for ; slot != 0 && used < budget; used++ {
		last = keys.records.at(slot).id
		k.refile(slot)
		slot = k.table.after(keys, &last)
	}
	if slot == 0 {
		last = KeyID{}
	}
	k.setRefiling(slot != 0, last)
	return used
}

func (k *KeyIndex) refile(slot uint32) { k.file(slot, k.edit(slot)) }

func (k *KeyIndex) setRefiling(refiling bool, last KeyID) {
	k.subDigest(k.headerDigest())
	k.refiling, k.refiled = refiling, last
	k.addDigest(k.headerDigest())
}

func (k *KeyIndex) addDigest(d Digest) {
	if !k.dropped {
		k.digest.Add(d)
		k.store.keys.digest.Add(d)
	}
}

func (k *KeyIndex) subDigest(d Digest) {
	if !k.dropped {
		k.digest.Sub(d)
		k.store.keys.digest.Sub(d)
	}
}
