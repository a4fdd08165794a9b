package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file tracks the unique keys of a transaction during its validation. The usual rules apply: a
// duplicate counts toward no limit, and a job that ends frees its key.

// noteCancellation checks whether a cancellation may drop a publish. Such a publish takes no key
// or deduplication ID, and can free those of an inner batch. From then on, duplicates therefore
// count toward the limits.
func (o *txOverlay) noteCancellation(v *vhost, c *scannedPublish) {
	s := o.state
	if c.found.Batch {
		name, _ := batchNameIn(c.found.Headers, content.HeaderBatch)
		b := s.batches.Named(v.name, name)
		o.doubtsKeys = o.doubtsKeys || b != nil && b.IsCanceled()
	}
	if c.found.Keys || c.found.Deduplication {
		id, _, _ := copyIDOf(c.Properties)
		for _, e := range s.running.Watched(v.name, id) {
			o.doubtsKeys = o.doubtsKeys || isRunningCanceled(s, e)
		}
	}
}

// admitKeys removes the queues in which an arrival will be a duplicate, and reserves its unique key
// in the others.
func (o *txOverlay) admitKeys(a *arrival) *refusal {
	if a.unique == nil || o.doubtsKeys || o.state.diverged {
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
	putLazily(&o.takenKeys, key.in(q), true)
}

// forgetKey records that a stored job gives up its unique key, if it has one.
func (o *txOverlay) forgetKey(id store.ID) {
	_, _, hasKey := o.state.unique.Of(id)
	if hasKey && !o.endedHolders[id] {
		putLazily(&o.endedHolders, id, true)
		o.earlier.keys.unique--
	}
}
