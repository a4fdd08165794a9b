package fsm

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestWaitListIsSorted compares a waitList with a slice that is stably sorted by priority after
// each insertion. It also checks that the list has one tail per priority.
func TestWaitListIsSorted(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	consumers := make([]*consumer, 300)
	for i := range consumers {
		consumers[i] = &consumer{serial: uint64(i), priority: int64(random.IntN(1 + i))}
	}
	var list waitList
	var model []*consumer
	for step := range 20_000 {
		c := consumers[random.IntN(len(consumers))]
		if c.waiting {
			list.remove(c)
			model = slices.DeleteFunc(model, func(other *consumer) bool { return other == c })
		} else {
			list.push(c)
			model = append(model, c)
			slices.SortStableFunc(model, func(a, b *consumer) int { return cmp.Compare(b.priority, a.priority) })
		}
		at, priorities := list.first, make(map[int64]bool)
		for i, want := range model {
			if at != want || want == model[len(model)-1] != (at == list.last) {
				t.Fatalf("step %d: position %d has consumer %v, want the one with serial %d", step, i, at, want.serial)
			}
			priorities[want.priority] = true
			at = at.next
		}
		if at != nil || len(list.tails) != len(priorities) {
			t.Fatalf("step %d: the list is too long, or has %d tails instead of %d", step, len(list.tails), len(priorities))
		}
	}
}
