package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// This file tracks the unique keys of a transaction during its validation. As outside a
// transaction, a duplicate needs no room, and a job that ends makes room for another key.

// admitKeys removes the queues in which an arrival will be a duplicate, and counts its keys.
func (o *txOverlay) admitKeys(a *arrival) *refusal {
	if a.unique == nil || o.state.diverged {
		return checkRoomForKeys(o.state, a)
	}
	o.resolvePending()
	a.queues = slices.DeleteFunc(slices.Clone(a.queues), func(q *queue) bool {
		return o.holdsKey(q, a.unique) || o.duplicatesID(q, a)
	})
	r := checkRoomForKeys(o.state, a)
	for _, q := range a.queues {
		o.takeKey(q, a.unique)
	}
	return r
}

// holdsKey reports whether a job will hold a key in a queue.
func (o *txOverlay) holdsKey(q *queue, key *uniqueKey) bool {
	if o.takenKeys[key.in(q)] {
		return true
	}
	holder, isHeld := holderOf(o.state, q, key)
	return isHeld && !o.endedHolders[holder.ID]
}

// takeKey mirrors holdKey for a copy that checkRoomForKeys has counted.
func (o *txOverlay) takeKey(q *queue, key *uniqueKey) {
	if q.stream != nil {
		o.earlier.keys.unique-- // A stream holds no keys.
		return
	}
	previous, _ := holderOf(o.state, q, key)
	o.forgetKey(previous.ID)
	o.takenKeys[key.in(q)] = true
}

// forgetKey records that a stored job gives up its unique key, if it has one.
func (o *txOverlay) forgetKey(id store.ID) {
	_, _, hasKey := o.state.unique.Of(id)
	if hasKey && !o.endedHolders[id] {
		o.endedHolders[id] = true
		o.earlier.keys.unique--
	}
}
