package outbox

import (
	"math/rand/v2"
	"testing"
)

func TestNumbering(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var n numbering
	highest, lowestLeft := map[string]int64{}, map[string]int64{}
	for previous := ""; len(highest) < 2000; {
		count := 1 + random.IntN(pageRows)
		producer, last := n.take(count)
		if last < highest[producer] {
			t.Fatalf("the number %d is used twice", last+1)
		}
		if previous != "" && producer != previous && lowestLeft[previous] == 0 {
			t.Fatal("the producer has changed, although it has left no row behind")
		}
		previous, highest[producer] = producer, last+int64(count)
		if left := lowestLeft[producer]; left != 0 && highest[producer]-left >= windowNumbers {
			t.Fatalf("the number %d is outside the window of %d", left, highest[producer])
		}
		if random.IntN(10) > 0 {
			n.settle(last)
		} else if lowestLeft[producer] == 0 {
			lowestLeft[producer] = last + 1
		}
	}
}
