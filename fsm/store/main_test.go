package store

import (
	"runtime/debug"
	"testing"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The live heap is small, but the property tests leave a lot of garbage.
	m.Run()
}
