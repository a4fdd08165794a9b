package route

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

func destName(d Dest) string { return fmt.Sprint("queue:q", d) }

// hashOf returns a matcher in which destination i has the i-th weight as its binding key.
func hashOf(kind Kind, weights ...int64) Matcher {
	m := NewHash(kind, destName)
	for i, w := range weights {
		m.Bind(strconv.FormatInt(w, 10), nil, Dest(i))
	}
	return m
}

// mappingOf returns the destinations of the keys "0", "1" and so on.
func mappingOf(m Matcher, keys int) (all []Dest) {
	var out []Dest
	for k := range keys {
		out, _ = m.Match(strconv.Itoa(k), nil, out)
		all = append(all, out...)
	}
	return all
}

func checkShares(t *testing.T, m Matcher, weights ...int64) {
	t.Helper()
	const keys = 40_000
	counts, total := make([]float64, len(weights)), 0.0
	for _, d := range mappingOf(m, keys) {
		counts[d]++
	}
	for _, w := range weights {
		total += float64(w)
	}
	for d, w := range weights {
		if want := keys * float64(w) / total; math.Abs(counts[d]-want) > 4*math.Sqrt(want) {
			t.Errorf("destination %d of weights %v has %.0f keys, want about %.0f", d, weights, counts[d], want)
		}
	}
}

func TestConsistentHashFollowsWeights(t *testing.T) {
	for _, weights := range [][]int64{
		{1}, {1, 1}, {1, 1, 2, 2}, {1, 10, 100}, slices.Repeat([]int64{20}, 50), {math.MaxInt64, math.MaxInt64 / 3, 1},
	} {
		checkShares(t, hashOf(ConsistentHash, weights...), weights...)
	}
}

func TestModulusHashGivesEachBindingAShare(t *testing.T) {
	checkShares(t, hashOf(ModulusHash, 1, 5, 0, 9), 1, 1, 1, 1)
	m := hashOf(ModulusHash, 1, 1)
	m.Bind("again", nil, 1)
	checkShares(t, m, 1, 2)
	m.Unbind("1", nil, 1)
	checkShares(t, m, 1, 1)
}

func TestConsistentHashMovesOnlyNecessaryKeys(t *testing.T) {
	m := hashOf(ConsistentHash, 1, 2, 1, 7, 3)
	before := mappingOf(m, 5000)
	m.Bind("2", nil, 5)
	added := mappingOf(m, 5000)
	m.Unbind("2", nil, 1)
	for k, d := range mappingOf(m, 5000) {
		if added[k] != before[k] && added[k] != 5 || d != added[k] && added[k] != 1 || d == 1 {
			t.Fatalf("key %d went to %d, to %d after binding 5, and to %d after unbinding 1", k, before[k], added[k], d)
		}
	}
}

func TestOldestBindingSetsTheWeight(t *testing.T) {
	m := hashOf(ConsistentHash, 1, 1)
	if m.Bind("1", nil, 1) || !m.Bind("3", nil, 1) || !m.Bind("9", nil, 1) || m.Len() != 4 {
		t.Fatalf("the matcher has %d bindings, want 4", m.Len())
	}
	checkShares(t, m, 1, 1)
	m.Unbind("1", nil, 1)
	checkShares(t, m, 1, 3)
}

// TestHashDependsOnlyOnNames binds the same names in another order and under other serial numbers,
// as an import of definitions does.
func TestHashDependsOnlyOnNames(t *testing.T) {
	weights := []int64{1, 4, 1, 2, 2, 9, 1}
	for _, kind := range []Kind{ConsistentHash, ModulusHash} {
		other := NewHash(kind, func(d Dest) string { return destName(100 - d) })
		other.Bind("5", nil, 1)
		for i, w := range slices.Backward(weights) {
			other.Bind(strconv.FormatInt(w, 10), nil, Dest(100-i))
		}
		other.Unbind("5", nil, 1)
		want := mappingOf(hashOf(kind, weights...), 2000)
		for k, d := range mappingOf(other, 2000) {
			if 100-d != want[k] {
				t.Fatalf("kind %d routes key %d to %d, want %d", kind, k, 100-d, want[k])
			}
		}
	}
}

// TestConsistentHashAgainstModel compares the integer arithmetic and its shortcuts with the formula
// in floating point.
func TestConsistentHashAgainstModel(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	for range 100 {
		weights := make([]int64, 1+random.IntN(40))
		for i := range weights {
			weights[i] = 1 + random.Int64N(1<<random.IntN(8))
		}
		for k, got := range mappingOf(hashOf(ConsistentHash, weights...), 50) {
			scores := make([]float64, len(weights))
			for d, w := range weights {
				u := mix(mix(hashText(strconv.Itoa(k))) ^ hashText(destName(Dest(d))))
				scores[d] = -math.Log2(float64(u)/(1<<64)) / float64(w)
			}
			if want := slices.Index(scores, slices.Min(scores)); int(got) != want {
				t.Fatalf("weights %v route key %d to %d, want %d", weights, k, got, want)
			}
		}
	}
}

func TestNegativeLog2(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 3), 4))
	all := []uint64{0, 1, 2, 1<<63 - 1, 1 << 63, math.MaxUint64 - 1<<32, math.MaxUint64}
	for range 5000 {
		u := random.Uint64() >> random.IntN(64)
		all = append(all, u, ^u)
	}
	slices.Sort(all)
	previous := uint64(math.MaxUint64)
	for _, u := range all {
		got, want := negativeLog2(u), -math.Log2(float64(u|1)/(1<<64))*(1<<logFractionBits)
		if got == 0 || got > previous || got < negativeLog2Min(u) || math.Abs(float64(got)-want) > 1.01 {
			t.Fatalf("negativeLog2(%#x) = %d, want about %.1f, positive, and from %d to %d", u, got, want, negativeLog2Min(u), previous)
		}
		previous = got
	}
}

// TestHashMappingIsFrozen fails if the mapping changes. Replicas of different versions must agree
// on it.
func TestHashMappingIsFrozen(t *testing.T) {
	for kind, want := range map[Kind]string{
		ConsistentHash: "[2 1 2 1 2 2 2 1 1 2 1 2 4 0 2 1 3 2 2 4 2 3 2 2]",
		ModulusHash:    "[1 1 0 4 4 3 3 3 1 4 1 0 1 0 3 1 3 4 4 0 0 3 4 4]",
	} {
		if got := fmt.Sprint(mappingOf(hashOf(kind, 1, 2, 3, 1, 1), 24)); got != want {
			t.Errorf("mapping of kind %d = %s, want %s", kind, got, want)
		}
	}
}

func BenchmarkConsistentHash(b *testing.B) {
	for _, n := range []int{4, 64, HashBindingsMax} {
		for _, spread := range []int{1, 10} {
			b.Run(fmt.Sprintf("bindings=%d/weights=%d", n, spread), func(b *testing.B) {
				m, keys := NewHash(ConsistentHash, destName), make([]string, 1024)
				for d := range n {
					m.Bind(strconv.Itoa(1+d%spread), nil, Dest(d))
				}
				for k := range keys {
					keys[k] = fmt.Sprint("customer-", k)
				}
				var out []Dest
				for i := 0; b.Loop(); i++ {
					out, _ = m.Match(keys[i%len(keys)], nil, out)
				}
			})
		}
	}
}
