package http

import (
	"context"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// tallyCache keeps the sum of the nodes' tallies for nodesFresh.
type tallyCache struct {
	mu  sync.Mutex // held while the nodes are asked, so that waiting requests share the answer
	at  time.Time
	sum broker.Tallies
}

func (s *Server) clusterTallies(ctx context.Context) broker.Tallies {
	c := &s.tallies
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > nodesFresh {
		var running []string // a node that is down would cost a second timeout
		for _, n := range s.nodeDetails(ctx) {
			if n.Running {
				running = append(running, n.Node)
			}
		}
		c.sum, c.at = s.broker.Tallies(context.WithoutCancel(ctx), running), time.Now()
	}
	return c.sum
}

// getsEmpty is get_empty of a queue or a virtual host: the empty gets in the log, and those that
// nodes have answered without it.
func getsEmpty(counts *fsm.Counters, rates *broker.Rates, unlogged broker.Rated) object {
	const c = fsm.GetEmptyCount
	return appendRate(nil, counterNames[c], counterDetails[c], counts[c]+uint64(unlogged.Total), rates.Counts[c]+unlogged.PerSecond)
}
