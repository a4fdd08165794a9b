package skip

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

// List is the value of --skip-entry. It has at most one element for each index.
type List []fsm.Skip

// String implements flag.Value.
func (l *List) String() string {
	var texts []string
	for _, skip := range *l {
		texts = append(texts, skip.String())
	}
	return strings.Join(texts, ",")
}

// Set implements flag.Value. It adds a comma-separated list. A later value for the same index
// replaces an earlier one, and the index 0 stands for no entry.
func (l *List) Set(text string) error {
	if text == "" {
		return nil
	}
	for part := range strings.SplitSeq(text, ",") {
		var skip fsm.Skip
		if err := skip.UnmarshalText([]byte(strings.TrimSpace(part))); err != nil {
			return err
		}
		if skip.Index != 0 {
			*l = l.with(skip)
		}
	}
	return nil
}

// with returns a copy in which skip replaces any element with the same index.
func (l List) with(skip fsm.Skip) List {
	others := slices.DeleteFunc(slices.Clone(l), func(other fsm.Skip) bool { return other.Index == skip.Index })
	return append(others, skip)
}

func (l List) find(index uint64) (skip fsm.Skip, ok bool) {
	for _, skip := range l {
		if skip.Index == index {
			return skip, true
		}
	}
	return skip, false
}
