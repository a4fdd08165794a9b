package arguments

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

func TestCompareQueue(t *testing.T) {
	deduplicated := tableOf("x-message-deduplication", true)
	for _, c := range []struct {
		name              string
		current, received content.Table
		isStream          bool
		want              string
	}{
		{"bytes are shown as text", nil, tableOf("x-overflow", []byte("drop-head")), false, "the value 'drop-head'"},
		{"another value", tableOf("x-expires", 1), tableOf("x-expires", 2), false, "received '2' but current is '1'"},
		{"deduplication is added", nil, deduplicated, false, "'x-message-deduplication'"},
		{"deduplication is left out", deduplicated, nil, false, "'x-message-deduplication'"},
		{"a cache size without deduplication", nil, tableOf("x-cache-size", 1), false, ""},
		{"the age of a queue", nil, tableOf("x-max-age", "1h"), false, ""},
		{"the age of a stream", nil, tableOf("x-max-age", "1h"), true, "'x-max-age'"},
		{"the size of a stream", nil, tableOf("x-max-length-bytes", 1), true, "'x-max-length-bytes'"},
	} {
		expectFault(t, c.name, CompareQueue(c.current, c.received, "q", c.isStream), c.want)
	}
}
