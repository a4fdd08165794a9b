package store

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestFindDoesNotDependOnHints checks that Find returns the same entries with and without hints.
// Slots differ between replicas, so a hint that is right on one is wrong on another.
func TestFindDoesNotDependOnHints(t *testing.T) {
	s := New(HeapChunks{})
	entries, q := pushNumbered(s, 1, 4), s.Queue(1)
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	var hinted, unhinted []Sought
	var want []Entry
	for _, i := range []int{2, 0, 1, 0, 2} { // an unacked and a ready entry appear twice
		id := s.Info(entries[i]).ID
		hinted, unhinted, want = append(hinted, Sought{id, entries[i]}), append(unhinted, Sought{ID: id}), append(want, entries[i])
	}
	for _, sought := range [][]Sought{hinted, unhinted} {
		if got := q.Find(sought); !slices.Equal(got, want) {
			t.Errorf("Find(%v) = %v, want %v", sought, got, want)
		}
	}
}

func TestFindQueuedSkipsUnackedEntries(t *testing.T) {
	s := New(HeapChunks{})
	entries, q := pushNumbered(s, 1, 3), s.Queue(1)
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	unacked, ready := s.Info(entries[0]).ID, s.Info(entries[1]).ID
	got := q.FindQueued([]Sought{{unacked, entries[0]}, {ID: unacked}, {ID: ready}})
	if want := []Entry{0, 0, entries[1]}; !slices.Equal(got, want) {
		t.Errorf("FindQueued() = %v, want %v", got, want)
	}
}

// TestMarksSurviveRemovals adds and removes entries anywhere in long FIFOs, with a preference for
// the marked ones. Check verifies the distance between marks, which bounds the cost of a search.
func TestMarksSurviveRemovals(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	s := New(HeapChunks{})
	q, m := s.Queue(1), s.Put(numbered(0))
	var entries []Entry
	var sought []Sought
	for range 100 {
		for range random.IntN(4 * markSpacing) {
			id := ID{Index: uint64(len(sought) + 1)}
			entries = append(entries, q.Push(m, id, Placement{Priority: uint8(random.IntN(2))}))
			sought = append(sought, Sought{ID: id})
		}
		for i, e := range entries {
			isMarked := e != 0 && s.entries.at(uint32(e)).hold != 0
			if isMarked && random.IntN(2) == 0 || e != 0 && random.IntN(100) == 0 {
				q.Remove(e)
				entries[i] = 0
			}
		}
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
		var some []Sought
		var want []Entry
		for i := 0; i < len(sought); i += 1 + random.IntN(1<<random.IntN(10)) {
			some, want = append(some, sought[i]), append(want, entries[i])
		}
		if got := q.FindQueued(some); !slices.Equal(got, want) {
			t.Fatalf("FindQueued(%v) = %v, want %v", some, got, want)
		}
	}
}

// TestFindQueuedReadsFewEntries hides most pages of entries, so that a scan of a list would panic.
// It keeps those that a search from the root of a tree reads on its way to the last entries.
func TestFindQueuedReadsFewEntries(t *testing.T) {
	const count = 32 * pageRecords
	for _, state := range []string{"ready", "requeued", "delayed"} {
		t.Run(state, func(t *testing.T) {
			s := New(HeapChunks{})
			entries, q := pushNumbered(s, 1, count), s.Queue(1)
			for i := 0; i < len(entries) && state != "ready"; i++ {
				delivery := uint64(2*i + 1)
				q.TakeEntry(entries[i], Hold{Channel: 1, Tag: delivery, Delivery: delivery})
				if state == "requeued" {
					q.Return(entries[i], ReturnFailed)
				} else {
					q.Delay(entries[i], ReturnFailed, Delay{DueMillis: 1, Delivery: delivery + 1})
				}
			}
			want := entries[len(entries)-2]
			sought := []Sought{{ID: s.Info(want).ID}}
			clear(s.entries.pages[1:8])
			if got := q.FindQueued(sought)[0]; got != want {
				t.Errorf("FindQueued(%v) = %d, want %d", sought, got, want)
			}
		})
	}
}

func TestInsertTakesThePlaceOfItsID(t *testing.T) {
	s := New(HeapChunks{})
	entries, q := pushNumbered(s, 1, 4), s.Queue(1)
	q.Remove(entries[1])
	m := s.Put(numbered(2))
	q.Insert(m, ID{Index: 2}, Placement{ExpiresMillis: 5})
	s.Release(m)
	var got []uint64
	q.Each(func(_ Entry, i Info) bool {
		got = append(got, i.ID.Index)
		return true
	})
	if want := []uint64{1, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("the queue has the IDs %v, want %v", got, want)
	}
	if err := s.Check(); err != nil {
		t.Error(err)
	}
}
