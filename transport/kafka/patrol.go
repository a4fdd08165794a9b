package kafka

import (
	"sync/atomic"
	"time"
)

const (
	patrolInterval = time.Second
	// stepBytes is the most that is read or written under one deadline.
	stepBytes = 256 << 10
	// patrolBytesMin is how much a client must transfer between two patrols to keep memory that
	// others are waiting for.
	patrolBytesMin = stepBytes
)

// progress tracks the transfers of a connection in one direction.
type progress struct {
	transfers atomic.Int64 // counts beginnings and ends, so it is odd during a transfer
	bytes     atomic.Int64

	seenTransfers, seenBytes int64 // at the last patrol, to which they belong
}

func (p *progress) begin()        { p.transfers.Add(1) }
func (p *progress) end()          { p.transfers.Add(1) }
func (p *progress) advance(n int) { p.bytes.Add(int64(n)) }

// isSlow reports whether one transfer has lasted since the previous call, and has hardly advanced.
func (p *progress) isSlow() bool {
	transfers, bytes := p.transfers.Load(), p.bytes.Load()
	slow := transfers%2 == 1 && transfers == p.seenTransfers && bytes-p.seenBytes < patrolBytesMin
	p.seenTransfers, p.seenBytes = transfers, bytes
	return slow
}

// patrol closes the connections whose access key has been revoked, and the slow ones that hold
// memory for which others are waiting.
func (s *Server) patrol() {
	var short [budgetKinds]bool
	for kind := range budgetKinds {
		_, short[kind] = s.budgets[kind].usage()
	}
	for _, c := range s.allConnections() {
		slowReading, slowWriting := c.reading.isSlow(), c.writing.isSlow()
		if (slowReading || slowWriting) && c.holdsAny(short) {
			s.metrics.evicted.Inc()
			c.abort(violation("the client is too slow, and other clients need the memory that it holds"))
		}
		if key := c.accessKey.Load(); key != nil && *key != "" {
			if _, exists := s.node.AccessKey(*key); !exists {
				c.abort(violation("the access key %s has been revoked", *key))
			}
		}
	}
}

func (c *connection) holdsAny(kinds [budgetKinds]bool) bool {
	for kind, selected := range kinds {
		if selected && c.budgetUsed[kind].Load() > 0 {
			return true
		}
	}
	return false
}
