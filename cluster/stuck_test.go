package cluster

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/storage"
)

// stuckLog is a log whose writes wait while it is stuck, as on a disk that hangs, or take their time, as on a slow one.
type stuckLog struct {
	*raft.InmemStore
	takes atomic.Int64  // time.Duration of a write
	held  atomic.Bool   // a write has waited
	mu    sync.Mutex    // guards gate
	gate  chan struct{} // nil: writes go through
}

func (s *stuckLog) stick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gate = make(chan struct{})
}

func (s *stuckLog) free() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gate != nil {
		close(s.gate)
		s.gate = nil
	}
}

func (s *stuckLog) StoreLogs(logs []*raft.Log) error {
	s.mu.Lock()
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		s.held.Store(true)
		<-gate
	}
	if takes := time.Duration(s.takes.Load()); takes > 0 {
		<-time.After(takes)
	}
	return s.InmemStore.StoreLogs(logs)
}

func (s *stuckLog) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// stuckCluster is a cluster of three whose logs can be stuck, by their nodes' names.
func stuckCluster(t *testing.T) (*testCluster, map[string]*stuckLog) {
	return stuckClusterOf(t, 3, func(*Config) {})
}

func stuckClusterOf(t *testing.T, nodes int, adjust func(*Config)) (*testCluster, map[string]*stuckLog) {
	logs := map[string]*stuckLog{}
	c := newCluster(t, nodes, func(cfg *Config) {
		s := &stuckLog{InmemStore: raft.NewInmemStore()}
		logs[cfg.NodeID] = s
		cfg.Stores = &storage.Elsewhere{Log: s, Vote: raft.NewInmemStore()}
		cfg.LogWriteBound = time.Hour
		adjust(cfg)
	})
	t.Cleanup(func() {
		for _, s := range logs {
			s.free()
		}
	})
	return c.start(), logs
}
