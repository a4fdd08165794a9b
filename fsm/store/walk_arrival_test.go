package store

import (
	"math"
	"testing"
)

func TestWalkByIDStopsWhereItIsTold(t *testing.T) {
	s := New(HeapChunks{})
	pushNumbered(s, 1, 4)
	greatest := ID{math.MaxUint64, math.MaxUint32}
	for name, c := range map[string]struct {
		after   ID
		limit   int
		proceed bool
		last    ID
		atEnd   bool
	}{
		"at the end":            {ID{}, 10, true, ID{Index: 3}, true},
		"at the limit":          {ID{}, 2, true, ID{Index: 2}, false},
		"when the caller stops": {ID{}, 10, false, ID{Index: 1}, false},
		"after the greatest ID": {greatest, 10, true, greatest, true},
	} {
		last, atEnd := s.WalkByID([]*Queue{s.Queue(1)}, c.after, c.limit, func(Entry, Info) bool { return c.proceed })
		if last != c.last || atEnd != c.atEnd {
			t.Errorf("%s: WalkByID() = %v, %t, want %v, %t", name, last, atEnd, c.last, c.atEnd)
		}
	}
}
