package broker

import (
	"sync/atomic"

	"github.com/triagemq/triagemq/fsm"
)

// counters are totals of this node since it started, of what the state does not count.
type counters struct {
	getEmpty atomic.Uint64 // basic.get that found nothing
	gaps     atomic.Uint64 // own batches that the log had out of turn: they were sent again

	repliesDropped atomic.Uint64 // direct replies that did not reach their requester
}

func (c *counters) count(e *fsm.Effect) {
	if e.Kind == fsm.Replied && e.Empty {
		c.getEmpty.Add(1)
	}
}
