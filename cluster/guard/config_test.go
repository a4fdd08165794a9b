package guard

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestValidate(t *testing.T) {
	safe := func() *raft.Config {
		c := raft.DefaultConfig()
		c.LocalID = "x"
		Configure(c)
		return c
	}
	noError(t, Validate(safe()))
	if Validate(raft.DefaultConfig()) == nil {
		t.Error("raft's unsafe default configuration passed validation")
	}
	for name, mutate := range map[string]func(*raft.Config){
		"entries":       func(c *raft.Config) { c.MaxAppendEntries = AppendEntriesMax + 1 },
		"trailing":      func(c *raft.Config) { c.TrailingLogs = 0 },
		"pre-vote":      func(c *raft.Config) { c.PreVoteDisabled = true },
		"protocol":      func(c *raft.Config) { c.ProtocolVersion = 2 },
		"restore":       func(c *raft.Config) { c.NoSnapshotRestoreOnStart = true },
		"lease timeout": func(c *raft.Config) { c.LeaderLeaseTimeout = time.Hour },
	} {
		c := safe()
		mutate(c)
		if Validate(c) == nil {
			t.Errorf("%s: the unsafe setting was accepted", name)
		}
	}
}

func TestValidateTransport(t *testing.T) {
	var c raft.NetworkTransportConfig
	if ValidateTransport(&c) == nil {
		t.Error("raft's unsafe default configuration passed validation")
	}
	TransportLimits(&c)
	noError(t, ValidateTransport(&c))
}

// failingStore fails all writes while failing is set.
type failingStore struct {
	raft.LogStore
	failing atomic.Bool
	failed  atomic.Bool // set when a write fails
}

var errFull = errors.New("no space left on device")

func (s *failingStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }
func (s *failingStore) StoreLogs(logs []*raft.Log) error {
	if s.failing.Load() {
		s.failed.Store(true)
		return errFull
	}
	return s.LogStore.StoreLogs(logs)
}

// TestPipelineDeadlock shows that with raft's default of two requests in flight, one error from a
// follower's log store permanently stops replication to it while heartbeats continue.
func TestPipelineDeadlock(t *testing.T) {
	run := func(t *testing.T, wrap func(Inner) raft.Transport, rounds int, timeout time.Duration) (stuck bool) {
		nodes := newTCPCluster(t, wrap)
		nodes.start(t)
		defer nodes.stop()
		for round := range rounds {
			leader := nodes.awaitLeader(t, nil) // a busy machine may have caused an election
			victim := nodes.testCluster[0]
			if victim == leader {
				victim = nodes.testCluster[1]
			}
			disk := victim.logs.(*failingStore)
			stopLoad := startLoad(leader)
			disk.failed.Store(false)
			disk.failing.Store(true)
			within(timeout, disk.failed.Load) // No write arrives if the follower is already stuck.
			within(20*time.Millisecond, func() bool { return false })
			disk.failing.Store(false)
			stopLoad()
			target := leader.raft.LastIndex()
			if !within(timeout, func() bool { return victim.raft.LastIndex() >= target }) {
				t.Logf("the follower is stuck after round %d", round+1)
				return true
			}
		}
		return false
	}
	t.Run("without guard", func(t *testing.T) {
		// The deadlock depends on a race inside raft, so try many rounds.
		if !run(t, unguarded, 1000, 1500*time.Millisecond) {
			t.Error("raft's pipeline never got stuck, so this test does not show that the guard is needed")
		}
	})
	t.Run("with guard", func(t *testing.T) {
		if run(t, guarded, 30, awaitTimeout) {
			t.Error("the follower did not catch up after its log store had recovered")
		}
	})
}

// startLoad applies entries from several goroutines until stop is called.
func startLoad(leader *node) (stop func()) {
	stopping, done := make(chan struct{}), make(chan struct{})
	for range 8 {
		go func() {
			defer func() { done <- struct{}{} }()
			for {
				select {
				case <-stopping:
					return
				default:
					leader.raft.Apply([]byte("load"), time.Second).Error()
				}
			}
		}()
	}
	return func() {
		close(stopping)
		for range 8 {
			<-done
		}
	}
}

// newTCPCluster returns three nodes that use TCP, raft's default number of requests in flight, and
// log stores that can fail.
func newTCPCluster(t *testing.T, wrap func(Inner) raft.Transport) tcpCluster {
	var nodes testCluster
	for _, id := range []raft.ServerID{"x", "y", "z"} {
		n := newNode(id)
		n.logs = &failingStore{LogStore: n.logs}
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		noError(t, err)
		inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: tcpStream{listener}, MaxPool: 3, Timeout: awaitTimeout, Logger: hclog.NewNullLogger(),
		})
		n.trans = wrap(&pipelineTracker{NetworkTransport: inner})
		t.Cleanup(inner.CloseStreams)
		nodes = append(nodes, n)
	}
	return tcpCluster{nodes}
}

// pipelineTracker records the open pipelines, because a leader cannot shut down until a deadlocked
// pipeline is closed.
type pipelineTracker struct {
	*raft.NetworkTransport
	mu   sync.Mutex // guards open
	open []raft.AppendPipeline
}

func (k *pipelineTracker) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := k.NetworkTransport.AppendEntriesPipeline(id, addr)
	if err == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.open = append(k.open, p)
	}
	return p, err
}

func (k *pipelineTracker) closePipelines() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.open {
		p.Close()
	}
}

// tcpCluster is a testCluster whose nodes communicate over TCP.
type tcpCluster struct{ testCluster }

func (c tcpCluster) stop() {
	for _, n := range c.testCluster {
		if k, ok := n.trans.(*pipelineTracker); ok {
			k.closePipelines()
		}
	}
	c.testCluster.stop()
}

func (c tcpCluster) start(t *testing.T) {
	t.Helper()
	var servers raft.Configuration
	for _, n := range c.testCluster {
		servers.Servers = append(servers.Servers, raft.Server{ID: n.id, Address: n.trans.LocalAddr()})
	}
	for _, n := range c.testCluster {
		noError(t, raft.BootstrapCluster(n.config, n.logs, n.stable, n.snaps, n.trans, servers))
		n.start(t)
	}
}

// tcpStream is a raft.StreamLayer that uses plain TCP.
type tcpStream struct{ net.Listener }

func (s tcpStream) Dial(addr raft.ServerAddress, d time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), d)
}
