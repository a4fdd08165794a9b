package route

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// modulusHash implements x-modulus-hash. It sorts the bindings by the name of their destination,
// and picks the one at the key's hash modulo their number. A destination gets one share for each of
// its bindings. The cost of Match does not depend on the number of bindings.
type modulusHash struct {
	bindings
	name   func(Dest) string
	shares []share // sorted by name
}

type share struct {
	name string
	dest Dest
}

func (m *modulusHash) Bind(key string, args content.Table, dest Dest) bool {
	if !m.add(newBinding(key, args, dest)) {
		return false
	}
	name := m.name(dest)
	i, _ := slices.BinarySearchFunc(m.shares, name, func(s share, name string) int { return strings.Compare(s.name, name) })
	m.shares = slices.Insert(m.shares, i, share{name, dest})
	return true
}

func (m *modulusHash) Unbind(key string, args content.Table, dest Dest) bool {
	if !m.remove(newBinding(key, args, dest)) {
		return false
	}
	// A destination that is being deleted no longer has a name to search for.
	i := len(m.shares) - 1
	for m.shares[i].dest != dest {
		i--
	}
	m.shares = shrunk(slices.Delete(m.shares, i, i+1))
	return true
}

func (m *modulusHash) Match(key string, _ func() content.Table, out []Dest) ([]Dest, int) {
	if len(m.shares) == 0 {
		return out[:0], 0
	}
	return append(out[:0], m.shares[hashText(key)%uint64(len(m.shares))].dest), 1 + len(key)/hashBytesPerStep
}
