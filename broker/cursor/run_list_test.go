package cursor

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestRunListAgainstMap compares a RunList with a map, for several seeds.
func TestRunListAgainstMap(t *testing.T) {
	sources := []string{"", "other"}
	for seed := range seeds.Range(t, 20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var list RunList[string]
		var held []Run[string]
		var key, value uint64
		model, heldModel := map[uint64]uint64{}, map[uint64]uint64{}
		for step := range 500 {
			some := key - min(key, random.Uint64N(150))
			var taken []Run[string]
			switch n := random.IntN(20); {
			case n < 3:
				value += random.Uint64N(2)
				for source := sources[random.IntN(2)]; random.IntN(40) > 0; {
					key, value = key+1, value+1
					list.Add(key, value, source)
					model[key] = value
				}
			case n == 3:
				list.Restore(held)
				maps.Copy(model, heldModel)
				fallthrough
			case n == 4:
				held, heldModel = nil, map[uint64]uint64{}
			case n == 5:
				taken = list.TakeUpTo(some, nil)
				checkTaken(t, taken, model, heldModel, 0, some)
			case list.Find(some) != nil:
				taken = []Run[string]{list.Take(some)}
				checkTaken(t, taken, model, heldModel, some, some)
			}
			held = append(held, taken...)
			lowest := slices.Min(append(slices.Collect(maps.Keys(model)), math.MaxUint64))
			if _, has := model[some]; has != (list.Find(some) != nil) || list.Lowest(math.MaxUint64) != lowest || len(list.runs) > 2*len(model) {
				t.Fatalf("seed %d, step %d: the list %+v differs from %v", seed, step, list, model)
			}
		}
	}
}

// checkTaken checks that runs hold the model's values from first to last, and moves those to held.
func checkTaken(t *testing.T, taken []Run[string], model, held map[uint64]uint64, first, last uint64) {
	t.Helper()
	var got, want []uint64
	for _, r := range taken {
		got = slices.AppendSeq(got, r.Values())
	}
	for _, key := range slices.Sorted(maps.Keys(model)) {
		if first <= key && key <= last {
			want, held[key] = append(want, model[key]), model[key]
			delete(model, key)
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("took the values %v for the keys %d to %d, want %v", got, first, last, want)
	}
}

func TestRunListKeepsTheSourceOfEachKey(t *testing.T) {
	var list RunList[string]
	list.Add(1, 11, "a")
	list.Add(2, 12, "b")
	list.Add(4, 13, "b")
	if got := list.Take(3); got.Count() != 0 {
		t.Errorf("took %+v for a key that was never added", got)
	}
	for key, want := range map[uint64]string{1: "a", 2: "b", 4: "b"} {
		if got := list.Take(key); got.Source != want {
			t.Errorf("key %d has the source %q, want %q", key, got.Source, want)
		}
	}
}

func TestConsecutiveKeysShareRuns(t *testing.T) {
	var list RunList[string]
	for key := range uint64(2 * runLengthMax) {
		list.Add(key, key, "")
	}
	if runs := list.TakeUpTo(math.MaxUint64, nil); len(runs) != 2 {
		t.Errorf("the keys take %d runs, want 2", len(runs))
	}
}
