package store

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
)

// KeyID identifies a key, which is a group of a queue's messages that has its own share of the
// workers and its own limits. The zero KeyID means no key.
type KeyID [16]byte

// KeyOf returns the ID of the key with the given text, which is the first half of its SHA-256.
func KeyOf(text []byte) KeyID {
	sum := sha256.Sum256(text)
	return KeyID(sum[:16])
}

func (id *KeyID) high() uint64 { return binary.BigEndian.Uint64(id[:8]) }
func (id *KeyID) low() uint64  { return binary.BigEndian.Uint64(id[8:]) }

func (id *KeyID) less(o *KeyID) bool {
	return id.high() < o.high() || id.high() == o.high() && id.low() < o.low()
}

// Key is the key of a message, with the weight that the message asks for.
type Key struct {
	ID     KeyID
	Weight uint16 // 0 means 1; capped at MaxWeight
}

// MaxWeight is the highest weight of a key.
const MaxWeight = 1000

// turnsPerRound is how far a delivery advances the turn of a key with weight 1.
const turnsPerRound = 1 << 16

// KeyLimits holds the settings of one key. The zero value means no limits.
type KeyLimits struct {
	Concurrency int64 // unacked entries; 0 means no limit
	Rate        Rate
	Weight      uint16 // if 0, the key has the weight that its latest message asked for
	Paused      bool
}

// KeyRules gives the settings of every key of an index. LimitsFor is called whenever a key changes.
type KeyRules interface {
	LimitsFor(id KeyID) KeyLimits
}

// keyRecord is the stored form of a key. It has no pointers.
//
// The record includes the outcome of its last filing, so a restore rebuilds the trees of open and
// sleeping keys without knowing the rules or the time. It could not derive that outcome anyway,
// because waking and refiling proceed under a budget.
type keyRecord struct {
	// servedBefore reads only the first 27 bytes, which usually share a cache line.
	turn         uint64
	headIndex    uint64 // ID and priority of the first ready entry, if the key is open (derived)
	headOrdinal  uint32
	held         uint32 // derived
	weight       uint16 // effective weight
	headPriority uint8

	deliverable uint32 // entries that the key's limits admitted; nonzero if the key is open
	id          KeyID
	bucket      Bucket
	wakeMillis  int64  // nonzero if the key is asleep
	asked       uint16 // weight that the latest entry asked for

	// These fields are derived.
	index          uint32 // slot of the KeyIndex
	ready, delayed uint32
	readyTree      tree // in the key's delivery order
	otherTree      tree // unacked and delayed entries; by ID if the index is ordered
}

const keyRecordBytes = 104

func (key *keyRecord) empty() bool { return key.readyTree.root|key.otherTree.root == 0 }

func (key *keyRecord) head() ID { return ID{key.headIndex, key.headOrdinal} }

// servedBefore is the order of open keys. The higher priority of the head comes first, then the
// lower number of unacked entries relative to the weight, then the earlier turn, and then the older
// head.
func (key *keyRecord) servedBefore(o *keyRecord) bool {
	if key.headPriority != o.headPriority {
		return key.headPriority > o.headPriority
	}
	if a, b := uint64(key.held)*uint64(o.weight), uint64(o.held)*uint64(key.weight); a != b {
		return a < b
	}
	if key.turn != o.turn {
		return key.turn < o.turn
	}
	return key.head().Less(o.head())
}

// wakesBefore is the order of sleeping keys.
func (key *keyRecord) wakesBefore(o *keyRecord) bool {
	return key.wakeMillis < o.wakeMillis || key.wakeMillis == o.wakeMillis && key.id.less(&o.id)
}

// effectiveWeight returns the key's weight under the given limits.
func (key *keyRecord) effectiveWeight(limits *KeyLimits) uint16 {
	if limits.Weight != 0 {
		return min(limits.Weight, MaxWeight)
	}
	return key.asked
}

// Every change to a key is enclosed in edit, or create, and file.

// edit returns the record of a key for changing. The caller must file the key afterward.
func (k *KeyIndex) edit(slot uint32) *keyRecord {
	key := k.store.keys.records.mut(slot)
	k.subDigest(keyDigest(k.serial, key))
	return key
}

// create adds a key without entries. The caller must file the key afterward.
//
// The new key comes after the keys that are still waiting for their turn in this round, but just
// before those that have had it. In a tie it would lose to their older heads, and wait for one more
// job. A stream of new keys starves nobody, because serving one of them advances the clock.
func (k *KeyIndex) create(id KeyID, asked uint16) (slot uint32, key *keyRecord) {
	keys := &k.store.keys
	slot = keys.records.alloc()
	key = keys.records.mut(slot)
	*key = keyRecord{id: id, asked: asked, index: k.slot}
	limits := k.limitsFor(id)
	key.turn = k.clock + turnsPerRound/uint64(key.effectiveWeight(&limits)) - 1
	k.table.insert(keys, slot)
	return slot, key
}

// charge accounts for a delivery in the turn and the rate of a key that is being edited.
func (k *KeyIndex) charge(slot uint32, key *keyRecord) {
	k.unschedule(slot, key)
	if key.turn > k.clock {
		k.subDigest(k.headerDigest())
		k.clock = key.turn
		k.addDigest(k.headerDigest())
	}
	limits := k.limitsFor(key.id)
	key.turn = k.clock + turnsPerRound/uint64(key.effectiveWeight(&limits))
	key.bucket = limits.Rate.Charge(key.bucket, k.store.keys.nowMillis)
}

