package broker

import (
	"sync/atomic"

	"github.com/triagemq/triagemq/fsm"
)

// counters holds totals since this node started, for events that the replicated state does not
// count.
type counters struct {
	getEmpty atomic.Uint64 // basic.get found the queue empty
	gaps     atomic.Uint64 // a batch reached the log out of sequence and was resent
	nacks    atomic.Uint64 // a publisher received basic.nack

	throttled atomic.Uint64 // a message waited for a publish rate or was refused by it
}

func (c *counters) count(e *fsm.Effect) {
	switch {
	case e.Kind == fsm.Replied && e.Empty:
		c.getEmpty.Add(1)
	case e.Kind == fsm.Published && e.Code != fsm.OK:
		c.nacks.Add(1)
	}
}
