package descriptor

import "testing"

func TestCeiling(t *testing.T) {
	for _, c := range []struct{ limit, messaging, management int }{{1024, 864, 896}, {65536, 64256, 64512}} {
		if got := ceiling(c.limit, Messaging); got != c.messaging {
			t.Errorf("ceiling(%d, Messaging) = %d, want %d", c.limit, got, c.messaging)
		}
		if got := ceiling(c.limit, Management); got != c.management {
			t.Errorf("ceiling(%d, Management) = %d, want %d", c.limit, got, c.management)
		}
	}
}
