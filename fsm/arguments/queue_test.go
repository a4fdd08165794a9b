package arguments

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestQueuesAreEqualOnlyWithEqualArguments(t *testing.T) {
	different := []content.Table{
		nil,
		tableOf("x-message-ttl", 1),
		tableOf("x-concurrency", 1),
		tableOf("x-key-from", "routing-key", "x-key-rules", weightRule("a", 2)),
	}
	for i := range different {
		for j := range different {
			a, _ := ParseQueue(different[i], "q", feature.Level5)
			b, _ := ParseQueue(different[j], "q", feature.Level5)
			if got := a.Equal(&b); got != (i == j) {
				t.Errorf("queues with %v and %v are equal: %t", different[i], different[j], got)
			}
		}
	}
}

func TestParseQueueFaults(t *testing.T) {
	for _, c := range []struct {
		name      string
		arguments content.Table
		want      string
	}{
		{"an unknown choice", tableOf("x-overflow", "drop-tail"), "invalid_overflow"},
		{"a priority that is too high", tableOf("x-max-priority", 256), "{max_value_exceeded,256}"},
		{"a cache size without deduplication", tableOf("x-cache-size", 0), ""},
		{"a cache size with deduplication", tableOf("x-cache-size", 0, "x-message-deduplication", true), "{value_zero,0}"},
	} {
		_, fault := ParseQueue(c.arguments, "q", feature.Level5)
		expectFault(t, c.name, fault, c.want)
	}
}
