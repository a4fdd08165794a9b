package browse

import (
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// Newest keeps the newest of the messages that are added to it, which may be added in any order.
type Newest struct {
	Most int // number of messages to keep

	places []Place
}

// Place locates a message on this replica. Entry refers to the message's record in the store, not
// to a log entry.
type Place struct {
	ID    store.ID
	Entry store.Entry
}

// Add adds a message. Adding it again has no effect.
func (n *Newest) Add(m *fsm.MessageView) {
	n.places = append(n.places, Place{m.ID, m.Entry})
	if len(n.places) >= 2*n.Most { // amortizes the sorting and bounds the memory
		n.trim()
	}
}

func (n *Newest) trim() {
	slices.SortFunc(n.places, func(a, b Place) int { return b.ID.Compare(a.ID) })
	n.places = slices.CompactFunc(n.places, func(a, b Place) bool { return a.ID == b.ID })
	n.places = n.places[:min(len(n.places), n.Most)]
}

// Places returns the kept messages, newest first.
func (n *Newest) Places() []Place {
	n.trim()
	return n.places
}
