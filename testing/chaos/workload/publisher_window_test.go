package workload

import "testing"

func TestLargeMessagesNarrowTheWindow(t *testing.T) {
	for padBytes, want := range map[uint64]int{0: 100, 20 << 10: 100, 100 << 10: 20, 16 << 20: 1} {
		if got := (&messageWorkload{padBytes: padBytes}).window(); got != want {
			t.Errorf("the window for %d bytes of padding is %d, want %d", padBytes, got, want)
		}
	}
}
