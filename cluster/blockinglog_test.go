package cluster

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/storage"
)

// blockingLog is a log store whose writes can be blocked or delayed, to simulate a hung or slow
// disk.
type blockingLog struct {
	*raft.InmemStore
	delay   atomic.Int64  // time.Duration that each write takes
	blocked atomic.Bool   // set once a write has blocked
	mu      sync.Mutex    // guards gate
	gate    chan struct{} // writes wait for it unless it is nil
}

func (s *blockingLog) block() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate = make(chan struct{})
}

func (s *blockingLog) unblock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gate != nil {
		close(s.gate)
		s.gate = nil
	}
}

func (s *blockingLog) StoreLogs(logs []*raft.Log) error {
	s.mu.Lock()
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		s.blocked.Store(true)
		<-gate
	}
	if takes := time.Duration(s.delay.Load()); takes > 0 {
		<-time.After(takes)
	}
	return s.InmemStore.StoreLogs(logs)
}

func (s *blockingLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// blockingLogCluster starts three nodes, and returns their log stores by node name. It needs
// simulated time, because a leader responds to a write that stays blocked.
func blockingLogCluster(t *testing.T) (*testCluster, map[string]*blockingLog) {
	return blockingLogClusterOf(t, 3, func(*Config) {})
}

// blockingLogClusterOf is like blockingLogCluster, but takes the number of nodes and a function
// that adjusts each node's configuration.
func blockingLogClusterOf(t *testing.T, nodes int, adjust func(*Config)) (*testCluster, map[string]*blockingLog) {
	logs := map[string]*blockingLog{}
	c := newSimulatedCluster(t, nodes, func(cfg *Config) {
		s := &blockingLog{InmemStore: raft.NewInmemStore()}
		s.delay.Store(int64(time.Millisecond)) // A write time of 0 counts as unknown.
		logs[cfg.NodeID] = s
		cfg.Stores = &storage.Elsewhere{Log: s, Vote: raft.NewInmemStore()}
		cfg.LogWriteBound = time.Hour
		adjust(cfg)
	})
	t.Cleanup(func() {
		for _, s := range logs {
			s.unblock()
		}
	})
	return c.start(), logs
}
