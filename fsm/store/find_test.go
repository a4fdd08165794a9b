package store

import (
	"slices"
	"testing"
)

// Slots differ between replicas, so a guess that is right on one of them is wrong on another.
func TestFindDoesNotDependOnGuesses(t *testing.T) {
	s := New(HeapChunks{})
	entries, q := pushNumbered(s, 1, 4), s.Queue(1)
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	var guessed, blind []Sought
	var want []Entry
	for _, i := range []int{2, 0, 1, 0, 2} { // a held entry and a ready one are named twice
		id := s.Info(entries[i]).ID
		guessed, blind, want = append(guessed, Sought{id, entries[i]}), append(blind, Sought{ID: id}), append(want, entries[i])
	}
	for _, sought := range [][]Sought{guessed, blind} {
		if got := q.Find(sought); !slices.Equal(got, want) {
			t.Errorf("Find(%v) = %v, want %v", sought, got, want)
		}
	}
}