// file completes a change to a key. It decides whether the key is open, asleep, waiting for one of
// its entries to change, or forgotten, and moves it to the right place.
func (k *KeyIndex) file(slot uint32, key *keyRecord) {
	limits, now := k.limitsFor(key.id), k.store.keys.nowMillis
	key.bucket = limits.Rate.Clamp(key.bucket, now)
	weight := key.effectiveWeight(&limits)
	room, allowed := k.room(key, &limits), limits.Rate.Available(key.bucket, now)
	deliverable, wakeMillis := uint32(min(room, allowed)), int64(0)
	switch {
	case key.empty():
		// Forgetting the key before its bucket is full would let its next message exceed the rate.
		if wakeMillis = key.bucket.fullMillis(); wakeMillis <= now || key.bucket == 0 {
			k.forget(slot, key)
			return
		}
	case allowed == 0 && (room > 0 || key.delayed > 0): // a poison candidate needs the rate too
		wakeMillis = limits.Rate.AllowedMillis(key.bucket)
	}
	if deliverable > 0 && key.deliverable > 0 && weight == key.weight {
		k.deliverable += int(deliverable) - int(key.deliverable)
		key.deliverable = deliverable
	} else if deliverable > 0 || wakeMillis == 0 || wakeMillis != key.wakeMillis {
		k.unschedule(slot, key)
		key.deliverable, key.wakeMillis, key.weight = deliverable, wakeMillis, weight
		k.schedule(slot, key)
	}
	key.weight = weight
	k.addDigest(keyDigest(k.serial, key))
}

// room returns how many of a key's ready entries could be delivered at once, apart from its rate.
func (k *KeyIndex) room(key *keyRecord, limits *KeyLimits) int64 {
	switch {
	case limits.Paused, k.waitsForOrder(key):
		return 0
	case k.ordered:
		return min(int64(key.ready), k.freeSlots(key, limits), 1)
	}
	return min(int64(key.ready), k.freeSlots(key, limits))
}

// freeSlots returns how many more unacked entries a key's concurrency limit allows.
func (k *KeyIndex) freeSlots(key *keyRecord, limits *KeyLimits) int64 {
	if limits.Concurrency <= 0 || k.ordered && !k.store.keys.limitsOrdered {
		return math.MaxInt64
	}
	return max(limits.Concurrency-int64(key.held), 0)
}

// waitsForOrder reports whether a key of an ordered index must hold back its first ready entry.
func (k *KeyIndex) waitsForOrder(key *keyRecord) bool {
	return k.ordered && k.holdsBack(key.otherTree.first, key.readyTree.first)
}

// holdsBack reports whether an unacked or delayed entry keeps another entry of its ordered key from
// being delivered. Either may be 0. A newer entry does not if it is leased, because one request can
// lease several entries of a key, and their leases can end in any order. Neither does a newer entry
// that was pushed with a delay, or a steady stream of those would close the key forever.
func (k *KeyIndex) holdsBack(other, e uint32) bool {
	if other == 0 || e == 0 {
		return other != 0
	}
	s := k.store
	r := s.entries.at(other)
	if r.id().Less(s.entries.at(e).id()) {
		return true
	}
	if r.state == stateDelayed {
		return r.deliveries > 0
	}
	return s.leaseOf(r) == 0
}

// schedule adds a key to the tree of open or of sleeping keys, if its record says so.
func (k *KeyIndex) schedule(slot uint32, key *keyRecord) {
	keys := &k.store.keys
	switch {
	case key.deliverable > 0:
		head := k.store.entries.at(key.readyTree.first)
		key.headIndex, key.headOrdinal, key.headPriority = head.index, head.ordinal, head.priority
		keys.schedules.insert(&k.open, slot, func(other uint32) bool { return key.servedBefore(keys.records.at(other)) })
		k.deliverable += int(key.deliverable)
	case key.wakeMillis != 0:
		keys.schedules.insert(&k.sleeping, slot, func(other uint32) bool { return key.wakesBefore(keys.records.at(other)) })
	}
}

// unschedule removes a key from the tree of open or of sleeping keys. A change to the key's head,
// turn or number of unacked entries must call it, because file assumes that a key that is still
// open is in the right place.
func (k *KeyIndex) unschedule(slot uint32, key *keyRecord) {
	switch {
	case key.deliverable > 0:
		k.store.keys.schedules.remove(&k.open, slot)
		k.deliverable -= int(key.deliverable)
	case key.wakeMillis != 0:
		k.store.keys.schedules.remove(&k.sleeping, slot)
	}
	key.deliverable, key.wakeMillis = 0, 0
}

func (k *KeyIndex) forget(slot uint32, key *keyRecord) {
	keys := &k.store.keys
	k.unschedule(slot, key)
	k.table.remove(keys, slot)
	keys.records.free(slot)
	k.releaseIfUnused()
}

func (k *KeyIndex) limitsFor(id KeyID) KeyLimits {
	if k.rules == nil {
		return KeyLimits{}
	}
	return k.rules.LimitsFor(id)
}
