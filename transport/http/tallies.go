package http

import (
	"context"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// tallyCache caches the sum of all nodes' tallies for nodeCacheTTL. Tallies are counters that each
// node keeps outside the replicated state, such as empty gets and bytes sent.
type tallyCache struct {
	mu        sync.Mutex // held during the query, so that waiting requests share it
	fetchedAt time.Time
	sum       broker.Tallies
}

func (h *nodeHandlers) clusterTallies(ctx context.Context) broker.Tallies {
	c := &h.tallyCache
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.fetchedAt) > nodeCacheTTL {
		running := h.runningNodes(ctx)
		c.sum, c.fetchedAt = h.broker.Tallies(context.WithoutCancel(ctx), running), time.Now()
	}
	return c.sum
}

// talliedStats returns the message_stats of a queue or a virtual host, including the activity that
// nodes count outside the log.
func talliedStats(counters []fsm.Counter, counts fsm.Counters, rates broker.Rates, tally broker.Tally) object {
	addStreamReads(&counts, &rates, tally)
	return append(messageStats(counters, &counts, &rates), emptyGets(&counts, &rates, tally.GetsEmpty)...)
}

func addStreamReads(counts *fsm.Counters, rates *broker.Rates, tally broker.Tally) {
	counts[fsm.DeliverCount] += uint64(tally.StreamDelivered.Total)
	counts[fsm.AckCount] += uint64(tally.StreamAcked.Total)
	rates.Counts[fsm.DeliverCount] += tally.StreamDelivered.PerSecond
	rates.Counts[fsm.AckCount] += tally.StreamAcked.PerSecond
}

// emptyGets returns the get_empty fields of a queue or a virtual host. It adds up the empty gets in
// the log and those that nodes have answered locally.
func emptyGets(counts *fsm.Counters, rates *broker.Rates, unlogged broker.Rated) object {
	const c = fsm.GetEmptyCount
	return appendRate(nil, counterNames[c], counterDetails[c], counts[c]+uint64(unlogged.Total), rates.Counts[c]+unlogged.PerSecond)
}
