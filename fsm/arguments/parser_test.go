package arguments

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/content"
)

// tableOf returns a table with alternating names and values.
func tableOf(pairs ...any) (t content.Table) {
	for pair := range slices.Chunk(pairs, 2) {
		value := pair[1]
		if n, isInt := value.(int); isInt {
			value = int64(n)
		}
		t = append(t, content.Field{Name: pair[0].(string), Value: value})
	}
	return t
}

// expectFault checks that a fault contains a text. An empty text means that there must be no fault.
func expectFault(t *testing.T, name, fault, want string) {
	t.Helper()
	switch {
	case want == "" && fault != "":
		t.Errorf("%s: the fault is %q, want none", name, fault)
	case !strings.Contains(fault, want):
		t.Errorf("%s: the fault is %q, want %q in it", name, fault, want)
	}
}
