package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/cluster/storage"
)

// stallCluster is three nodes that have clients, and whose leader changes only by a transfer. Their
// tasks are stuck after two seconds at most.
type stallCluster struct {
	*testCluster
	exits chan exit
}

// exit is a call of Config.Fatal.
type exit struct {
	node string
	err  error
}

func startStallCluster(t *testing.T, adjust func(*Config)) stallCluster {
	exits := make(chan exit, 8)
	c := startWithFixedLeader(t, func(cfg *Config) {
		cfg.Fatal = func(err error) { exits <- exit{cfg.NodeID, err} }
		if adjust != nil {
			adjust(cfg)
		}
	})
	c.leader()
	return stallCluster{c, exits}
}

func shortWriteBound(cfg *Config) { cfg.LogWriteBound = 500 * time.Millisecond }

// awaitStuck waits until the node has been stuck for long enough to have responded to it.
func (c stallCluster) awaitStuck(x *testNode) {
	c.eventually(x.name+" to be stuck", func() bool { return x.group.stallReport().Stuck })
	since := x.group.stallReport().Delay
	c.eventually(x.name+" to stay stuck", func() bool { return x.group.stallReport().Delay > since+3*stallRetryInterval })
}

func (c stallCluster) expectNoExit() {
	c.t.Helper()
	select {
	case e := <-c.exits:
		c.t.Errorf("%s exited: %v", e.node, e.err)
	default:
	}
}

// holdApply blocks the node's next Apply, but keeps the node from counting as stalled.
func (x *testNode) holdApply() (release func()) {
	unblock, task := x.machine.blockApply(), x.machine.Applying()
	done := make(chan struct{})
	var stepper sync.WaitGroup
	stepper.Go(func() {
		for {
			select {
			case <-time.After(stall.Interval):
				task.Step()
			case <-done:
				return
			}
		}
	})
	return sync.OnceFunc(func() {
		unblock()
		close(done)
		stepper.Wait()
	})
}

// unreadableLog is a log store whose reads of the first entry wait for a gate, if there is one.
type unreadableLog struct {
	*raft.InmemStore
	gate sync.RWMutex
}

func (s *unreadableLog) GetLog(index uint64, out *raft.Log) error {
	if index == 1 {
		s.gate.RLock()
		defer s.gate.RUnlock()
	}
	return s.InmemStore.GetLog(index, out)
}

// TestStalledLeader blocks each task on the leader. The other nodes must continue, and the leader
// must report the task until it can continue too.
func TestStalledLeader(t *testing.T) {
	t.Parallel()
	const cacheBytes = 4 << 10
	proposeOne := func(x *testNode) { x.send(x.openStream(), 1, 1) }
	for task, block := range map[string]func(leader *testNode) (release func()){
		"applying a log entry": func(x *testNode) func() {
			defer proposeOne(x)
			return x.machine.blockApply()
		},
		"proposing a log entry": func(x *testNode) func() {
			defer proposeOne(x)
			x.machine.sealMu.Lock()
			return x.machine.sealMu.Unlock
		},
		"working on files": func(x *testNode) func() {
			x.machine.task.Begin()
			return x.machine.task.End
		},
		"writing a snapshot": func(x *testNode) func() {
			x.propose(1)
			gate := make(chan struct{})
			x.machine.mu.Lock()
			x.machine.beforeSave = func() error { <-gate; return nil }
			x.machine.mu.Unlock()
			x.group.spawn(func() { x.group.takeSnapshot() })
			return func() { close(gate) }
		},
		"reading the log": func(x *testNode) func() {
			filler := strings.Repeat("x", cacheBytes*3/4) // Two of these push the first entry out of the cache.
			s := x.openStream()
			x.sendProposal(s, 1, filler+"1")
			x.sendProposal(s, 2, filler+"2")
			x.awaitApplied(filler + "2")
			x.propose(1)
			log := x.cfg.Stores.Log.(*unreadableLog)
			log.gate.Lock()
			x.group.spawn(func() { x.group.stores.Logs.GetLog(1, new(raft.Log)) })
			return log.gate.Unlock
		},
	} {
		t.Run(task, func(t *testing.T) {
			t.Parallel()
			c := startStallCluster(t, func(cfg *Config) {
				cfg.LogWriteBound, cfg.LogCacheBytes = time.Second, cacheBytes
				cfg.Stores = &storage.Elsewhere{Log: &unreadableLog{InmemStore: raft.NewInmemStore()}, Vote: raft.NewInmemStore()}
			})
			leader, follower := c.leader(), c.follower()
			release := sync.OnceFunc(block(leader))
			defer release()

			c.eventually("another leader", func() bool {
				l, _ := follower.group.Leadership()
				return l.Node != "" && l.Node != leader.group.Self()
			})
			payloads := follower.send(follower.openStream(), 1, 3)
			follower.awaitApplied(payloads...)
			if got := leader.group.Trouble().Stalled; got != task {
				t.Errorf("Trouble().Stalled = %q, want %q", got, task)
			}

			release()
			leader.awaitApplied(payloads...)
			c.eventually("the stall to end", func() bool { return leader.group.Trouble().Stalled == "" })
			c.expectNoExit()
		})
	}
}

