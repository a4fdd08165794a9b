package fsm

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

// Refound turns the state of an old cluster into the initial state of a new one, as if an entry had
// been applied at index. It is used to restore a backup and to recover from a lost quorum, and is
// never applied from a log. The old cluster may be gone or may still be running elsewhere.
//
// The nodes of the old cluster count as lost. Their sessions end, their exclusive and auto-delete
// queues are deleted, and their unacked messages are requeued without counting a failure. Their
// origin records are removed too, because the new cluster has different nodes and cannot receive
// commands from the old ones. Every message is marked as redelivered, because the old cluster may
// have delivered it after this state was captured.
//
// Leases end too. Their holders are clients of the old cluster, so they could otherwise hide
// messages and block FIFO groups for up to 12 hours.
//
// The virtual clock does not advance until the first entry of the new cluster, which may come at
// any later time. Messages that expire in the meantime are removed by that entry.
//
// Refound finishes all bulk work, regardless of its size. index must be greater than Applied, so
// that dead letters that are created now get new IDs. It should come from RenewIdentifiers.
func (s *State) Refound(index uint64) {
	s.beginRefounding(index)
	s.leaveOldCluster()
	s.endRefounding()
}

// beginRefounding starts the work of an entry at index, without a limit on bulk work.
func (s *State) beginRefounding(index uint64) {
	if index <= s.applied {
		panic(fmt.Sprintf("fsm: refounding at %d, applied is %d", index, s.applied))
	}
	s.index, s.ordinal, s.env.Budget = index, 0, math.MaxInt
	s.resources = command.Resources{} // The new cluster has other machines.
	s.layout = command.Layout{}
}

// leaveOldCluster ends everything that depends on the old cluster's nodes and their clients.
func (s *State) leaveOldCluster() {
	s.exact = !s.diverged
	s.diverged = true // Corrupt messages may still be present; see contentForKey.
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		if o := s.origins[node]; o.open {
			s.closeOrigin(o)
		}
	}
	for _, q := range s.collectObjects().queues {
		s.returnLeases(q)
		s.unblock(q) // A salvaged queue may have messages without keys.
		if !s.exact && q.stream == nil {
			s.scheduleDispatch(q) // Its length limit and retention period apply to the orphans too.
		}
	}
	for len(s.continuations) > 0 {
		s.runContinuations(beforeDeadlines)
		s.runContinuations(afterDeadlines)
	}
	s.dispatchScheduled()
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		if node == RunOrigin {
			continue // belongs to no node
		}
		s.env.MarkRemoved(s.origins[node])
		delete(s.origins, node)
	}
	s.updateLocalOrigin()
	s.clockLag.Term = 0 // the new cluster has its own Raft terms
	for _, kind := range objectKinds {
		kind.refound(s)
	}
	s.cancelAllPasses()
	s.store.MarkRedelivered()
	for _, p := range s.jobStreams() {
		s.yieldJobRecords(p.queue.vhost) // A salvage may have added messages.
	}
}

func (s *State) endRefounding() {
	s.publishStreams()
	// Requeued messages may be due. The first entry of the new cluster processes them, together
	// with those that come due until then.
	s.env.Budget = 0
	s.applied, s.checkpoint, s.diverged, s.exact = s.index, checkpoint{}, false, false
	if s.options.Check || invariants {
		if err := s.Check(); err != nil {
			panic(fmt.Sprintf("fsm: after refounding at %d: %v", s.index, err))
		}
	}
}
