// Package alone runs a broker.Node without a cluster, in memory: what it is told is committed, and gone when it stops. It is for trying out what a cluster would say
// to something, and for tests of doors.
//
// Start starts two goroutines, which Node.Close joins. Nothing is written to a disk, and no port is opened.
package alone

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
)

// Node is a node that is the whole cluster.
type Node struct {
	*broker.Node
	stop, end context.CancelFunc
	parts     sync.WaitGroup
}

// Start returns a node that accepts clients. An error is ctx's, or that of a configuration that cannot be.
func Start(ctx context.Context, cfg broker.Config) (*Node, error) {
	b, err := broker.New(cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{Node: b}
	l := &log{node: b, member: replicated.Member{Node: cfg.Name + "-x", Name: cfg.Name, Voter: true, AMQP: cfg.AMQPAddr, HTTP: cfg.HTTPAddr, Peer: cfg.PeerAddr}, items: make(chan []byte), changed: make(chan struct{})}
	commits, end := context.WithCancel(context.Background())
	runs, stop := context.WithCancel(commits)
	n.stop, n.end = stop, end
	n.parts.Go(func() { _ = b.Run(runs, l) })
	b.Lead(ctx, 1)
	n.parts.Go(func() { l.run(commits) })
	_, accepting := b.Accepting()
	select {
	case <-accepting:
		return n, nil
	case <-ctx.Done():
		n.Close()
		return nil, ctx.Err()
	}
}

// Close ends the node.
func (n *Node) Close() {
	n.Follow()
	n.stop()
	n.end()
	n.parts.Wait()
}

// log is a log that commits what it is sent.
type log struct {
	replicated.Membership // none: it is alone

	node    *broker.Node
	member  replicated.Member
	items   chan []byte
	changed chan struct{} // leadership never changes
	mu      sync.Mutex    // guards what follows
	index   uint64
}

type stream struct {
	log  *log
	done chan struct{}
	once sync.Once
}

var errAlone = errors.New("nobody else is there")

func (s *stream) Send(item []byte) error {
	select {
	case s.log.items <- bytes.Clone(item):
		return nil
	case <-s.done:
		return errors.New("closed")
	}
}
func (s *stream) Done() <-chan struct{} { return s.done }
func (s *stream) Close()                { s.once.Do(func() { close(s.done) }) }

func (l *log) Self() string { return l.member.Node }
func (l *log) Leadership() (replicated.Leadership, <-chan struct{}) {
	return replicated.Leadership{Node: l.member.Node, Term: 1, Self: true}, l.changed
}
func (l *log) OpenStream(context.Context) (replicated.Stream, error) {
	return &stream{log: l, done: make(chan struct{})}, nil
}
func (*log) SendAhead(context.Context, <-chan struct{}, []byte) {}
func (l *log) Propose(ctx context.Context, item []byte) error {
	select {
	case l.items <- bytes.Clone(item):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
func (l *log) ReadIndex(context.Context) (uint64, error) { return l.CommitIndex(), nil }
func (l *log) CommitIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index
}
func (*log) Call(context.Context, string, []byte) ([]byte, error) { return nil, errAlone }
func (*log) Post(context.Context, string, []byte) error           { return errAlone }
func (l *log) Members() []replicated.Member                       { return []replicated.Member{l.member} }
func (*log) Gone(context.Context, string) bool                    { return false }
func (*log) QuorumGone(context.Context) bool                      { return false }
func (*log) LastHeard(string) time.Time                           { return time.Now() }
func (*log) Trouble() replicated.Trouble                          { return replicated.Trouble{} }
func (*log) AskSnapshot()                                         {}
func (*log) NextBoot() (uint64, error)                            { return 1, nil }
func (*log) TransferLeadership(context.Context) error             { return nil }
func (l *log) FreshSnapshot(context.Context, uint64) (replicated.Snapshot, error) {
	frozen, err := l.node.Freeze()
	if err != nil {
		return replicated.Snapshot{}, err
	}
	defer frozen.Release(nil)
	var b bytes.Buffer
	err = frozen.Save(&b, nil)
	return replicated.Snapshot{ReadCloser: io.NopCloser(&b), Cluster: "c", Index: l.CommitIndex(), Term: 1, SizeBytes: int64(b.Len())}, err
}

func (l *log) run(ctx context.Context) {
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
