package workload

import "testing"

func TestLargeMessagesNarrowTheWindow(t *testing.T) {
	for padBytes, want := range map[uint64]int{0: 100, 20 << 10: 100, 100 << 10: 20, 16 << 20: 1} {
		if got := (&messageWorkload{Env: Env{Rate: FullRate}, padBytes: padBytes}).window(); got != want {
			t.Errorf("the window for %d bytes of padding is %d, want %d", padBytes, got, want)
		}
	}
}

func TestLowRateNarrowsTheWindow(t *testing.T) {
	for _, c := range []struct {
		rate     int
		padBytes uint64
		want     int
	}{{1, 0, 10}, {12, 0, 10}, {50, 0, 33}, {1000, 0, 100}, {12, 100 << 10, 10}, {12, 1 << 20, 2}} {
		if got := (&messageWorkload{Env: Env{Rate: c.rate}, padBytes: c.padBytes}).window(); got != c.want {
			t.Errorf("the window at the rate %d with %d bytes of padding is %d, want %d", c.rate, c.padBytes, got, c.want)
		}
	}
}
