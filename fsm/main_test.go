package fsm

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The live heap is small, but restored replicas leave a lot of garbage.
	m.Run()
}

// fewerIfShort returns the number of seeds that a randomized test runs: all n, or a tenth of them
// with the flag -short.
func fewerIfShort(n uint64) uint64 {
	if testing.Short() {
		return (n + 9) / 10
	}
	return n
}
