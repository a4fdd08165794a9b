package compaction

import (
	"hash/maphash"
	"math"
	"math/bits"
)

const (
	// keysMax is the number of keys of a full map. Its slots then take 24 MiB, and 30 MiB at the
	// moment when it grows to that size.
	keysMax = 1_000_000
	// The map starts with about this many slots, and grows by growthFactor.
	slotsMin     = 256
	growthFactor = 4
)

// keyMap maps keys to their newest offsets. It stores only a 128-bit hash of each key. The seeds
// are random, so a producer cannot choose two keys that collide.
type keyMap struct {
	seeds   [2]maphash.Seed
	base    uint64 // the lowest offset
	slots   []slot // an open-addressed table that is at most four fifths full
	count   int
	keysMax int
}

// slot has only 32-bit fields, so that it has no padding.
type slot struct {
	hash     keyHash
	distance uint32 // one more than the distance from base to the offset; 0 in an empty slot
}

type keyHash [4]uint32

func newKeyMap(keysMax int) *keyMap {
	m := &keyMap{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, keysMax: keysMax}
	m.grow()
	return m
}

// put records an offset, which must be higher than all earlier ones. It returns false if the map
// has no room for the key or the offset. It always has room for the first.
func (m *keyMap) put(key []byte, offset uint64) bool {
	if m.count == 0 {
		m.base = offset
	}
	if offset-m.base >= math.MaxUint32 {
		return false
	}
	hash := m.hash(key)
	s := m.find(hash)
	if s.distance == 0 {
		if m.count == m.keysMax {
			return false
		}
		m.count++
		if slotsFor(m.count) > len(m.slots) {
			m.grow()
			s = m.find(hash)
		}
	}
	*s = slot{hash, uint32(offset-m.base) + 1}
	return true
}

// newest returns the newest offset of a key.
func (m *keyMap) newest(key []byte) (offset uint64, ok bool) {
	s := m.find(m.hash(key))
	return m.base + uint64(s.distance) - 1, s.distance != 0
}

// countBetween returns the number of keys whose newest offset is from first up to next.
func (m *keyMap) countBetween(first, next uint64) (n int) {
	if next <= m.base {
		return 0
	}
	for i := range m.slots {
		distance := m.slots[i].distance
		if offset := m.base + uint64(distance) - 1; distance != 0 && first <= offset && offset < next {
			n++
		}
	}
	return n
}

func (m *keyMap) hash(key []byte) keyHash {
	a, b := maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)
	return keyHash{uint32(a), uint32(a >> 32), uint32(b), uint32(b >> 32)}
}

// find returns the slot that has a hash, or else the empty slot that it would take.
func (m *keyMap) find(hash keyHash) *slot {
	start, _ := bits.Mul32(hash[0], uint32(len(m.slots)))
	for i := int(start); ; i++ {
		if i == len(m.slots) {
			i = 0
		}
		if s := &m.slots[i]; s.distance == 0 || s.hash == hash {
			return s
		}
	}
}

// grow moves to the next size. The sizes are counted down from the largest, so that the last step
// is a full one.
func (m *keyMap) grow() {
	size := slotsFor(m.keysMax)
	for size/growthFactor > max(len(m.slots), slotsMin) {
		size /= growthFactor
	}
	old := m.slots
	m.slots = make([]slot, size)
	for _, s := range old {
		if s.distance != 0 {
			*m.find(s.hash) = s
		}
	}
}

func slotsFor(keys int) int { return keys + keys/4 + 1 }
