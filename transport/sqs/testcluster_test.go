package sqs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/feature"
)

// startBesideOlderNode is like startServer, in a cluster whose other node supports only level 4.
func startBesideOlderNode(t *testing.T) (*testClient, *mixedClusterLog) {
	t.Helper()
	return startBesideNodeOfLevel(t, feature.Level4)
}

// startBesideNodeOfLevel is like startBesideOlderNode, but the other node supports the given level.
func startBesideNodeOfLevel(t *testing.T, level uint32) (*testClient, *mixedClusterLog) {
	t.Helper()
	cfg := broker.Default()
	cfg.HashIterations, cfg.DiskFreeLowBytes = 1, 0
	n, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	log := &mixedClusterLog{items: make(chan []byte), stopped: ctx.Done(), otherLevel: level}
	var running sync.WaitGroup
	running.Go(func() { _ = n.Run(ctx, log) })
	n.Lead(ctx, 1)
	running.Go(func() { log.applyTo(n) })
	t.Cleanup(func() {
		n.Follow()
		cancel()
		running.Wait()
		n.Close()
	})
	_, accepting := n.Accepting()
	select {
	case <-accepting:
	case <-time.After(time.Minute):
		t.Fatal("timed out waiting for the node to accept clients")
	}
	return clientOfNewServer(t, protocolJSON, n), log
}

// mixedClusterLog is the log of a single voter beside a node that supports otherLevel. It commits
// every item at once.
type mixedClusterLog struct {
	replicated.Log // nil; the tests need only the methods below

	items   chan []byte
	stopped <-chan struct{}
	index   atomic.Uint64
	fence   atomic.Pointer[replicated.Fence]

	otherLevel uint32
}

func (l *mixedClusterLog) applyTo(n *broker.Node) {
	for {
		select {
		case item := <-l.items:
			entry := n.Seal(nil, [][]byte{item})
			n.Apply(l.index.Add(1), 1, entry)
		case <-l.stopped:
			return
		}
	}
}

func (l *mixedClusterLog) Propose(_ context.Context, item []byte) error {
	select {
	case l.items <- bytes.Clone(item):
		return nil
	case <-l.stopped:
		return errors.New("the log has stopped")
	}
}

func (l *mixedClusterLog) Members() []replicated.Member {
	return []replicated.Member{
		{Node: "new", Name: "new", Voter: true},
		{Node: "old", Name: "old", FeatureLevel: l.otherLevel},
	}
}

func (l *mixedClusterLog) Call(_ context.Context, _ string, request []byte) ([]byte, error) {
	if string(request) != "level" {
		return nil, errors.New("the other node reports only its level")
	}
	return fmt.Appendf(nil, `{"supported":%d}`, l.otherLevel), nil
}

func (*mixedClusterLog) Leadership() (replicated.Leadership, <-chan struct{}) {
	return replicated.Leadership{Node: "new", Term: 1, Self: true}, nil
}

func (l *mixedClusterLog) OpenStream(context.Context) (replicated.Stream, error) {
	return mixedClusterStream{l}, nil
}

func (l *mixedClusterLog) Trouble() replicated.Trouble {
	return replicated.Trouble{Fence: l.fence.Load()}
}

func (l *mixedClusterLog) CommitIndex() uint64 { return l.index.Load() }

// readsHang is a context key that makes ReadIndex wait until the context ends. The node's own reads
// still succeed, so it keeps accepting clients.
type readsHang struct{}

func (l *mixedClusterLog) ReadIndex(ctx context.Context) (uint64, error) {
	if ctx.Value(readsHang{}) != nil {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return l.index.Load(), nil
}

func (*mixedClusterLog) Self() string                                       { return "new" }
func (*mixedClusterLog) NextBoot() (uint64, error)                          { return 1, nil }
func (*mixedClusterLog) SendAhead(context.Context, <-chan struct{}, []byte) {}
func (*mixedClusterLog) Post(context.Context, string, []byte) error         { return nil }
func (*mixedClusterLog) Gone(context.Context, string) bool                  { return false }
func (*mixedClusterLog) QuorumGone(context.Context) bool                    { return false }
func (*mixedClusterLog) LastHeard(string) time.Time                         { return time.Now() }
func (*mixedClusterLog) LeaderContact() time.Time                           { return time.Now() }
func (*mixedClusterLog) Lags() map[string]replicated.Lag                    { return nil }
func (*mixedClusterLog) TransferLeadership(context.Context) error           { return nil }
func (*mixedClusterLog) AskSnapshot()                                       {}

type mixedClusterStream struct{ log *mixedClusterLog }

func (s mixedClusterStream) Send(item []byte) error { return s.log.Propose(context.Background(), item) }
func (s mixedClusterStream) Done() <-chan struct{}  { return s.log.stopped }
func (mixedClusterStream) Share() int               { return 0 }
func (mixedClusterStream) Close()                   {}
