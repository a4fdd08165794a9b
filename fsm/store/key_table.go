package store

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// keyTable finds the keys of one index by ID. It is a hash table whose buckets are trees, so IDs
// that were chosen to collide cost O(log n) time. A key's bucket is given by the highest bits of
// its ID, so the table also lists the keys in order of ID, which is the same on every replica. A Go
// map could not do that, and would take about five times as much memory for its buckets.
//
// The table grows in small steps. Meanwhile, the keys up to and including moved are in roots, and
// the others are in old.
type keyTable struct {
	roots []uint32 // the length is 0 or a power of two
	old   []uint32 // nil unless the table is growing
	next  int      // first bucket of old that may have keys
	moved KeyID
	count int
}

const (
	// growthSteps is how many keys or empty buckets an insertion moves. Four are enough to finish
	// before the table has to grow again.
	growthSteps = 4

	retainedBuckets = 64 // capacity that an empty table keeps
)

// bucketOf returns the number of an ID's bucket among n.
func bucketOf(id *KeyID, n int) int {
	number, _ := bits.Mul64(id.high(), uint64(n))
	return int(number)
}

// root returns the root of the bucket for an ID. The table must have buckets.
func (t *keyTable) root(id *KeyID) *uint32 {
	if t.old != nil && t.moved.less(id) {
		return &t.old[bucketOf(id, len(t.old))]
	}
	return &t.roots[bucketOf(id, len(t.roots))]
}

// find returns the slot of a key, or 0.
func (t *keyTable) find(keys *keyStore, id *KeyID) uint32 {
	if t.count == 0 {
		return 0
	}
	slot := *t.root(id)
	for slot != 0 {
		other := &keys.records.at(slot).id
		if *other == *id {
			break
		}
		side := right
		if id.less(other) {
			side = left
		}
		slot = keys.buckets.at(slot).child[side]
	}
	return slot
}

// after returns the slot of the key with the lowest ID that is greater than id, or 0.
func (t *keyTable) after(keys *keyStore, id *KeyID) uint32 {
	greater := func(slot uint32) bool { return id.less(&keys.records.at(slot).id) }
	first := func(roots []uint32, from, to int) (slot uint32) {
		for b := from; b < to && slot == 0; b++ {
			slot = keys.buckets.search(roots[b], greater)
		}
		return slot
	}
	if t.old == nil {
		return first(t.roots, bucketOf(id, len(t.roots)), len(t.roots))
	}
	if slot := first(t.roots, bucketOf(id, len(t.roots)), bucketOf(&t.moved, len(t.roots))+1); slot != 0 {
		return slot
	}
	return first(t.old, max(bucketOf(id, len(t.old)), t.next), len(t.old))
}

// insert adds a key whose ID is not in the table.
func (t *keyTable) insert(keys *keyStore, slot uint32) {
	if t.old == nil && t.count >= len(t.roots) {
		t.resize(keys, max(2*len(t.roots), 1))
	}
	for i := 0; i < growthSteps && t.old != nil; i++ {
		t.moveOne(keys)
	}
	t.link(keys, slot)
	t.count++
}

func (t *keyTable) remove(keys *keyStore, slot uint32) {
	t.unlink(keys, slot)
	if t.count--; t.count == 0 && len(t.roots) > retainedBuckets {
		t.resize(keys, 0)
	}
}

func (t *keyTable) link(keys *keyStore, slot uint32) {
	id := &keys.records.at(slot).id
	root := t.root(id)
	bucket := tree{root: *root}
	keys.buckets.insertFromRoot(&bucket, slot, func(other uint32) bool { return id.less(&keys.records.at(other).id) })
	*root = bucket.root
}

func (t *keyTable) unlink(keys *keyStore, slot uint32) {
	root := t.root(&keys.records.at(slot).id)
	bucket := tree{root: *root}
	keys.buckets.remove(&bucket, slot)
	*root = bucket.root
}

// resize gives the table n buckets. Unless the table is empty, it must not be growing already.
func (t *keyTable) resize(keys *keyStore, n int) {
	keys.tableBytes -= t.memoryBytes()
	old := t.roots
	if t.count == 0 {
		old = nil
	}
	*t = keyTable{roots: make([]uint32, n), old: old, count: t.count}
	keys.tableBytes += t.memoryBytes()
}

// moveOne moves the first key of old to roots, or passes an empty bucket.
func (t *keyTable) moveOne(keys *keyStore) {
	if root := t.old[t.next]; root != 0 {
		slot := keys.buckets.search(root, func(uint32) bool { return true })
		t.unlink(keys, slot)
		t.moved = keys.records.at(slot).id
		t.link(keys, slot)
		return
	}
	if t.next++; t.next == len(t.old) {
		keys.tableBytes -= 4 * int64(len(t.old))
		t.old = nil
		return
	}
	start, _ := bits.Div64(uint64(t.next), 0, uint64(len(t.old))) // of the next bucket's IDs
	binary.BigEndian.PutUint64(t.moved[:8], start-1)
	binary.BigEndian.PutUint64(t.moved[8:], math.MaxUint64)
}

func (t *keyTable) memoryBytes() int64 { return 4 * int64(len(t.roots)+len(t.old)) }
