package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

var (
	errMemNoLeader = errors.New("memlog: no leader")
	errMemClosed   = errors.New("memlog: stream over")
)

// memCluster is an in-memory replicated log for tests. It models the committed entries, the
// leader's queue and uncommitted entries, and the items inside each node's stream to the leader. An
// item is an element of a log entry, such as a batch of commands.
//
// An item advances in steps: readStream, propose, commit and applyOne. Nothing moves until a test
// takes a step, or pump takes it for the test.
type memCluster struct {
	t           testing.TB
	cfg         func(i int) Config
	step        stepLock   // held while a step is taken
	mu          sync.Mutex // guards the following fields
	nodes       []*memNode
	log         []memEntry // committed entries; entry i has index i+1
	uncommitted []memEntry // proposed entries
	// queue holds the items that the leader has received but not yet proposed.
	queue    []memItem
	leader   int // index of the leader, or -1
	electing int // index of the node that is becoming or is the leader, or -1
	// failed is set when an append has failed and the leader has not noticed yet.
	failed  bool
	term    uint64
	streams []*memStream
	// boots holds each node's latest boot number, which counts its incarnations.
	boots  map[string]uint64
	exited map[string]bool // nodes whose hosts refuse connections
	// kick wakes pump.
	kick    chan struct{}
	stalled atomic.Bool // the leader commits nothing

	// mutant names the protocol bug to inject, or is empty. See TestMutants.
	mutant     string
	lastStream [2]uint64 // node and term, for the mutant StreamOnce
	// highest records what has already been sent, for the mutants NoResend and OpenOnce.
	highest  map[string]uint64
	onCommit func(memEntry)
	gossiped map[int]uint32 // feature level that gossip reports for each node
}

type memEntry struct {
	term uint64
	data []byte
}

// memItem refers to the memory that was passed to Send. Its checksum detects reuse of that memory
// before the item is in the log.
type memItem struct {
	bytes []byte
	sum   uint32
}

func (i memItem) check(t testing.TB) {
	if crc32.ChecksumIEEE(i.bytes) != i.sum {
		t.Error("the memory of an item was reused before it was in the log")
	}
}

// memNode is one process of a memCluster. It implements replicated.Log for its Node.
type memNode struct {
	replicated.Membership // nil unless a test sets it

	c               *memCluster
	i               int
	id              string
	node            *Node
	applied         int
	up, partitioned bool
	noStreams       bool // OpenStream fails
	changed         chan struct{}
	cancel          context.CancelFunc
	done            chan struct{}
	fatal           error
	seen            time.Time

	resident    atomic.Int64  // the memory use that the node measures
	answerDelay time.Duration // how long the node takes to answer a call

	fence          atomic.Pointer[replicated.Fence]
	snapshotsAsked atomic.Int32 // calls of AskSnapshot
	erasures       atomic.Int64 // calls of EraseHistory
	calls          atomic.Int32 // requests that the node has sent with Call
	hadNoLeader    atomic.Bool  // the node has had no contact with a leader since it started
}

func (m *memNode) setUp(up bool) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.up = up
}

func (m *memNode) setPartitioned(cut bool) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.partitioned = cut
}

func (m *memNode) setNoStreams(refused bool) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.noStreams = refused
}

// sampleMemory makes the node measure its memory now, by pretending that its state has grown.
func (m *memNode) sampleMemory() { m.node.monitor.SetStateBytes(1 << 60) }

func (m *memNode) fatalError() error {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.fatal
}

func (c *memCluster) leaderIndex() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leader
}

// memStream is a node's stream of items to the leader. Its two ends can close independently.
type memStream struct {
	c          *memCluster
	from       *memNode
	term       uint64
	buf        []memItem
	senderOpen bool // the sender's end is open
	leaderOpen bool // the leader's end is open
	done       chan struct{}
	changed    chan struct{}
}

// newMemCluster starts n nodes without a leader. cfg returns the configuration of node i.
func newMemCluster(t testing.TB, n int, cfg func(i int) Config) *memCluster {
	c := &memCluster{step: make(stepLock, 1), t: t, cfg: cfg, leader: -1, electing: -1, boots: map[string]uint64{}, exited: map[string]bool{}, kick: make(chan struct{}, 1), highest: map[string]uint64{}}
	for i := range n {
		c.nodes = append(c.nodes, nil)
		c.start(i)
	}
	return c
}

