package jobs

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// cell says that a message with a certain job ID was in a slot of the store. From the highest bit
// down, it has 24 bits of the hash of the job's ID, 8 bits of the hash of the message's place, and
// the slot. The place shows in most cases that another message now has the slot.
type cell uint64

const (
	cellHashBits  = 24
	cellHashShift = 64 - cellHashBits
)

func newCell(id key, place store.ID, slot store.Entry) cell {
	return cell(id>>cellHashShift<<cellHashShift) | cell(placeCheck(place))<<32 | cell(slot)
}

func placeCheck(place store.ID) uint8 {
	const mix = 0x9e3779b97f4a7c15
	return uint8((place.Index*mix + uint64(place.Ordinal)) * mix >> 56)
}

func (c cell) slot() store.Entry { return store.Entry(c) }

func (c cell) mayBeAt(place store.ID) bool { return uint8(c>>32) == placeCheck(place) }

// bucketCells is the average size at which buckets are split. A lookup reads one whole bucket.
const bucketCells = 256

// slotTable is a multimap from job IDs to slots. Its buckets are unsorted and grow by an eighth, so
// it takes about 9 bytes for each cell, which is half of what a Go map would take.
type slotTable struct {
	buckets [][]cell // the number is a power of two, and the highest bits of a cell select one
	cells   int
}

// newSlotTable returns an empty table that has enough buckets for a number of cells.
func newSlotTable(cells int) slotTable {
	return slotTable{buckets: make([][]cell, 1<<min(bits.Len(uint(cells/bucketCells)), cellHashBits))}
}

func (t *slotTable) bucketOf(hash uint64) *[]cell {
	i, _ := bits.Mul64(hash, uint64(len(t.buckets)))
	return &t.buckets[i]
}

func (t *slotTable) add(c cell) {
	b := t.bucketOf(uint64(c))
	if len(*b) == cap(*b) {
		*b = append(make([]cell, 0, len(*b)+len(*b)/8+4), *b...)
	}
	*b = append(*b, c)
	t.cells++
}

// find returns the cells that may belong to a job ID, with the latest additions first.
func (t *slotTable) find(id key) iter.Seq[cell] {
	return func(yield func(cell) bool) {
		for _, c := range slices.Backward(*t.bucketOf(uint64(id))) {
			if key(c)>>cellHashShift == id>>cellHashShift && !yield(c) {
				return
			}
		}
	}
}

// isCrowded reports whether the table needs more buckets.
func (t *slotTable) isCrowded() bool { return t.cells > 2*bucketCells*len(t.buckets) }

// resize fits the buckets and their capacity to the number of cells.
func (t *slotTable) resize() {
	resized := newSlotTable(t.cells)
	for i, b := range t.buckets {
		for _, c := range b {
			resized.add(c)
		}
		t.buckets[i] = nil
	}
	*t = resized
}

// sweepPosition is where slotTable.sweep continues. The zero value is the start.
type sweepPosition struct{ bucket, offset int }

// sweep examines up to limit cells, and removes those that keep rejects. It reports whether it has
// reached the end.
func (t *slotTable) sweep(at *sweepPosition, limit int, keep func(cell) bool) (atEnd bool) {
	for ; limit > 0 && at.bucket < len(t.buckets); limit-- {
		switch b := t.buckets[at.bucket]; {
		case at.offset >= len(b):
			*at = sweepPosition{bucket: at.bucket + 1}
		case keep(b[at.offset]):
			at.offset++
		default:
			b[at.offset] = b[len(b)-1]
			t.buckets[at.bucket] = b[:len(b)-1]
			t.cells--
		}
	}
	return at.bucket >= len(t.buckets)
}

func (t *slotTable) sizeBytes() int {
	const headerBytes, cellBytes = 24, 8
	total := headerBytes * len(t.buckets)
	for _, b := range t.buckets {
		total += cellBytes * cap(b)
	}
	return total
}
