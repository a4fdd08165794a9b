package broker

import (
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// A count of paged-out messages is cached for pagedOutCacheTTL, or for pagedOutCostFactor times as
// long as it took if that is longer. Counting therefore uses at most 2% of one CPU.
const (
	pagedOutCacheTTL   = time.Second
	pagedOutCostFactor = 50
)

// pagedOutCache holds the latest count.
type pagedOutCache struct {
	replica *replica

	// mu is held while counting, so that concurrent callers share one count. It is acquired before
	// replica.mu.
	mu      sync.Mutex
	counts  map[uint64]fsm.PagedOut
	staleAt time.Time
}

// PagedOut returns how many messages of each queue have their body in one of this node's data
// files. The map is keyed by the queue's serial (unique ID). The counts may be several seconds old.
// The caller must not modify the map.
func (n *Node) PagedOut() map[uint64]fsm.PagedOut { return n.stats.pagedOut.count() }

func (p *pagedOutCache) count() map[uint64]fsm.PagedOut {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	if began.Before(p.staleAt) {
		return p.counts
	}
	var census store.FileCensus
	for p.counts = nil; p.counts == nil; {
		p.replica.view(func(s *fsm.State) { p.counts = s.CountPagedOut(&census) })
	}
	p.staleAt = time.Now().Add(max(pagedOutCacheTTL, pagedOutCostFactor*time.Since(began)))
	return p.counts
}