// memConfig returns the test configuration of node i, with limits that raise no alarms.
func memConfig(i int) Config {
	cfg := Default()
	cfg.Name = fmt.Sprintf("n%d", i+1)
	cfg.DiskFreeLowBytes = 0
	cfg.MemoryWatermark = memory.Watermark{Bytes: 1 << 50}
	cfg.CheckState = true
	cfg.HashIterations = 1
	return cfg
}

// start starts a new process for node i. The process replays the log from the beginning.
func (c *memCluster) start(i int) {
	cfg := c.cfg(i)
	m := &memNode{c: c, i: i, id: fmt.Sprintf("n%d-id", i+1), up: true, changed: make(chan struct{}), done: make(chan struct{})}
	cfg.Fatal = func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		m.fatal = err
	}
	cfg.ReadMemory = func() memory.Usage { return memory.Usage{LimitBytes: 1 << 51, OwnBytes: m.resident.Load()} }
	n, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	m.node = n
	c.mu.Lock()
	c.nodes[i] = m
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	go func() {
		defer close(m.done)
		n.Run(ctx, m)
	}()
	// The node refuses calls until it is attached. A leader would not ask again for its feature
	// level, because no gossip announces one here.
	<-n.attached
}

// crash ends a process like kill -9, except that it waits for the goroutines to exit.
func (c *memCluster) crash(i int) {
	m := c.nodes[i]
	if c.leader == i {
		c.depose(0)
	}
	c.mu.Lock()
	m.up = false
	for _, s := range c.streams {
		if s.from == m {
			s.closeSender()
		}
	}
	c.mu.Unlock()
	m.cancel()
	<-m.done
}

// depose removes the leader. The first keep uncommitted entries are committed, as a successor might
// do, and the others are lost.
func (c *memCluster) depose(keep int) {
	c.mu.Lock()
	l := c.leader
	if l < 0 {
		c.mu.Unlock()
		return
	}
	keep = min(keep, len(c.uncommitted))
	c.log = append(c.log, c.uncommitted[:keep]...)
	kept := c.uncommitted[:keep]
	c.uncommitted = nil
	c.leader, c.electing, c.failed = -1, -1, false
	if c.mutant != "NoClear" {
		c.queue = nil
	}
	c.closeStreams()
	c.notifyLeadershipChange()
	c.mu.Unlock()
	c.committed(kept)
	c.nodes[l].node.Follow()
}

// committed passes newly committed entries to the onCommit hook.
func (c *memCluster) committed(entries []memEntry) {
	if c.onCommit != nil {
		for _, e := range entries {
			c.onCommit(e)
		}
	}
}

// elect makes node i the leader after it has applied all committed entries. keep is passed to
// depose.
func (c *memCluster) elect(i, keep int) {
	c.depose(keep)
	m := c.nodes[i]
	for m.applyOne() {
	}
	c.mu.Lock()
	c.term++
	term := c.term
	c.electing = i
	c.mu.Unlock()
	// Unlike Raft, a test can elect a leader without a majority, and Lead would then block.
	leads, cancel := context.WithTimeout(context.Background(), time.Second)
	m.node.Lead(leads, term)
	cancel()
	c.mu.Lock()
	c.leader = i
	c.notifyLeadershipChange()
	c.mu.Unlock()
	notify.Signal(c.kick)
}

func (c *memCluster) notifyLeadershipChange() {
	for _, m := range c.nodes {
		close(m.changed)
		m.changed = make(chan struct{})
	}
}

// closeStreams closes all streams at the leader's end. The senders notice through Done.
func (c *memCluster) closeStreams() {
	for _, s := range c.streams {
		s.leaderOpen, s.buf = false, nil
		s.closeSender()
	}
	c.streams = nil
}

