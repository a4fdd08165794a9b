package broker

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/testing/seeds"
)

var (
	walkSeed = flag.Uint64("walk.seed", 0, "replay one random walk")
	walkRuns = flag.Int("walk.runs", 150, "random walks")
)

// randomWalker drives a three-node cluster through random steps, including faults, and checks these
// properties. Violations are reported with their number.
//
//  1. No command is applied twice, and a connection's commands are applied in order and without
//     gaps.
//  2. Every confirmed publish is in the committed log.
//  3. Once the faults stop, every node becomes ready and every client gets its confirms, before
//     quorumLossTimeout could hide a hang.
//  4. A message is applied at most once, plus once for each time that its connection closed while
//     it was unconfirmed.
type randomWalker struct {
	c       *memCluster
	rng     *rand.Rand
	clients []*walkClient
	stops   map[int]chan struct{}

	// Guards the following fields, because nodes call handlers on their own goroutines.
	mu        sync.Mutex
	violation string // the first one found
	// model is the expected origin of each node, that is, its registration as a source of commands.
	model       map[string]*fsm.OriginInfo
	nextCommand map[int]int // by connection
	applied     map[int]int // by message
	disconnects map[int]int // by message
	uids        int
	messages    int
}

// walkClient publishes with confirms. After a disconnect, it republishes the unconfirmed messages.
type walkClient struct {
	w          *randomWalker
	remaining  int   // new messages still to be published
	toResend   []int // messages to be republished
	conn       *walkConn
	connecting bool // OpenSession is in progress
}

// walkConn is a client's view of one connection. It implements Handler.
type walkConn struct {
	client  *walkClient
	uid     int
	node    int
	session *Session
	sent    []int // message numbers
	acked   int
	closed  bool
}

// fail records a violation, unless there already is one. It is called with w.mu held.
func (w *randomWalker) fail(format string, a ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, a...)
	}
}

func (h *walkConn) Effect(e *fsm.Effect) {
	w := h.client.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Kind != fsm.Published || h.closed {
		return
	}
	if int(e.Confirm) != h.acked+1 {
		w.fail("connection %d: got confirm %d after confirm %d, want consecutive numbers", h.uid, e.Confirm, h.acked)
	}
	if w.nextCommand[h.uid] < int(e.Confirm) {
		w.fail("property 2: command %d of connection %d was confirmed but is not in the committed log", e.Confirm, h.uid)
	}
	h.acked = int(e.Confirm)
}

func (h *walkConn) Flush()               {}
func (h *walkConn) Blocked(string)       {}
func (h *walkConn) End(fsm.Code, string) { h.disconnect() }

// disconnect handles the end of the connection by scheduling its unconfirmed messages for
// republishing.
func (h *walkConn) disconnect() {
	w := h.client.w
	w.mu.Lock()
	defer w.mu.Unlock()
	if h.closed {
		return
	}
	h.closed = true
	for _, m := range h.sent[h.acked:] {
		w.disconnects[m]++
		h.client.toResend = append(h.client.toResend, m)
	}
	if h.client.conn == h {
		h.client.conn = nil
	}
}

