package findings

import (
	"strings"
	"testing"
)

func TestUnusedAdvice(t *testing.T) {
	const setKeyFrom, setRate = "set key-from", "a burst needs a rate"
	for _, c := range []struct {
		unused  string
		hasKeys bool
		want    string
	}{
		{"key-rate", false, setKeyFrom},
		{"key-rules", true, setRate},
		{"burst", false, setRate},
		{"key-burst", false, setRate},
	} {
		if got := UnusedAdvice([]string{c.unused}, c.hasKeys); !strings.HasPrefix(got, c.want) {
			t.Errorf("UnusedAdvice(%s, %t) = %q, want %q", c.unused, c.hasKeys, got, c.want)
		}
	}
}
