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
		t.Error("raft's defaults pass")
	}
	for name, spoil := range map[string]func(*raft.Config){
		"entries":  func(c *raft.Config) { c.MaxAppendEntries = AppendEntriesMax + 1 },
		"trailing": func(c *raft.Config) { c.TrailingLogs = 0 },
		"pre-vote": func(c *raft.Config) { c.PreVoteDisabled = true },
		"protocol": func(c *raft.Config) { c.ProtocolVersion = 2 },
		"restore":  func(c *raft.Config) { c.NoSnapshotRestoreOnStart = true },
		"raft's":   func(c *raft.Config) { c.LeaderLeaseTimeout = time.Hour },
	} {
		c := safe()
		spoil(c)
		if Validate(c) == nil {
			t.Errorf("%s: passes", name)
		}
	}
}

func TestValidateTransport(t *testing.T) {
	var c raft.NetworkTransportConfig
	if ValidateTransport(&c) == nil {
		t.Error("raft's defaults pass")
	}
	TransportLimits(&c)
	noError(t, ValidateTransport(&c))
}

// failingStore fails writes while it is told to.
type failingStore struct {
	raft.LogStore
	failing atomic.Bool
}

var errFull = errors.New("no space left on device")

func (s *failingStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }
func (s *failingStore) StoreLogs(logs []*raft.Log) error {
	if s.failing.Load() {
		return errFull
	}
	return s.LogStore.StoreLogs(logs)
}

// TestPipelineWedge: with raft's default of two requests in flight, an error of the follower's log store stops replication to it for good, heartbeats going on.
func TestPipelineWedge(t *testing.T) {
	run := func(t *testing.T, wrap func(Inner) raft.Transport, rounds int, patience time.Duration) (wedged bool) {
		nodes := newTCPTrio(t, wrap)
		nodes.start(t)
		defer nodes.stop()
		for round := range rounds {
			leader := nodes.leader(t, nil) // a busy machine may have caused an election
			victim := nodes.trio[0]
			if victim == leader {
				victim = nodes.trio[1]
			}
			disk := victim.logs.(*failingStore)
			stopLoad := load(leader)
			disk.failing.Store(true)
			within(20*time.Millisecond, func() bool { return false })
			disk.failing.Store(false)
			stopLoad()
			target := leader.raft.LastIndex()
			if !within(patience, func() bool { return victim.raft.LastIndex() >= target }) {
				t.Logf("the follower is stuck after round %d", round+1)
				return true
			}
		}
		return false
	}
	t.Run("without", func(t *testing.T) {
		// Whether a round wedges the pipeline is a race inside raft, so there are plenty of them.
		if !run(t, plain, 1000, 1500*time.Millisecond) {
			t.Error("raft's pipeline never got stuck, so this test does not show that the guard is needed")
		}
	})
	t.Run("with", func(t *testing.T) {
		if run(t, guarded, 30, awaitMax) {
			t.Error("the follower is stuck")
		}
	})
}

// load applies entries from several goroutines until stopped.
func load(leader *node) (stop func()) {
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

// newTCPTrio is a trio on TCP, with raft's default of requests in flight, and log stores that can fail.
func newTCPTrio(t *testing.T, wrap func(Inner) raft.Transport) tcpTrio {
	var nodes trio
	for _, id := range []raft.ServerID{"x", "y", "z"} {
		n := newNode(id)
		n.logs = &failingStore{LogStore: n.logs}
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		noError(t, err)
		inner := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: tcpStream{listener}, MaxPool: 3, Timeout: awaitMax, Logger: hclog.NewNullLogger(),
		})
		n.trans = wrap(&pipelineKeeper{NetworkTransport: inner})
		t.Cleanup(inner.CloseStreams)
		nodes = append(nodes, n)
	}
	return tcpTrio{nodes}
}

// pipelineKeeper remembers pipelines: a leader with a wedged one does not even shut down until it is closed.
type pipelineKeeper struct {
	*raft.NetworkTransport
	mu   sync.Mutex // guards open
	open []raft.AppendPipeline
}

func (k *pipelineKeeper) AppendEntriesPipeline(id raft.ServerID, addr raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := k.NetworkTransport.AppendEntriesPipeline(id, addr)
	if err == nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.open = append(k.open, p)
	}
	return p, err
}

func (k *pipelineKeeper) closePipelines() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, p := range k.open {
		p.Close()
	}
}

type tcpTrio struct{ trio }

func (c tcpTrio) stop() {
	for _, n := range c.trio {
		if k, ok := n.trans.(*pipelineKeeper); ok {
			k.closePipelines()
		}
	}
	c.trio.stop()
}

func (c tcpTrio) start(t *testing.T) {
	t.Helper()
	var servers raft.Configuration
	for _, n := range c.trio {
		servers.Servers = append(servers.Servers, raft.Server{ID: n.id, Address: n.trans.LocalAddr()})
	}
	for _, n := range c.trio {
		noError(t, raft.BootstrapCluster(n.config, n.logs, n.stable, n.snaps, n.trans, servers))
		n.start(t)
	}
}

type tcpStream struct{ net.Listener }

func (s tcpStream) Dial(addr raft.ServerAddress, d time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), d)
}