// connect opens a session in the background.
func (c *walkClient) connect(i int) {
	w := c.w
	w.mu.Lock()
	w.uids++
	h := &walkConn{client: c, uid: w.uids, node: i}
	c.connecting = true
	w.mu.Unlock()
	node := w.c.nodes[i].node
	go func() {
		s, err := node.OpenSession(context.Background(), SessionSpec{VHost: "/", User: "guest", Name: strconv.Itoa(h.uid)}, h)
		if err == nil {
			ref := command.Ref{Conn: s.Conn(), Channel: 1, Incarnation: 1}
			setup := (&command.OpenChannel{Ref: ref}).Append(nil)
			setup = (&command.DeclareQueue{Ref: ref, Name: "q", Durable: true}).Append(setup)
			err = s.Submit(context.Background(), setup)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		c.connecting = false
		if err == nil && !h.closed {
			h.session = s
			c.conn = h
		}
	}()
}

// publish sends one message.
func (c *walkClient) publish() {
	w := c.w
	w.mu.Lock()
	h := c.conn
	var m int
	if len(c.toResend) > 0 {
		m, c.toResend = c.toResend[0], c.toResend[1:]
	} else {
		w.messages++
		m = w.messages
		c.remaining--
	}
	idx := len(h.sent)
	h.sent = append(h.sent, m)
	w.mu.Unlock()
	body := fmt.Sprintf("U%d:I%d:M%d;", h.uid, idx, m)
	p := command.Publish{
		Ref: command.Ref{Conn: h.session.Conn(), Channel: 1, Incarnation: 1}, RoutingKey: []byte("q"), Properties: []byte{0, 0},
		Confirm: uint64(idx + 1), Body: []byte(body + strings.Repeat("x", w.rng.IntN(3000))),
	}
	if err := h.session.Submit(context.Background(), p.Append(nil)); err != nil {
		h.disconnect()
	}
}

func (c *walkClient) canPublish() bool {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	return c.conn != nil && (c.remaining > 0 || len(c.toResend) > 0)
}

func (c *walkClient) wantsConn() bool {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	return c.conn == nil && !c.connecting && (c.remaining > 0 || len(c.toResend) > 0)
}

func (c *walkClient) finished() bool {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	return c.remaining == 0 && len(c.toResend) == 0 && !c.connecting && (c.conn == nil || c.conn.acked == len(c.conn.sent))
}

// bodyPattern matches the start of a message body: the connection's uid, the index of the publish
// on that connection, and the message number.
var bodyPattern = regexp.MustCompile(`U(\d+):I(\d+):M(\d+);`)

// committed checks a committed entry, using an independent model of the rules for origins.
func (w *randomWalker) committed(e memEntry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for rest := e.data[9:]; len(rest) > 0; {
		size := 5 + int(binary.BigEndian.Uint32(rest[1:]))
		item := rest[:size]
		rest = rest[size:]
		if o, seq, ok := command.BatchOrigin(item); ok {
			w.batch(item, o, seq)
			continue
		}
		w.lifecycle(item)
	}
}

// batch applies a committed batch to the model and checks properties 1 and 4. Like the state
// machine, it ignores a batch that is out of sequence or from a closed origin.
func (w *randomWalker) batch(item []byte, o command.Origin, seq uint64) {
	t := w.model[o.Node]
	if t == nil || !t.Open || t.Boot != o.Boot || seq != t.Last+1 {
		return
	}
	t.Last = seq
	for _, m := range bodyPattern.FindAllSubmatch(item, -1) {
		uid, _ := strconv.Atoi(string(m[1]))
		idx, _ := strconv.Atoi(string(m[2]))
		msg, _ := strconv.Atoi(string(m[3]))
		if due := w.nextCommand[uid]; idx != due {
			w.fail("property 1: connection %d: applied command %d, want %d", uid, idx, due)
		}
		w.nextCommand[uid] = idx + 1
		if w.applied[msg]++; w.applied[msg] > 1+w.disconnects[msg] {
			w.fail("property 4: message %d was applied %d times after only %d disconnects", msg, w.applied[msg], w.disconnects[msg])
		}
	}
}

// lifecycle applies an OriginOpen or OriginDown item to the model. It recognizes the item by
// encoding all possible ones.
func (w *randomWalker) lifecycle(item []byte) {
	w.c.mu.Lock()
	boots := map[string]uint64{}
	for id, b := range w.c.boots {
		boots[id] = b
	}
	w.c.mu.Unlock()
	for id, highest := range boots {
		for b := uint64(1); b <= highest; b++ {
			o := command.Origin{Node: id, Boot: b}
			t := w.model[id]
			switch string(item) {
			case string(command.AppendOriginOpen(nil, o)):
				if t == nil || b > t.Boot {
					w.model[id] = &fsm.OriginInfo{Origin: o, Open: true}
				}
			case string(command.AppendOriginDown(nil, o)):
				if t != nil && t.Boot == b {
					t.Open = false
				}
			}
		}
	}
}

// newWalk returns a walker with three nodes and four clients. mutant names the bug to inject, or is
// empty.
func newWalk(t testing.TB, seed uint64, mutant string) *randomWalker {
	w := &randomWalker{
		rng: rand.New(rand.NewPCG(seed, 1)), stops: map[int]chan struct{}{}, model: map[string]*fsm.OriginInfo{},
		nextCommand: map[int]int{}, applied: map[int]int{}, disconnects: map[int]int{},
	}
	w.c = newMemCluster(t, 3, walkConfig)
	w.c.mu.Lock() // the nodes are already running
	w.c.mutant, w.c.onCommit = mutant, w.committed
	w.c.mu.Unlock()
	for range 4 {
		w.clients = append(w.clients, &walkClient{w: w, remaining: 12})
	}
	return w
}

// takeRandomStep takes one random step, and reports whether that step was possible.
func (w *randomWalker) takeRandomStep() bool {
	c, r := w.c, w.rng
	i := r.IntN(3)
	m := c.nodes[i]
	switch k := r.IntN(100); {
	case k < 16:
		for _, cl := range w.clients {
			if cl.wantsConn() && m.up && m.node.phase() == phaseLive {
				cl.connect(i)
				return true
			}
		}
		return false
	case k < 36:
		cl := w.clients[r.IntN(len(w.clients))]
		if !cl.canPublish() {
			return false
		}
		cl.publish()
	case k < 48:
		c.mu.Lock()
		streams := slices.Clone(c.streams)
		c.mu.Unlock()
		return len(streams) > 0 && c.readStream(streams[r.IntN(len(streams))])
	case k < 58:
		return c.propose(1 + r.IntN(3))
	case k < 68:
		return c.commit()
	case k < 88:
		return m.applyOne()
	case k < 93:
		c.step.Unlock()
		time.Sleep(time.Duration(1+r.IntN(300)) * time.Millisecond)
		c.step.Lock()
	default:
		return w.fault(r.IntN(16), i)
	}
	return true
}

// fault injects fault number k, at node i if the fault concerns a node, and reports whether that
// was possible. The faults are:
//
//	0-2     elect the node
//	3       depose the leader
//	4, 5    break one end of a stream
//	6, 7    fail an append
//	8, 9    let the leader notice a failed append
//	10      crash the node, or start it if it is down
//	11, 12  install the node's snapshot on another node
//	13      close the node's origin
//	14      partition the node, or reconnect it
//	15      stop the node gracefully
func (w *randomWalker) fault(k, i int) bool {
	c, r := w.c, w.rng
	m := c.nodes[i]
	switch k {
	case 0, 1, 2:
		if !m.up || m.partitioned || w.stopping(i) {
			return false
		}
		c.elect(i, r.IntN(3))
	case 3:
		c.depose(r.IntN(3))
	case 4, 5:
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.streams) == 0 {
			return false
		}
		s := c.streams[r.IntN(len(c.streams))]
		if s.breakOneEnd(r.IntN(2) == 0); !s.senderOpen && !s.leaderOpen {
			return false
		}
	// Raft fails to append the first queued item. Later items may be proposed before the leader
	// notices.
	case 6, 7:
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.leader < 0 || len(c.queue) == 0 {
			return false
		}
		c.queue = c.queue[1:]
		c.failed = true
	case 8, 9:
		return c.noticeFailure()
	case 10:
		if w.stopping(i) {
			return false
		}
		if m.up {
			c.crash(i)
		} else {
			c.start(i)
		}
	case 11, 12:
		j := r.IntN(3)
		return i != j && c.restore(i, j)
	case 13:
		return w.proposeOriginDown(m)
	case 14:
		if c.leader == i || w.stopping(i) {
			return false
		}
		c.mu.Lock()
		m.partitioned = !m.partitioned
		c.notifyLeadershipChange()
		c.mu.Unlock()
	case 15:
		if r.IntN(3) > 0 || !m.up || w.stopping(i) || m.node.phase() != phaseLive {
			return false
		}
		w.sigterm(i)
	}
	return true
}

