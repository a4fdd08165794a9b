package fsm

import (
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// ReadLayout reads a snapshot that has data files, and returns which parts of them it needs.
func ReadLayout(files store.Files, r io.Reader) (*store.Layout, error) {
	if _, err := readObjects(r); err != nil {
		return nil, err
	}
	return store.ReadLayout(files, r)
}

// Removals is the work that earlier commands have left for later entries, and that removes
// messages from the store: the purge or deletion of a long queue, or an ack of many messages.
type Removals struct{ pending []*continuation }

// Removals returns the removals that are in progress.
func (s *State) Removals() Removals {
	isOther := func(cont *continuation) bool { return cont.generation == nil && cont.unacked.Len() == 0 }
	return Removals{slices.DeleteFunc(slices.Clone(s.continuations), isOther)}
}

// HasFinished reports whether none of the removals is in progress in this state.
func (s *State) HasFinished(r Removals) bool {
	return !slices.ContainsFunc(r.pending, func(cont *continuation) bool {
		return slices.Contains(s.continuations, cont)
	})
}