// closeSender closes the sender's end of the stream. It is called with c.mu held.
func (s *memStream) closeSender() {
	if s.senderOpen {
		s.senderOpen = false
		close(s.done)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// readStream moves the first item of a stream to the leader's queue.
func (c *memCluster) readStream(s *memStream) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader < 0 || !s.leaderOpen || len(s.buf) == 0 || s.term != c.term || len(c.queue) > 16 {
		return false
	}
	it := s.buf[0]
	s.buf = s.buf[1:]
	it.check(c.t)
	if err := command.CheckItem(it.bytes); err != nil {
		c.t.Errorf("CheckItem() of a streamed item = %v, want nil", err)
	}
	close(s.changed)
	s.changed = make(chan struct{})
	c.queue = append(c.queue, it)
	return true
}

// propose combines up to k queued items into an uncommitted entry.
func (c *memCluster) propose(k int) bool {
	c.mu.Lock()
	l := c.leader
	k = min(k, len(c.queue))
	if l < 0 || k == 0 {
		c.mu.Unlock()
		return false
	}
	var items [][]byte
	for _, it := range c.queue[:k] {
		it.check(c.t)
		items = append(items, it.bytes)
	}
	c.queue = slices.Clone(c.queue[k:])
	c.mu.Unlock()
	e := memEntry{term: c.term, data: c.nodes[l].node.Seal(nil, items)}
	c.mu.Lock()
	c.uncommitted = append(c.uncommitted, e)
	c.mu.Unlock()
	return true
}

// commit commits the oldest uncommitted entry.
func (c *memCluster) commit() bool {
	c.mu.Lock()
	if c.leader < 0 || len(c.uncommitted) == 0 {
		c.mu.Unlock()
		return false
	}
	e := c.uncommitted[0]
	c.uncommitted = c.uncommitted[1:]
	c.log = append(c.log, e)
	c.mu.Unlock()
	c.committed([]memEntry{e})
	return true
}

// applyOne makes the node apply its next committed entry.
func (m *memNode) applyOne() bool {
	m.c.mu.Lock()
	if !m.up || m.partitioned || m.applied >= len(m.c.log) {
		m.c.mu.Unlock()
		return false
	}
	e := m.c.log[m.applied]
	m.applied++
	index := uint64(m.applied)
	m.c.mu.Unlock()
	lent := bytes.Clone(e.data)
	defer clear(lent)
	if err := m.node.Apply(index, e.term, lent); err != nil {
		m.c.t.Error(err)
	}
	return true
}

// restore installs a snapshot of one node on another.
func (c *memCluster) restore(from, to int) bool {
	a, b := c.nodes[from], c.nodes[to]
	if a.applied <= b.applied || !b.up || !a.up {
		return false
	}
	f, err := a.node.Freeze()
	if err != nil {
		c.t.Fatal(err)
	}
	var buf bytes.Buffer
	if err := f.Save(&buf, nil); err != nil {
		c.t.Fatal(err)
	}
	f.Release(nil)
	if c.mutant == "RestoreKeep" {
		swap, err := b.node.replica.restore(&buf, datafile.Folder{})
		if err != nil {
			c.t.Fatal(err)
		}
		b.node.applied.advance(swap())
	} else if err := b.node.Restore(&buf, datafile.Folder{}, true); err != nil {
		c.t.Fatal(err)
	}
	b.applied = a.applied
	return true
}

// stepAll takes every step that is possible, and reports whether it took any.
func (c *memCluster) stepAll() (moved bool) {
	if c.stalled.Load() {
		return false
	}
	c.mu.Lock()
	streams := slices.Clone(c.streams)
	c.mu.Unlock()
	for _, s := range streams {
		for c.readStream(s) {
			moved = true
		}
	}
	for c.propose(8) {
		moved = true
	}
	for c.commit() {
		moved = true
	}
	for _, m := range c.nodes {
		for m.applyOne() {
			moved = true
		}
	}
	return moved
}

// pump takes steps as soon as they become possible, until ctx ends.
func (c *memCluster) pump(ctx context.Context) {
	for {
		c.step.Lock()
		for c.stepAll() {
		}
		c.step.Unlock()
		select {
		case <-c.kick:
		case <-ctx.Done():
			return
		}
	}
}

// runInBackground advances the log automatically and exchanges beacons every 500 ms, until stop is
// called.
func (c *memCluster) runInBackground() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() { c.pump(ctx) })
	parts.Go(func() {
		ticks := time.NewTicker(500 * time.Millisecond)
		defer ticks.Stop()
		for ctx.Err() == nil {
			c.step.Lock()
			c.exchangeBeacons()
			c.step.Unlock()
			select {
			case <-ticks.C:
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		parts.Wait()
	}
}

// exchangeBeacons passes beacons, the status reports that heartbeats carry, between the leader and
// every reachable node.
func (c *memCluster) exchangeBeacons() {
	c.mu.Lock()
	l := c.leader
	c.mu.Unlock()
	if l < 0 {
		return
	}
	lead := c.nodes[l]
	for _, m := range c.nodes {
		c.mu.Lock()
		reachable := m != lead && m.up && !m.partitioned
		c.mu.Unlock()
		if reachable {
			lead.node.Heard(m.id, m.node.Beacon())
			m.node.Heard(lead.id, lead.node.Beacon())
		}
	}
}

func (c *memCluster) close() {
	c.step.Lock()
	defer c.step.Unlock()
	c.depose(0)
	for _, m := range c.nodes {
		m.setUp(false)
		m.cancel()
		<-m.done
	}
}

// The following methods implement replicated.Log.

func (m *memNode) Self() string { return m.id }

func (m *memNode) Leadership() (replicated.Leadership, <-chan struct{}) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.leader < 0 || m.partitioned {
		return replicated.Leadership{Term: m.c.term}, m.changed
	}
	l := m.c.nodes[m.c.leader]
	return replicated.Leadership{Node: l.id, Term: m.c.term, Self: l == m}, m.changed
}

func (m *memNode) OpenStream(context.Context) (replicated.Stream, error) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	c := m.c
	if c.leader < 0 || !m.up || m.partitioned || m.noStreams {
		return nil, errMemNoLeader
	}
	for _, s := range c.streams {
		if s.from == m && s.senderOpen {
			c.t.Error("a node opened a second stream while its first was still open")
		}
	}
	if at := [2]uint64{uint64(m.i) + 1, c.term}; c.mutant == "StreamOnce" {
		if c.lastStream == at {
			return nil, errMemNoLeader
		}
		c.lastStream = at
	}
	s := &memStream{c: c, from: m, term: c.term, senderOpen: true, leaderOpen: true, done: make(chan struct{}), changed: make(chan struct{})}
	c.streams = append(c.streams, s)
	return s, nil
}