// breakOneEnd closes one end of a stream. The other end notices later. It is called with c.mu held.
func (s *memStream) breakOneEnd(atSender bool) {
	if atSender {
		s.closeSender()
		return
	}
	s.leaderOpen, s.buf = false, nil
	close(s.changed)
	s.changed = make(chan struct{})
}

// noticeFailure simulates the leader's reaction to a failed append.
func (c *memCluster) noticeFailure() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.failed {
		return false
	}
	c.failed = false
	if c.mutant != "NoClear" {
		c.queue = nil
	}
	c.closeStreams()
	return true
}

// proposeOriginDown proposes to close a node's origin, whether or not the node is really down.
func (w *randomWalker) proposeOriginDown(m *memNode) bool {
	w.mu.Lock()
	t := w.model[m.id]
	w.mu.Unlock()
	w.c.mu.Lock()
	l := w.c.leader
	w.c.mu.Unlock()
	if t == nil || !t.Open || l < 0 {
		return false
	}
	return w.c.nodes[l].Propose(context.Background(), command.AppendOriginDown(nil, t.Origin)) == nil
}

func (w *randomWalker) stopping(i int) bool { return w.stops[i] != nil }

// sigterm begins a graceful stop of node i in the background.
func (w *randomWalker) sigterm(i int) {
	done := make(chan struct{})
	w.stops[i] = done
	node := w.c.nodes[i].node
	go func() {
		defer close(done)
		node.Stop(context.Background())
	}()
}

