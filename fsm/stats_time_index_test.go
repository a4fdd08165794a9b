package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestTimeIndex checks that, over two years of busy and idle periods, the index stays small and has
// its documented precision.
func TestTimeIndex(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	var times timeIndex
	type entry struct {
		index  uint64
		millis int64
	}
	var entries []entry
	now, index := int64(1_700_000_000_000), uint64(10)
	for end := now + 2*365*86_400_000; now < end; {
		switch random.IntN(1000) {
		case 0:
			now += random.Int64N(20 * 86_400_000) // an idle period
		case 1, 2, 3:
			now += random.Int64N(3_600_000)
		default:
			now += random.Int64N(30_000)
		}
		index += 1 + uint64(random.IntN(9))
		times.record(index, now)
		if random.IntN(50) == 0 {
			entries = append(entries, entry{index, now})
		}
		if len(times) > timeSamplesMax {
			t.Fatalf("samples = %d, want at most %d", len(times), timeSamplesMax)
		}
	}
	for _, e := range entries {
		age, reported := now-e.millis, now-times.timeOf(e.index)
		if reported < age || reported-age > timeSampleStepMillis+age/timeSampleGrain {
			t.Fatalf("an entry that is %d ms old is reported as %d ms old", age, reported)
		}
	}
	if !slices.IsSortedFunc(times, func(a, b timeSample) int { return int(a.millis - b.millis) }) {
		t.Error("the samples are not sorted by time")
	}
}
