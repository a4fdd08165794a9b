// Package alone runs a standalone broker.Node in memory. Every command is committed immediately,
// and the state is lost when the node stops. It is used for dry runs, which show how a cluster
// would respond to a change, and for tests of front ends.
//
// Start starts two goroutines, which Node.Close joins. The package opens no ports. It writes
// files only for messages in streams, to a temporary directory unless Config.DataDir is set.
package alone

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
)

// Node is a broker node that forms a cluster by itself.
type Node struct {
	*broker.Node
	stopNode, stopLog context.CancelFunc
	wg                sync.WaitGroup
}

// Start starts a node and waits until it accepts clients. It returns an error if the configuration
// is invalid or ctx ends first.
func Start(ctx context.Context, cfg broker.Config) (*Node, error) {
	b, err := broker.New(cfg)
	if err != nil {
		return nil, err
	}
	return start(ctx, b, cfg, 0, func() { b.Lead(ctx, 1) })
}

// StartCopy starts a node whose state is the outline of another node's state. The copy runs none of
// a leader's tasks, so it changes only through the commands that it is given: its clock and feature
// level stay as they are, and its schedules do not run. It raises no alarms.
func StartCopy(ctx context.Context, outline *fsm.Outline) (*Node, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	cfg := broker.Default()
	cfg.Name, cfg.HashIterations, cfg.DiskFreeLowBytes = copyName, 1, 0
	cfg.ReadMemory = func() memory.Usage { return memory.Usage{LimitBytes: 1 << 50} }
	cfg.Fatal = fail // The default would end the process of the original node.
	b, err := broker.New(cfg)
	if err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	if _, err = outline.WriteTo(&snapshot); err == nil {
		err = b.Restore(&snapshot, datafile.Folder{}, false)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return start(ctx, b, cfg, outline.Index(), func() {})
}

// copyName is the node name of a copy. It has a space, which the name of a real node cannot have.
const copyName = "dry run"

// start runs a node whose state reflects the log up to index. It calls lead before the first entry.
func start(ctx context.Context, b *broker.Node, cfg broker.Config, index uint64, lead func()) (*Node, error) {
	n := &Node{Node: b}
	l := &localLog{node: b, member: replicated.Member{Node: cfg.Name + "-x", Name: cfg.Name, Voter: true, AMQP: cfg.AMQPAddr, HTTP: cfg.HTTPAddr, HTTPS: cfg.HTTPSAddr, Peer: cfg.PeerAddr}, items: make(chan []byte), changed: make(chan struct{})}
	l.index = index
	commits, end := context.WithCancel(context.Background())
	l.stopped = commits.Done()
	runs, stop := context.WithCancel(commits)
	n.stopNode, n.stopLog = stop, end
	n.wg.Go(func() { _ = b.Run(runs, l) })
	lead()
	n.wg.Go(func() { l.run(commits) })
	_, accepting := b.Accepting()
	select {
	case <-accepting:
		return n, nil
	case <-ctx.Done():
		n.Close()
		return nil, context.Cause(ctx)
	}
}

// Close stops the node and waits for its goroutines.
func (n *Node) Close() {
	n.Follow()
	n.stopNode()
	n.stopLog()
	n.wg.Wait()
	n.Node.Close()
}

// localLog implements replicated.Log by committing every item as it arrives.
type localLog struct {
	replicated.Membership // nil, because the membership never changes

	node    *broker.Node
	member  replicated.Member
	items   chan []byte
	changed chan struct{}   // never closed, because the leader never changes
	stopped <-chan struct{} // closed when items is no longer read
	mu      sync.Mutex      // guards index
	index   uint64
}

type stream struct {
	log  *localLog
	done chan struct{}
	once sync.Once
}

var errAlone = errors.New("there are no other nodes")

func (s *stream) Send(item []byte) error {
	select {
	case s.log.items <- bytes.Clone(item):
		return nil
	case <-s.done:
		return errors.New("closed")
	case <-s.log.stopped: // The node closes the stream only after Send has returned.
		return errors.New("the log has stopped")
	}
}
func (s *stream) Share() int            { return math.MaxInt32 } // There is no queue to keep short.
func (s *stream) Done() <-chan struct{} { return s.done }
func (s *stream) Close()                { s.once.Do(func() { close(s.done) }) }

func (*localLog) Cluster() string { return "c" }
func (l *localLog) Self() string  { return l.member.Node }
func (l *localLog) Leadership() (replicated.Leadership, <-chan struct{}) {
	return replicated.Leadership{Node: l.member.Node, Term: 1, Self: true}, l.changed
}
func (l *localLog) OpenStream(context.Context) (replicated.Stream, error) {
	return &stream{log: l, done: make(chan struct{})}, nil
}
func (*localLog) SendAhead(context.Context, <-chan struct{}, []byte) {}
func (l *localLog) Propose(ctx context.Context, item []byte) error {
	select {
	case l.items <- bytes.Clone(item):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
func (l *localLog) ReadIndex(context.Context) (uint64, error) { return l.CommitIndex(), nil }
func (l *localLog) CommitIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index
}
func (*localLog) Call(context.Context, string, []byte) ([]byte, error) { return nil, errAlone }
func (*localLog) Post(context.Context, string, []byte) error           { return errAlone }
func (l *localLog) Members() []replicated.Member                       { return []replicated.Member{l.member} }
func (*localLog) Gone(context.Context, string) bool                    { return false }
func (*localLog) QuorumGone(context.Context) bool                      { return false }
func (*localLog) LastHeard(string) time.Time                           { return time.Now() }
func (*localLog) Lags() map[string]replicated.Lag                      { return nil }
func (*localLog) LeaderContact() time.Time                             { return time.Now() }
func (*localLog) Trouble() replicated.Trouble                          { return replicated.Trouble{} }
func (*localLog) AskSnapshot()                                         {}
func (*localLog) NextBoot() (uint64, error)                            { return 1, nil }
func (*localLog) TransferLeadership(context.Context) error             { return nil }
func (l *localLog) FreshSnapshot(context.Context, uint64) (replicated.Snapshot, error) {
	frozen, err := l.node.Freeze()
	if err != nil {
		return replicated.Snapshot{}, err
	}
	defer frozen.Release(nil)
	var b bytes.Buffer
	err = frozen.Save(&b, nil)
	return replicated.Snapshot{ReadCloser: io.NopCloser(&b), Cluster: "c", Index: l.CommitIndex(), Term: 1, SizeBytes: int64(b.Len())}, err
}

func (l *localLog) run(ctx context.Context) {
	for {
		select {
		case item := <-l.items:
			entry := l.node.Seal(nil, [][]byte{item})
			l.mu.Lock()
			l.index++
			index := l.index
			l.mu.Unlock()
			l.node.Apply(index, 1, entry)
		case <-ctx.Done():
			return
		}
	}
}
