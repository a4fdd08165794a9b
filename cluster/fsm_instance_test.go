package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// shutdownTrials is how often the tests below shut Raft down. Whether the library skips an entry
// depends on the random choices of two select statements.
const shutdownTrials = 100

// TestLibrarySkipsEntriesDuringShutdown shows the fault that instanceFSM prevents.
func TestLibrarySkipsEntriesDuringShutdown(t *testing.T) {
	t.Parallel()
	for range shutdownTrials {
		m := newSlowMachine()
		if shutDownWhileApplying(t, m, m, (*raft.Raft).Shutdown); m.hasGap() {
			return
		}
	}
	t.Error("Raft never skipped an entry; check whether instanceFSM is still needed")
}

func TestNoEntryIsSkippedDuringShutdown(t *testing.T) {
	t.Parallel()
	for range shutdownTrials {
		m := newSlowMachine()
		f := &instanceFSM{machine: m}
		if shutDownWhileApplying(t, m, f, f.shutDown); m.hasGap() {
			t.Fatalf("applied the entries %v, want no gap", m.applied)
		}
		if _, err := f.Snapshot(); !errors.Is(err, raft.ErrRaftShutdown) {
			t.Fatalf("Snapshot() after the shutdown began = %v, want %v", err, raft.ErrRaftShutdown)
		}
	}
}

// slowMachine records the indexes that it applies, and blocks in the first one.
type slowMachine struct {
	configAware
	blocked, resume chan struct{}
	applied         []uint64
}

func newSlowMachine() *slowMachine {
	return &slowMachine{blocked: make(chan struct{}), resume: make(chan struct{})}
}

func (m *slowMachine) Apply(l *raft.Log) any {
	if m.applied = append(m.applied, l.Index); len(m.applied) == 1 {
		close(m.blocked)
		<-m.resume
	}
	return nil
}

func (m *slowMachine) hasGap() bool { return m.applied[len(m.applied)-1] != uint64(len(m.applied)) }

// shutDownWhileApplying shuts a follower down while it applies one entry and writes 20 more, which
// are already committed. f must pass its entries on to m.
func shutDownWhileApplying(t *testing.T, m *slowMachine, f raft.FSM, shutDown func(*raft.Raft) raft.Future) {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger, conf.MaxAppendEntries = "follower", hclog.NewNullLogger(), 1
	_, leader := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	addr, transport := raft.NewInmemTransport("follower")
	leader.Connect(addr, transport)
	log := &blockingLog{InmemStore: raft.NewInmemStore()}
	r, err := raft.NewRaft(conf, f, log, log, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	replicate := func(first, last uint64) error {
		req := raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")},
			Term:      1, PrevLogEntry: first - 1, PrevLogTerm: 1, LeaderCommitIndex: last,
		}
		for index := first; index <= last; index++ {
			req.Entries = append(req.Entries, &raft.Log{Index: index, Term: 1})
		}
		return leader.AppendEntries(conf.LocalID, addr, &req, &raft.AppendEntriesResponse{})
	}
	if err := replicate(1, 1); err != nil {
		t.Fatal(err)
	}
	<-m.blocked
	log.block()
	replicated := make(chan error, 1)
	go func() { replicated <- replicate(2, 21) }()
	eventually(t, "a blocked write", log.blocked.Load)
	stopped := shutDown(r)
	log.unblock()
	err = <-replicated
	close(m.resume)
	if err := errors.Join(err, stopped.Error()); err != nil {
		t.Fatal(err)
	}
}
