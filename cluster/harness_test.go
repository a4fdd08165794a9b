package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/ports"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(awaitProbesMain{m}) }

// awaitProbesMain runs the tests and then waits for memberlist's last probes before goleak checks
// for leaks. Shutdown does not interrupt a probe of a dead node, which can take 8 s.
type awaitProbesMain struct{ *testing.M }

func (m awaitProbesMain) Run() int {
	code := m.M.Run()
	probes := goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode")
	for began := time.Now(); time.Since(began) < testTimeout; {
		if goleak.Find() == nil || goleak.Find(probes) != nil { // each Find retries for a while
			break
		}
	}
	return code
}

// testTimeout limits every wait. Only a failing test reaches it.
const testTimeout = 30 * time.Second

// testNode is a Group with its Machine. It can be restarted with the same data directory and ports.
type testNode struct {
	t       *testing.T
	name    string
	cfg     Config
	group   *Group
	machine *testMachine
	cluster *testCluster // may be nil

	sendMu     sync.Mutex // guards the fields below
	sent       map[uint64][]byte
	lastStream *Stream
}

// testCluster is a set of nodes on loopback.
type testCluster struct {
	t     *testing.T
	nodes []*testNode
}

// testConfig returns the configuration of a node with a temporary data directory and loopback
// addresses. A fatal error in the node fails the test.
func testConfig(t *testing.T, name string) Config {
	cfg := Default()
	cfg.NodeID, cfg.DataDir = name, filepath.Join(t.TempDir(), name)
	cfg.PeerAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0"
	// The timeouts are long, because other packages' tests can starve this process.
	cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = time.Second, time.Second, time.Second
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.Version = "amqp-of-"+name, "http-of-"+name, "test"
	cfg.Logger = hclog.New(&hclog.LoggerOptions{Name: name, Level: logLevel(), Output: os.Stderr})
	cfg.Fatal = func(err error) { t.Errorf("%s: unexpected fatal error: %v", name, err) }
	return cfg
}

// logLevel returns the log level that $TEST_LOG names. Logging is off by default.
func logLevel() hclog.Level {
	if l := os.Getenv("TEST_LOG"); l != "" {
		return hclog.LevelFromString(l)
	}
	return hclog.Off
}

// newCluster configures n nodes that bootstrap a cluster together. It does not start them.
func newCluster(t *testing.T, n int, adjust func(*Config)) *testCluster {
	c := &testCluster{t: t}
	var join []string
	for i := range n {
		cfg := testConfig(t, fmt.Sprintf("n%d", i+1))
		cfg.PeerAddr, cfg.GossipAddr = freeAddr(t), freeAddr(t)
		join = append(join, cfg.GossipAddr)
		c.nodes = append(c.nodes, &testNode{t: t, name: cfg.NodeID, cfg: cfg, cluster: c})
	}
	for _, x := range c.nodes {
		x.cfg.BootstrapExpect = n
		if n > 1 {
			x.cfg.Join = join
		}
		if adjust != nil {
			adjust(&x.cfg)
		}
	}
	t.Cleanup(c.stop)
	return c
}

