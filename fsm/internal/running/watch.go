package running

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// A watched job can be found by its ID, so that a publish can be recognized as a copy of it. Only
// jobs for which that matters are watched.

// These constants limit how many jobs are watched in a virtual host, and how many of them may share
// an ID. A copy of any further job is not recognized.
const (
	WatchedMax      = 50_000
	watchedPerIDMax = 8
)

// IDHash is the hash of a job's ID.
type IDHash [16]byte

type watchKey struct {
	vhost string
	id    IDHash
}

// Watch makes Watched find a delivery, if the limits allow it.
func (t *Table) Watch(vhost string, delivery uint64, message store.Entry, id IDHash) {
	if t.watchedCounts[vhost] >= WatchedMax || len(t.watched[watchKey{vhost, id}]) >= watchedPerIDMax {
		return
	}
	if e := t.change(vhost, delivery); e.id == (IDHash{}) {
		e.message = message
		t.watch(e, id)
	}
}

func (t *Table) watch(e *entry, id IDHash) {
	e.id = id
	key := watchKey{e.vhost, id}
	list := append(t.watched[key], e)
	slices.SortFunc(list, func(a, b *entry) int { return cmp.Compare(a.delivery, b.delivery) })
	t.watched[key] = list
	t.watchedCounts[e.vhost]++
}

// Unwatch undoes Watch.
func (t *Table) Unwatch(vhost string, delivery uint64) { t.unwatch(t.change(vhost, delivery)) }

func (t *Table) unwatch(e *entry) {
	if e.id == (IDHash{}) {
		return
	}
	key := watchKey{e.vhost, e.id}
	t.watched[key] = slices.DeleteFunc(t.watched[key], func(other *entry) bool { return other == e })
	if len(t.watched[key]) == 0 {
		delete(t.watched, key)
	}
	t.watchedCounts[e.vhost]--
	if t.watchedCounts[e.vhost] == 0 {
		delete(t.watchedCounts, e.vhost)
	}
	e.id, e.message = IDHash{}, 0
}

// HasWatched reports whether a virtual host has a watched job.
func (t *Table) HasWatched(vhost string) bool {
	return len(t.watchedCounts) > 0 && t.watchedCounts[vhost] > 0
}

// Watched returns the messages of the watched jobs that have an ID, in the order of delivery.
func (t *Table) Watched(vhost string, id IDHash) (messages []store.Entry) {
	for _, e := range t.watched[watchKey{vhost, id}] {
		if e.message != 0 { // A salvage may have lost it.
			messages = append(messages, e.message)
		}
	}
	return messages
}

// RestoreMessage tells a restored table which message a delivery has.
func (t *Table) RestoreMessage(delivery uint64, message store.Entry) {
	if e := t.byDelivery[delivery]; e != nil && e.id != (IDHash{}) {
		e.message = message
	}
}