// TestStuckNodeExits checks the conditions for an exit one at a time, on a follower.
func TestStuckNodeExits(t *testing.T) {
	t.Parallel()
	c := startStallCluster(t, shortWriteBound)
	leader, stuck := c.leader(), c.follower()
	third := c.nodes[slices.IndexFunc(c.nodes, func(x *testNode) bool { return x != leader && x != stuck })]

	stuck.machine.serving.Store(true)
	third.machine.task.Begin()
	stuck.machine.task.Begin()
	c.awaitStuck(stuck)
	c.expectNoExit() // The other nodes have no quorum that makes progress.

	stuck.machine.serving.Store(false)
	third.machine.task.End()
	c.awaitStuck(stuck)
	c.expectNoExit() // It has no clients.

	stuck.machine.serving.Store(true)
	select {
	case e := <-c.exits:
		if e.node != stuck.name || !errors.Is(e.err, ErrStuck) || !strings.Contains(e.err.Error(), "working on files") {
			t.Errorf("%s exited with %q, want %s to exit with ErrStuck and the name of its task", e.node, e.err, stuck.name)
		}
	case <-time.After(testTimeout):
		t.Error("the stuck node did not exit")
	}
}

// TestStalledNodeDoesNotExit uses a write bound with which no task ever counts as stuck.
func TestStalledNodeDoesNotExit(t *testing.T) {
	t.Parallel()
	c := startStallCluster(t, func(cfg *Config) { cfg.LogWriteBound = time.Hour })
	slow := c.follower()
	slow.machine.serving.Store(true)
	release := slow.machine.blockApply()
	defer release()
	c.leader().propose(1)
	c.eventually("a long stall", func() bool { return slow.group.stallReport().Delay > time.Second+3*stallRetryInterval })
	c.expectNoExit()
}

func TestEntryThatIsSlowEverywhereStopsNoNode(t *testing.T) {
	t.Parallel()
	c := startStallCluster(t, shortWriteBound)
	for _, x := range c.nodes {
		x.machine.serving.Store(true)
		release := x.machine.blockApply()
		defer release()
	}
	leader := c.leader()
	leader.send(leader.openStream(), 1, 1)
	c.awaitStuck(leader)
	c.expectNoExit()
	if _, _, leads := leader.group.instance().leadership(); !leads {
		t.Error("the leader gave up its leadership to a node that is no faster")
	}
}

// TestRestoreIsNoStall has a task that waits while the node restores its leader's snapshot.
func TestRestoreIsNoStall(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		c.openCompacted(c.prepare("e1"))
		x := c.prepare("w1")
		shortWriteBound(&x.cfg)
		restoring, restored := make(chan struct{}), make(chan struct{})
		x.machine.onRestore = func() {
			close(restoring)
			<-restored
		}
		x.open()
		eventually(t, "the restore", func() bool { return isClosed(restoring) })
		x.machine.task.Begin()
		defer x.machine.task.End()
		<-time.After(2 * x.cfg.LogWriteBound)
		if stalled := x.group.Trouble().Stalled; stalled != "" {
			t.Errorf("a node that restores a snapshot reports that it is stalled %s", stalled)
		}
		close(restored)
		<-time.After(2 * x.cfg.LogWriteBound)
		if !x.group.isStalled() {
			t.Error("the task does not count as stalled after the restore either")
		}
	})
}