const memStreamItems = 3

func (s *memStream) Share() int { return 0 }

func (s *memStream) Send(item []byte) error {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mutantDrops(s, item) {
		return nil
	}
	for s.senderOpen && s.leaderOpen && len(s.buf) >= memStreamItems {
		moved := s.changed
		c.mu.Unlock()
		<-moved
		c.mu.Lock()
	}
	if !s.senderOpen {
		return errMemClosed
	}
	if s.leaderOpen {
		s.buf = append(s.buf, memItem{bytes: item, sum: crc32.ChecksumIEEE(item)})
	}
	notify.Signal(c.kick)
	return nil
}

// mutantDrops reports whether the active protocol mutant drops an item. It is called with c.mu
// held.
func (c *memCluster) mutantDrops(s *memStream, item []byte) bool {
	o, seq, isBatch := command.BatchOrigin(item)
	key := fmt.Sprint(s.from.id, c.boots[s.from.id])
	switch c.mutant {
	case "NoResend":
		if isBatch {
			key = fmt.Sprint(o)
			if seq <= c.highest[key] {
				return true
			}
			c.highest[key] = seq
		}
	case "OpenOnce":
		if !isBatch {
			c.highest[key]++
			return c.highest[key] > 1
		}
	case "DropOpen":
		return isBatch && len(s.buf) >= memStreamItems-1
	}
	return false
}

func (s *memStream) Done() <-chan struct{} { return s.done }

func (s *memStream) Close() {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.closeSender()
}

func (m *memNode) Propose(_ context.Context, item []byte) error {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.electing != m.i {
		return errMemNoLeader
	}
	m.c.queue = append(m.c.queue, memItem{bytes: item, sum: crc32.ChecksumIEEE(item)})
	notify.Signal(m.c.kick)
	return nil
}

func (*memNode) SendAhead(context.Context, <-chan struct{}, []byte) {}

func (m *memNode) ReadIndex(context.Context) (uint64, error) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.leader < 0 || m.partitioned {
		return 0, errMemNoLeader
	}
	return uint64(len(m.c.log)), nil
}

func (m *memNode) Call(ctx context.Context, node string, request []byte) ([]byte, error) {
	m.calls.Add(1)
	for _, other := range m.c.nodes {
		m.c.mu.Lock()
		reachable := other.id == node && other.up && !other.partitioned && !m.partitioned
		m.c.mu.Unlock()
		if reachable {
			return other.answer(ctx, m.id, request)
		}
	}
	return nil, errMemNoLeader
}

