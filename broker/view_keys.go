package broker

import (
	"context"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// BusiestKeys runs a census of a queue's keys, and returns the keys that it finds, busiest first.
// It takes turns with the walks over messages, and like them leaves the state to Apply most of the
// time. It returns an error only if ctx ends.
func (n *Node) BusiestKeys(ctx context.Context, census fsm.KeyCensus) ([]fsm.KeyView, error) {
	for done := false; !done; {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case n.walker.slot <- struct{}{}:
		}
		if n.replica.view(func(s *fsm.State) { done = s.CountKeys(&census) }); !done {
			time.Sleep(walkPause)
		}
		<-n.walker.slot
	}
	keys := n.Keys(census.Queue, census.Busiest())
	slices.SortFunc(keys, census.Compare) // The counts may have changed since the census.
	return keys, nil
}

// Keys returns the keys of a queue that have the given IDs. It skips keys without messages.
func (n *Node) Keys(queue fsm.ObjectName, ids []store.KeyID) (keys []fsm.KeyView) {
	for _, id := range ids {
		// Each key takes the lock by itself, because its text may have to be read from disk.
		n.replica.view(func(s *fsm.State) {
			if key, ok := s.Key(queue, id); ok {
				keys = append(keys, key)
			}
		})
	}
	return keys
}