// reap ends the processes whose Stop call has returned.
func (w *randomWalker) reap() {
	for i, done := range w.stops {
		select {
		case <-done:
			delete(w.stops, i)
			w.c.crash(i)
		default:
		}
	}
}

// runFairly takes steps without faults until done returns true or bound has passed.
func (w *randomWalker) runFairly(bound time.Duration, done func() bool) bool {
	c := w.c
	for end := time.Now().Add(bound); time.Now().Before(end); {
		c.step.Lock()
		w.reap()
		for i, m := range c.nodes {
			if !m.up {
				c.start(i)
			}
		}
		c.noticeFailure()
		w.heal()
		if c.leader < 0 {
			w.electAny()
		}
		c.stepAll()
		for k, cl := range w.clients {
			if m := c.nodes[k%3]; cl.wantsConn() && m.node.phase() == phaseLive && !w.stopping(k%3) {
				cl.connect(k % 3)
			}
			for cl.canPublish() {
				cl.publish()
			}
		}
		c.step.Unlock()
		synctest.Wait()
		if done() {
			return true
		}
		time.Sleep(10 * time.Millisecond)
	}
	return false
}

func (w *randomWalker) electAny() {
	for i := range w.c.nodes {
		if !w.stopping(i) {
			w.c.elect(i, 0)
			return
		}
	}
}

// heal ends all partitions and closes half-open streams, as heartbeats would.
func (w *randomWalker) heal() {
	c := w.c
	c.mu.Lock()
	defer c.mu.Unlock()
	healed := false
	for _, m := range c.nodes {
		healed = healed || m.partitioned
		m.partitioned = false
	}
	if healed {
		c.notifyLeadershipChange()
	}
	for _, s := range c.streams {
		if !s.leaderOpen || !s.senderOpen {
			s.closeSender()
		}
	}
}

// livenessViolation describes the work that is still unfinished, or returns "" if there is none.
func (w *randomWalker) livenessViolation() string {
	for _, m := range w.c.nodes {
		if err := m.node.Ready(); err != nil {
			return fmt.Sprintf("property 3: node %s is not ready: %v", m.id, err)
		}
		if _, any := m.node.pipeline.OldestBatchSince(); any {
			return "property 3: some batches were never applied"
		}
	}
	for k, cl := range w.clients {
		if !cl.finished() {
			return fmt.Sprintf("property 3: client %d did not get all its confirms", k)
		}
	}
	return ""
}

// walkConfig disables steps that nodes would take by themselves, so that a seed reproduces its
// walk.
func walkConfig(i int) Config {
	cfg := memConfig(i)
	cfg.firstUser = false
	return cfg
}

