package stream

import (
	"errors"
	"slices"
)

// A tombstone must outlast the older values of its key by a retention period, so that a consumer
// that has read such a value also gets the tombstone. The time at which the period starts belongs
// to offsets and not to segments. A small table is merged into one segment by every pass, and its
// tombstones would otherwise never expire.

// TombstoneMark says that the older values of all tombstones before an offset were gone at a time.
type TombstoneMark struct {
	Before        uint64
	CleanedMillis int64
}

// TombstoneMarksMax limits Compaction.Tombstones.
const TombstoneMarksMax = 16

// ExpiredBefore returns the offset below which all tombstones were cleaned at or before a time.
func (c *Compaction) ExpiredBefore(millis int64) (offset uint64) {
	for _, m := range c.Tombstones {
		if m.CleanedMillis <= millis {
			offset = m.Before
		}
	}
	return offset
}

// marksAfter returns a copy of the marks that are above an offset.
func marksAfter(marks []TombstoneMark, offset uint64) (later []TombstoneMark) {
	for _, m := range marks {
		if m.Before > offset {
			later = append(later, m)
		}
	}
	return later
}

// withMark appends a mark. If there are too many, it removes the one between the two closest
// neighbors, whose tombstones then expire with the next mark. The oldest is never removed, so every
// tombstone expires in the end.
func withMark(marks []TombstoneMark, m TombstoneMark) []TombstoneMark {
	marks = append(marks, m)
	if len(marks) <= TombstoneMarksMax {
		return marks
	}
	spanMillis := func(i int) int64 { return marks[i+1].CleanedMillis - marks[i-1].CleanedMillis }
	closest := 1
	for i := 2; i < len(marks)-1; i++ {
		if spanMillis(i) < spanMillis(closest) {
			closest = i
		}
	}
	return slices.Delete(marks, closest, closest+1)
}

func (c *Compaction) checkMarks() error {
	var previous TombstoneMark
	for _, m := range c.Tombstones {
		if m.Before <= previous.Before || m.Before > c.Cleaned || m.CleanedMillis < previous.CleanedMillis {
			return errors.New("the marks of tombstones are out of order")
		}
		previous = m
	}
	return nil
}
