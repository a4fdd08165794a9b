package route

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestDestSet grows and shrinks a large set at random, and compares it with a map.
func TestDestSet(t *testing.T) {
	const most = 8 * maxRunLength
	draw := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	var s destSet
	model := map[Dest]int{}
	for _, growing := range []bool{true, false, true, false} {
		for range 6 * most {
			d := Dest(draw.IntN(most))
			switch {
			case growing:
				s.add(d)
				model[d]++
			case model[d] > 0:
				s.remove(d)
				if model[d]--; model[d] == 0 {
					delete(model, d)
				}
			}
		}
		if got, want := s.appendTo(nil), slices.Sorted(maps.Keys(model)); !slices.Equal(got, want) {
			t.Fatalf("growing = %v: the set has %d destinations, want the model's %d in ascending order", growing, len(got), len(want))
		}
		for i, r := range s.runs {
			if len(r) == 0 || len(r) > maxRunLength {
				t.Errorf("run %d has %d destinations, want 1 to %d", i, len(r), maxRunLength)
			}
		}
	}
	for d, n := range model {
		for range n {
			s.remove(d)
		}
	}
	if !s.empty() || destCapacity(&s) != 0 {
		t.Errorf("capacity after removing all destinations = %d, want an empty set with capacity 0", destCapacity(&s))
	}
}
