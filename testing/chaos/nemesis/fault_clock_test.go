//go:build linux && amd64

package nemesis

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/skew"
)

// TestClockFaults injects every clock fault into the leader.
func TestClockFaults(t *testing.T) {
	dir := t.TempDir()
	skewed, err := skew.Build(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := skew.Check(skewed, dir); err != nil {
		t.Skipf("this kernel does not support per-process clocks: %v", err)
	}
	a := openArena(t, ArenaConfig{Nodes: 3, Clocks: true, Skewed: skewed})
	injectEach(t, a, time.Second, "clock-ahead", "clock-back", "clock-2099", "clock-strobe", "most-clocks-ahead")
}
