package cluster

import (
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// instanceFSM is the raft.FSM of one Raft instance. It passes entries on to the Group's state
// machine until that instance starts to shut down.
//
// hashicorp/raft hands committed entries to its apply goroutine in batches, over a channel. Both
// the sender and the receiver select between that channel and the shutdown signal. After the
// signal, Go chooses at random, so the sender can drop one batch and send the next, and the
// receiver can still apply it. The state would then lack committed entries. A node could deliver
// messages from that state, or store it in a snapshot.
type instanceFSM struct {
	machine      raft.ConfigurationStore
	shuttingDown atomic.Bool
}

var _ raft.ConfigurationStore = (*instanceFSM)(nil)

// shutDown shuts r down. It must be used instead of r.Shutdown.
func (f *instanceFSM) shutDown(r *raft.Raft) raft.Future {
	f.shuttingDown.Store(true)
	return r.Shutdown()
}

// Apply implements raft.FSM. An entry that it skips stays in the log, and is applied after the next
// start. The result is the entry's term in either case (see machineFSM.Apply).
func (f *instanceFSM) Apply(l *raft.Log) any {
	if f.shuttingDown.Load() {
		return l.Term
	}
	return f.machine.Apply(l)
}

// Snapshot implements raft.FSM. It fails during a shutdown, because Raft would label the snapshot
// with the index of an entry that Apply has skipped.
func (f *instanceFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.shuttingDown.Load() {
		return nil, raft.ErrRaftShutdown
	}
	return f.machine.Snapshot()
}

// Restore implements raft.FSM.
func (f *instanceFSM) Restore(rc io.ReadCloser) error { return f.machine.Restore(rc) }

// StoreConfiguration implements raft.ConfigurationStore.
func (f *instanceFSM) StoreConfiguration(index uint64, c raft.Configuration) {
	f.machine.StoreConfiguration(index, c)
}
