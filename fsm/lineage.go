package fsm

import (
	"bytes"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// Provenance says which log entries made a message. It stays the same when the broker forwards the
// message, as a dead letter or after a delay, although the message then gets a new ID.
type Provenance struct {
	// Published is the index of the entry that created the message, or 0 if that is unknown.
	Published uint64
	// Placed is the index of that entry, or of the last one in which an operator moved, edited or
	// restored the message.
	Placed uint64
}

// Lineage records the provenance of messages while an offline tool replays a log. It needs 16 bytes
// per message, and has no influence on the state.
type Lineage struct {
	state     *State
	byContent []Provenance // by store.Message
}

// NewLineage follows the entries that s applies from now on. The caller must use Set for the
// messages that s already has. A State can have only one Lineage.
func NewLineage(s *State) *Lineage {
	l := &Lineage{state: s}
	s.store.Observe(l.stored)
	return l
}

// Of returns the provenance of a message, or the zero value if it is unknown.
func (l *Lineage) Of(m store.Message) Provenance {
	if int(m) >= len(l.byContent) {
		return Provenance{}
	}
	return l.byContent[m]
}

// Set records the provenance of a message.
func (l *Lineage) Set(m store.Message, p Provenance) {
	if missing := int(m) + 1 - len(l.byContent); missing > 0 {
		l.byContent = append(l.byContent, make([]Provenance, missing)...)
	}
	l.byContent[m] = p
}

// stored records that the content m was made from another one, or is new if from is 0. Whatever an
// operator does to a message adds a note to x-moved or removes one.
func (l *Lineage) stored(m, from store.Message) {
	index, notes := l.state.index, l.movesOf(m)
	switch {
	case from == 0 && notes != nil: // an edited copy
		l.Set(m, Provenance{Placed: index})
	case from == 0:
		l.Set(m, Provenance{Published: index, Placed: index})
	case bytes.Equal(notes, l.movesOf(from)):
		l.Set(m, l.Of(from))
	default:
		l.Set(m, Provenance{Published: l.Of(from).Published, Placed: index})
	}
}

// movesOf returns the encoded notes of a message's moves, or nil.
func (l *Lineage) movesOf(m store.Message) []byte {
	moves, _ := content.Find(headersOf(l.state.store.Unchecked(m).Properties), headerMoved)
	notes, _ := moves.FirstTable() // The other notes follow the first.
	return notes
}

// MayHaveOldID reports whether an undo or an edit may have given the message an ID that is older
// than its arrival in the queue. See needsPlace and placeOfCopy.
func (m *MessageView) MayHaveOldID() bool {
	_, wasMoved := content.Find(m.headers(), headerMoved)
	return wasMoved || m.IsOrdered() || m.DeadLetter && m.vhost.queues[m.Home()].isOrdered()
}
