package broker

import (
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// A count of paged-out messages is reused for pagedOutFresh, or for pagedOutRest times as long as
// it took if that is longer. Counting therefore uses 2% of one processor at most.
const (
	pagedOutFresh = time.Second
	pagedOutRest  = 50
)

// pagedOut caches the latest count.
type pagedOut struct {
	mu      sync.Mutex // held while counting, so that callers share one count; taken before replica.mu
	counts  map[uint64]fsm.PagedOut
	staleAt time.Time
}

// PagedOut returns how many messages of each queue, by serial, have their body in a data file of
// this node. The counts may be some seconds old. The caller must not change the map. Any goroutine.
func (n *Node) PagedOut() map[uint64]fsm.PagedOut {
	p := &n.pagedOut
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	if began.Before(p.staleAt) {
		return p.counts
	}
	var census store.FileCensus
	for p.counts = nil; p.counts == nil; {
		n.replica.view(func(s *fsm.State) { p.counts = s.CountPagedOut(&census) })
	}
	p.staleAt = time.Now().Add(max(pagedOutFresh, pagedOutRest*time.Since(began)))
	return p.counts
}
