package compaction

import (
	"encoding/binary"
	"math"
	"testing"
	"unsafe"
)

func TestKeyMapGrowsToItsLimit(t *testing.T) {
	key := func(i uint64) []byte { return binary.BigEndian.AppendUint64(nil, i) }
	m := newKeyMap(keysMax)
	sizeBytes := func() int { return len(m.slots) * int(unsafe.Sizeof(slot{})) }
	if sizeBytes() > 32<<10 {
		t.Errorf("an empty map has %d bytes", sizeBytes())
	}
	const base = 1 << 40
	for i := range uint64(keysMax) {
		before := sizeBytes()
		if !m.put(key(i), base+i) {
			t.Fatalf("the map is full after %d keys", i)
		}
		if sizeBytes() != before && sizeBytes()+before > 32<<20 {
			t.Fatalf("growing takes %d bytes", sizeBytes()+before)
		}
	}
	if m.put(key(keysMax), base+keysMax) {
		t.Error("a full map takes another key")
	}
	if !m.put(key(0), base+math.MaxUint32-1) || m.put(key(1), base+math.MaxUint32) {
		t.Error("the offsets of a map do not end at 32 bits")
	}
	for i := uint64(1); i <= keysMax; i += 999 {
		if got, ok := m.newest(key(i)); ok != (i < keysMax) || ok && got != base+i {
			t.Fatalf("key %d has the offset %d (%t)", i, got, ok)
		}
	}
	if got := m.countBetween(base, base+10); got != 9 {
		t.Errorf("%d keys have one of the first ten offsets, want 9", got)
	}
}
