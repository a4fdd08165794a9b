package amqp

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/replicated"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitMax is how long a test waits for something that should happen immediately.
const waitMax = 10 * time.Second

// memoryLog is a single-node replicated log that commits every item immediately.
type memoryLog struct {
	node    *broker.Node
	changed chan struct{}
	items   chan []byte
	done    chan struct{}

	replicated.Membership // nil, because there are no other nodes

	mu    sync.Mutex
	index uint64
	boot  uint64
}

func (l *memoryLog) Self() string { return "n1" }
func (l *memoryLog) Leadership() (replicated.Leadership, <-chan struct{}) {
	return replicated.Leadership{Node: "n1", Term: 1, Self: true}, l.changed
}
func (l *memoryLog) OpenStream(context.Context) (replicated.Stream, error) {
	return &memoryStream{log: l, done: make(chan struct{})}, nil
}
func (*memoryLog) SendAhead(context.Context, <-chan struct{}, []byte) {}
func (l *memoryLog) Propose(_ context.Context, item []byte) error     { return l.send(item) }
func (l *memoryLog) ReadIndex(context.Context) (uint64, error)        { return l.CommitIndex(), nil }
func (l *memoryLog) Call(context.Context, string, []byte) ([]byte, error) {
	return nil, errors.New("alone")
}
func (l *memoryLog) Post(context.Context, string, []byte) error { return errors.New("alone") }
func (l *memoryLog) Members() []replicated.Member {
	return []replicated.Member{{Node: "n1", Name: "n1", Voter: true}}
}
func (l *memoryLog) LastHeard(string) time.Time { return time.Now() }
func (l *memoryLog) FreshSnapshot(context.Context, uint64) (replicated.Snapshot, error) {
	return replicated.Snapshot{}, errors.New("this log keeps none")
}
func (l *memoryLog) TransferLeadership(context.Context) error { return nil }

func (*memoryLog) Lags() map[string]replicated.Lag { return nil }
func (*memoryLog) LeaderContact() time.Time        { return time.Now() }

func (*memoryLog) Gone(context.Context, string) bool { return false }
func (*memoryLog) QuorumGone(context.Context) bool   { return false }

func (l *memoryLog) NextBoot() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.boot++
	return l.boot, nil
}

func (l *memoryLog) CommitIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index
}

func (l *memoryLog) send(item []byte) error {
	select {
	case l.items <- item:
		return nil
	case <-l.done:
		return errors.New("log closed")
	}
}

// run combines the waiting items into one entry and applies it, until the log is closed.
func (l *memoryLog) run() {
	for {
		var items [][]byte
		select {
		case item := <-l.items:
			items = append(items, item)
		case <-l.done:
			return
		}
		for more := true; more && len(items) < 64; {
			select {
			case item := <-l.items:
				items = append(items, item)
			default:
				more = false
			}
		}
		entry := l.node.Seal(nil, items)
		l.mu.Lock()
		l.index++
		index := l.index
		l.mu.Unlock()
		l.node.Apply(index, 1, entry)
		clear(entry) // exposes any reference that the node keeps to the entry
	}
}

// memoryStream is a proposal stream that sends directly to a memoryLog.
type memoryStream struct {
	log  *memoryLog
	once sync.Once
	done chan struct{}
}

func (s *memoryStream) Send(item []byte) error { return s.log.send(item) }
func (s *memoryStream) Share() int             { return 0 }
func (s *memoryStream) Done() <-chan struct{}  { return s.done }
func (s *memoryStream) Close()                 { s.once.Do(func() { close(s.done) }) }

// newNode starts a real node on a memoryLog.
func newNode(t testing.TB) *broker.Node {
	t.Helper()
	cfg := broker.Default()
	cfg.HashIterations = 1
	cfg.DiskFreeLowBytes = 0
	cfg.MemoryWatermark = memory.Watermark{Bytes: 1 << 50}
	cfg.Logger = testLogger("broker")
	_, isBenchmark := t.(*testing.B)
	cfg.CheckState = !isBenchmark
	n, err := broker.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l := &memoryLog{node: n, changed: make(chan struct{}), items: make(chan []byte), done: make(chan struct{})}
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	running.Go(func() { _ = n.Run(ctx, l) })
	n.Lead(ctx, 1)
	running.Go(l.run)
	t.Cleanup(func() {
		n.Follow()
		cancel()
		close(l.done)
		running.Wait()
		n.Close()
	})
	_, accepting := n.Accepting()
	select {
	case <-accepting:
	case <-time.After(waitMax):
		t.Fatal("timed out waiting for the node to accept clients")
	}
	return n
}

// testLogger returns a logger that is silent unless TRIAGEMQ_TEST_LOG is set.
func testLogger(name string) hclog.Logger {
	if os.Getenv("TRIAGEMQ_TEST_LOG") == "" {
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{Name: name, Level: hclog.Debug})
}

// testConfig returns the default configuration with a short login delay.
func testConfig() Config {
	c := Default()
	c.LoginDelay = time.Millisecond
	c.Logger = testLogger("amqp")
	return c
}

// serve starts a server on a free loopback port, and closes it when the test ends.
func serve(t testing.TB, b Broker, config Config) *Server {
	t.Helper()
	if err := config.Validate(); err != nil {
		t.Fatal(err)
	}
	s := New(config, b)
	if err := s.Open("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitMax)
		defer cancel()
		s.Close(ctx)
	})
	return s
}

// dial opens a TCP connection to s that is closed when the test ends.
func dial(t testing.TB, s *Server) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * waitMax))
	return conn
}

func (l *memoryLog) AskSnapshot() {}

func (l *memoryLog) Trouble() replicated.Trouble { return replicated.Trouble{} }