// freeAddr returns a loopback address that is reserved until the test ends.
func freeAddr(t *testing.T) string {
	l, err := ports.Take(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return fmt.Sprintf("127.0.0.1:%d", l.Ports[0])
}

// start starts all nodes concurrently and returns c.
func (c *testCluster) start() *testCluster {
	c.t.Helper()
	var wg sync.WaitGroup
	for _, x := range c.nodes {
		wg.Go(x.start)
	}
	wg.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
	return c
}

func (c *testCluster) stop() {
	var wg sync.WaitGroup
	for _, x := range c.nodes {
		wg.Go(x.stop)
	}
	wg.Wait()
}

// start opens the node's Group with a new Machine.
func (x *testNode) start() {
	x.machine = newTestMachine()
	g, err := Open(x.cfg, x.machine)
	if err != nil {
		x.t.Errorf("%s: Open() failed: %v", x.name, err)
		return
	}
	x.group = g
}

// stop closes the node's Group if it is running.
func (x *testNode) stop() {
	if x.group == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := x.group.Close(ctx); err != nil {
		x.t.Errorf("%s: Close() failed: %v", x.name, err)
	}
	x.group = nil
}

// await waits until ok returns true. It checks after every change of the Machine, and periodically
// resends proposals whose stream has closed.
func (x *testNode) await(what string, ok func() bool) {
	x.t.Helper()
	deadline, again := time.NewTimer(testTimeout), time.NewTicker(100*time.Millisecond)
	defer deadline.Stop()
	defer again.Stop()
	for {
		x.machine.mu.Lock()
		changed := x.machine.changed
		x.machine.mu.Unlock()
		if ok() {
			return
		}
		select {
		case <-changed:
		case <-again.C:
			x.cluster.resend()
		case <-deadline.C:
			x.t.Fatalf("%s: timed out after %v waiting for %s", x.name, testTimeout, what)
		}
	}
}

// awaitApplied waits until the node has applied all of these payloads.
func (x *testNode) awaitApplied(payloads ...string) {
	x.t.Helper()
	x.await(fmt.Sprint(len(payloads), " proposals to be applied"), func() bool {
		have := x.machine.copyState().Payloads
		for _, p := range payloads {
			if !slices.Contains(have, p) {
				return false
			}
		}
		return true
	})
	// The Group updates its index only after the Machine has applied the entry.
	index := x.machine.copyState().Index
	x.await("the applied index", func() bool { return x.group.AppliedIndex() >= index })
}

// awaitLeadership waits until ok returns true for the Group's view of the leader.
func awaitLeadership(t *testing.T, g *Group, ok func(replicated.Leadership) bool) replicated.Leadership {
	t.Helper()
	deadline := time.NewTimer(testTimeout)
	defer deadline.Stop()
	for {
		l, changed := g.Leadership()
		if ok(l) {
			return l
		}
		select {
		case <-changed:
		case <-deadline.C:
			t.Fatalf("%s: timed out after %v waiting for a leadership change; leadership is %+v", g.Self(), testTimeout, l)
		}
	}
}

// leader waits until the running nodes agree on a leader that is ready, and returns it.
func (c *testCluster) leader() *testNode {
	c.t.Helper()
	deadline := time.Now().Add(testTimeout)
	for time.Now().Before(deadline) {
		var leader *testNode
		agreed := true
		var first replicated.Leadership
		for _, x := range c.running() {
			l := awaitLeadership(c.t, x.group, func(l replicated.Leadership) bool { return l.Node != "" })
			if first.Node == "" {
				first = l
			}
			agreed = agreed && l.Node == first.Node && l.Term == first.Term
			if l.Node == x.group.Self() {
				leader = x
				awaitLeadership(c.t, x.group, func(l replicated.Leadership) bool { return l.Self || l.Node != x.group.Self() })
			}
		}
		if agreed && leader != nil {
			if l, _ := leader.group.Leadership(); l.Self {
				return leader
			}
		}
		_, changed := c.running()[0].group.Leadership()
		select {
		case <-changed:
		case <-time.After(20 * time.Millisecond): // another node's view may have changed
		}
	}
	c.t.Fatal("timed out waiting for the nodes to agree on a leader")
	return nil
}

// running returns the nodes that have been started and not stopped.
func (c *testCluster) running() (out []*testNode) {
	for _, x := range c.nodes {
		if x.group != nil {
			out = append(out, x)
		}
	}
	return out
}

// follower waits for a leader and returns the first running node other than the leader.
func (c *testCluster) follower() *testNode {
	leader := c.leader()
	for _, x := range c.running() {
		if x != leader {
			return x
		}
	}
	c.t.Fatal("the cluster has no running follower")
	return nil
}

// openStream opens a stream to the leader. It retries until it succeeds, as the broker does.
func (x *testNode) openStream() *Stream {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	for {
		l, changed := x.group.Leadership()
		s, err := x.group.openStream(ctx)
		if err == nil {
			return s
		}
		select {
		case <-changed:
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			x.t.Fatalf("%s: timed out opening a stream: %v (leadership %+v)", x.name, err, l)
		}
	}
}

// send sends the proposals with the numbers in [from, to], which must continue the node's sequence.
// If the stream closes, await resends them.
func (x *testNode) send(s *Stream, from, to uint64) (payloads []string) {
	x.t.Helper()
	for n := from; n <= to; n++ {
		payloads = append(payloads, fmt.Sprintf("%s-%d", x.name, n))
		x.sendProposal(s, n, payloads[len(payloads)-1])
	}
	return payloads
}

// sendProposal sends one proposal on s, and records it so that resend can send it again.
func (x *testNode) sendProposal(s *Stream, number uint64, payload string) {
	x.sendMu.Lock()
	defer x.sendMu.Unlock()
	if x.sent == nil {
		x.sent = map[uint64][]byte{}
	}
	x.sent[number], x.lastStream = testProposal(x.name, number, payload), s
	_ = s.Send(x.sent[number]) // if the stream has closed, resend handles it
}

// resend acts like the broker on every node whose stream has closed. It opens a new stream and
// sends the proposals that have not been applied.
func (c *testCluster) resend() {
	if c == nil {
		return
	}
	for _, x := range c.running() {
		x.resend()
	}
}

// resend opens a new stream if the node's last one has closed, and sends the proposals that have
// not been applied.
func (x *testNode) resend() {
	x.sendMu.Lock()
	defer x.sendMu.Unlock()
	if x.lastStream == nil || !isClosed(x.lastStream.Done()) {
		return
	}
	s, err := x.group.openStream(x.t.Context())
	if err != nil {
		return
	}
	x.lastStream = s
	for n := x.machine.copyState().Last[x.name] + 1; x.sent[n] != nil; n++ {
		_ = s.Send(x.sent[n])
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// eventually polls ok until it returns true. It is for conditions that have no notification.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(testTimeout)
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("timed out after %v waiting for %s", testTimeout, what)
		}
	}
}