func (m *memNode) answer(ctx context.Context, from string, request []byte) ([]byte, error) {
	if m.answerDelay > 0 {
		select {
		case <-time.After(m.answerDelay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return m.node.Answer(ctx, from, request)
}

func (m *memNode) Post(_ context.Context, node string, datagram []byte) error {
	for _, other := range m.c.nodes {
		m.c.mu.Lock()
		reachable := other.id == node && other.up && !other.partitioned && !m.partitioned
		m.c.mu.Unlock()
		if reachable {
			other.node.Posted(m.id, datagram)
			return nil
		}
	}
	return errMemNoLeader
}

func (m *memNode) Members() []replicated.Member {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	var out []replicated.Member
	for _, x := range m.c.nodes {
		out = append(out, replicated.Member{
			Node: x.id, Name: fmt.Sprintf("n%d", x.i+1), Voter: true, AMQP: x.node.cfg.AMQPAddr,
			Boot: m.c.boots[x.id], FeatureLevel: m.c.gossiped[x.i],
		})
	}
	return out
}

func (m *memNode) LastHeard(node string) time.Time {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	for _, x := range m.c.nodes {
		if x.id == node {
			if x.up && !x.partitioned {
				x.seen = time.Now()
			}
			return x.seen
		}
	}
	return time.Time{}
}

func (m *memNode) Gone(_ context.Context, node string) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return m.c.exited[node]
}

// Lags reports, on the leader, that no other member lacks anything.
func (m *memNode) Lags() map[string]replicated.Lag {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.c.leader != m.i {
		return nil
	}
	lags := map[string]replicated.Lag{}
	for _, x := range m.c.nodes {
		if x != m {
			lags[x.id] = replicated.Lag{Known: true}
		}
	}
	return lags
}

func (m *memNode) LeaderContact() time.Time {
	if m.hadNoLeader.Load() {
		return time.Time{}
	}
	return time.Now()
}

func (m *memNode) QuorumGone(context.Context) bool {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	return 2*len(m.c.exited) >= len(m.c.nodes)
}

func (m *memNode) NextBoot() (uint64, error) {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	m.c.boots[m.id]++
	return m.c.boots[m.id], nil
}

func (m *memNode) CommitIndex() uint64 {
	m.c.mu.Lock()
	defer m.c.mu.Unlock()
	if m.partitioned { // The node hears of no further commits.
		return uint64(m.applied)
	}
	return uint64(len(m.c.log))
}

func (m *memNode) AskSnapshot() { m.snapshotsAsked.Add(1) }

func (m *memNode) Trouble() replicated.Trouble { return replicated.Trouble{Fence: m.fence.Load()} }

// FreshSnapshot takes a snapshot in memory.
func (m *memNode) FreshSnapshot(_ context.Context, index uint64) (replicated.Snapshot, error) {
	if applied := m.node.applied.get(); applied < index {
		return replicated.Snapshot{}, fmt.Errorf("memlog: a snapshot up to %d, applied is %d", index, applied)
	}
	f := m.node.replica.freeze()
	defer f.Release(nil)
	var b bytes.Buffer
	err := f.Save(&b, nil)
	return replicated.Snapshot{ReadCloser: io.NopCloser(&b), Cluster: "mem", Index: f.snapshot.Index(), Term: 1, SizeBytes: int64(b.Len())}, err
}

// TransferLeadership elects the next node that is up.
func (m *memNode) TransferLeadership(ctx context.Context) error {
	m.c.mu.Lock()
	leads := m.c.leader == m.i
	m.c.mu.Unlock()
	if !leads {
		return nil
	}
	done := make(chan error, 1)
	go func() {
		m.c.step.Lock()
		defer m.c.step.Unlock()
		for k := range m.c.nodes {
			i := (m.i + 1 + k) % len(m.c.nodes)
			if x := m.c.nodes[i]; i != m.i && x.up && !x.partitioned {
				m.c.elect(i, 1<<30)
				done <- nil
				return
			}
		}
		done <- errMemNoLeader
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// stepLock is a mutex built from a channel of capacity 1. A goroutine that waits for a sync.Mutex
// stops synctest's clock, and a step may need that clock. For example, a new leader sleeps before
// it retries nodes that are not running yet.
type stepLock chan struct{}

func (l stepLock) Lock()   { l <- struct{}{} }
func (l stepLock) Unlock() { <-l }