// run performs a whole walk and returns the first violation, or "".
func (w *randomWalker) run(steps int) string {
	synctest.Wait()
	w.c.elect(0, 0)
	for range steps {
		w.c.step.Lock()
		w.reap()
		for tries := 0; tries < 10 && !w.takeRandomStep(); tries++ {
		}
		w.c.step.Unlock()
		synctest.Wait()
		w.mu.Lock()
		violation := w.violation
		w.mu.Unlock()
		if violation != "" {
			return violation
		}
	}
	w.runFairly(time.Minute, func() bool { return len(w.stops) == 0 })
	for _, cl := range w.clients { // one more publish proves that every node is serving
		cl.remaining++
	}
	if !w.runFairly(9*time.Second, func() bool { return w.livenessViolation() == "" }) && w.violation == "" {
		return w.livenessViolation()
	}
	return w.violation
}

// randomWalk runs one walk of 400 steps in fake time and returns the first violation, or "".
func randomWalk(t *testing.T, seed uint64, mutant string) (violation string) {
	faketime.Test(t, func(t *testing.T) {
		w := newWalk(t, seed, mutant)
		violation = w.run(400)
		w.addToCoverage()
		w.c.mu.Lock()
		w.c.mutant = ""
		w.c.mu.Unlock()
		w.c.close()
	})
	return violation
}

// TestOriginProtocol runs random walks through the protocol of origins, batches and streams, with
// every fault that the protocol must survive.
func TestOriginProtocol(t *testing.T) {
	if *walkSeed != 0 {
		if violation := randomWalk(t, *walkSeed, ""); violation != "" {
			t.Fatal(violation)
		}
		return
	}
	runs := *walkRuns
	if testing.Short() {
		runs /= 5
	}
	first := seeds.First(t, 1)
	for i := range uint64(runs) {
		seed := first + i
		if violation := randomWalk(t, seed, ""); violation != "" {
			t.Fatalf("-walk.seed %d: %s", seed, violation)
		}
	}
	t.Logf("%d walks: %+v", runs, walkCoverage)
	if walkCoverage.twice == 0 || walkCoverage.gaps == 0 || walkCoverage.boots < 5*runs || walkCoverage.applied < 40*runs {
		t.Errorf("the walks do not reach the interesting cases: %+v", walkCoverage)
	}
}

// walkCoverage counts the events of all walks, to check that the walks reach the interesting cases.
var walkCoverage struct{ entries, applied, twice, closings, boots, gaps int }

func (w *randomWalker) addToCoverage() {
	walkCoverage.entries += len(w.c.log)
	for m, k := range w.applied {
		walkCoverage.applied += k
		if k > 1 {
			walkCoverage.twice++
		}
		walkCoverage.closings += w.disconnects[m]
	}
	for _, b := range w.c.boots {
		walkCoverage.boots += int(b)
	}
	for _, m := range w.c.nodes {
		walkCoverage.gaps += int(m.node.stats.counters.gaps.Load())
	}
}

// TestMutants checks that the random walk detects these deliberate bugs in the protocol:
//
//   - NoResend: a batch is never sent a second time.
//   - OpenOnce: the item that opens an origin is never sent a second time.
//   - DropOpen: a nearly full stream drops batches but stays open.
//   - StreamOnce: a node cannot reopen its stream within a term.
//   - RestoreKeep: installing a snapshot replaces the state but skips the rest of Node.Restore.
func TestMutants(t *testing.T) {
	for _, mutant := range []string{"NoResend", "OpenOnce", "DropOpen", "StreamOnce", "RestoreKeep"} {
		t.Run(mutant, func(t *testing.T) {
			first := seeds.First(t, 1)
			for i := range uint64(5000) { // the rarest bug shows in one of 150 walks
				seed := first + i
				if violation := randomWalk(t, seed, mutant); violation != "" {
					t.Logf("seed %d: %s", seed, violation)
					return
				}
			}
			t.Error("the random walks did not detect the injected bug")
		})
	}
}
