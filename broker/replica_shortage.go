package broker

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
)

const (
	shortageLogInterval = time.Minute
	shortageNamesMax    = 5

	// A policy is reported as the cause if at least one in keyedShareDivisor of the queued messages
	// has a key of its own from it.
	keyedShareDivisor = 20
)

// MemoryShortage describes why the records of messages and keys no longer fit in memory.
type MemoryShortage struct {
	// Policy is the policy with the most keys, or nil if keys take little of the memory.
	Policy *fsm.KeyPolicyView
	// Longest lists the queues with the most messages, longest first.
	Longest []fsm.ObjectName
	// Messages is the number of messages in all queues.
	Messages int
}

// shortageWatch notices when the allocator (see arena.Spill) has had no room on the heap for
// records. Only the goroutine that calls Apply and Restore uses it.
type shortageWatch struct {
	counter  pageShortageCounter // nil if the allocator cannot spill
	seen     uint64
	reported time.Time
}

type pageShortageCounter interface{ PageShortages() uint64 }

// reportShortage calls Config.MemoryShortage if there is a new shortage. It runs right after each
// entry, because a node that cannot write its records to disk either may soon be killed.
func (n *Node) reportShortage() {
	w := &n.shortage
	if w.counter == nil || n.cfg.MemoryShortage == nil || w.counter.PageShortages() == w.seen {
		return
	}
	w.seen = w.counter.PageShortages()
	if time.Since(w.reported) < shortageLogInterval {
		return
	}
	w.reported = time.Now()
	var shortage MemoryShortage
	n.replica.view(func(s *fsm.State) { shortage = describeShortage(s) })
	n.cfg.MemoryShortage(shortage)
}

func describeShortage(s *fsm.State) MemoryShortage {
	shortage := MemoryShortage{Messages: s.Stats().Entries}
	if policies := s.KeyPolicies(); len(policies) > 0 && policies[0].Keys >= shortage.Messages/keyedShareDivisor {
		shortage.Policy = &policies[0]
	}
	shortage.Longest = s.LongestQueues(shortageNamesMax)
	return shortage
}