// awaitClosed waits until s has closed.
func awaitClosed(t *testing.T, s *Stream) {
	t.Helper()
	select {
	case <-s.Done():
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for the stream to close")
	}
}

// withTimeout calls do with a context that expires after testTimeout.
func (c *testCluster) withTimeout(do func(ctx context.Context) error) error {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	return do(ctx)
}

// fastPromotion makes the autopilot promote new servers quickly.
func fastPromotion(cfg *Config) { cfg.StableFor = 100 * time.Millisecond }

// add starts another node that joins the cluster.
func (c *testCluster) add(name string) *testNode { return c.addWith(name, nil) }

// addWith is like add, but first calls adjust on the node's configuration unless adjust is nil.
func (c *testCluster) addWith(name string, adjust func(*Config)) *testNode {
	c.t.Helper()
	cfg := testConfig(c.t, name)
	cfg.PeerAddr, cfg.GossipAddr = freeAddr(c.t), freeAddr(c.t)
	for _, x := range c.nodes {
		cfg.Join = append(cfg.Join, x.cfg.GossipAddr)
	}
	x := &testNode{t: c.t, name: name, cfg: cfg}
	fastPromotion(&x.cfg)
	if adjust != nil {
		adjust(&x.cfg)
	}
	x.start()
	c.nodes = append(c.nodes, x)
	return x
}

// awaitAllVoters waits until the leader's configuration consists of exactly the running nodes, all
// as voters.
func (c *testCluster) awaitAllVoters() {
	c.t.Helper()
	c.eventually(fmt.Sprint(len(c.running()), " voters and no other member"), func() bool {
		members, votes := c.leader().group.Members(), 0
		for _, m := range members {
			if m.Voter {
				votes++
			}
		}
		return votes == len(c.running()) && len(members) == votes
	})
}

// eventually polls ok. It is for conditions that have no notification, such as a change of the Raft
// configuration.
func (c *testCluster) eventually(what string, ok func() bool) {
	c.t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(testTimeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out after %v waiting for %s", testTimeout, what)
		}
	}
}

// propose proposes the payload "duty-<number>" on the leader, and waits until the leader has
// applied it. The tests use the origin "duty" for proposals that the leader makes itself. number
// must be a single digit.
func (x *testNode) propose(number uint64) {
	x.t.Helper()
	item := testProposal("duty", number, "duty-"+string(rune('0'+number)))
	if err := x.group.Propose(x.t.Context(), item); err != nil {
		x.t.Fatalf("%s: Propose() failed: %v", x.name, err)
	}
	x.awaitApplied("duty-" + string(rune('0'+number)))
}

// leadCalls returns the node's history of Lead and Follow calls (see testMachine.leadCalls).
func (x *testNode) leadCalls() []uint64 {
	x.machine.mu.Lock()
	defer x.machine.mu.Unlock()
	return slices.Clone(x.machine.leadCalls)
}
