package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/membership"
	"github.com/triagemq/triagemq/cluster/sites"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/testing/faketime"
)

// pipeCluster is an existing cluster with the ID "old", whose nodes a test prepares and starts one
// by one. It runs under simulated time, with its network and its logs in memory. No election
// happens until the test waits, and the nodes meet in gossip only if the test joins them.
type pipeCluster struct {
	testCluster
	network *pipeNetwork
	servers []raft.Server
	layout  replicated.Layout
}

// withPipeCluster runs a test. members has a word such as "E1" for each member. The letter is its
// site, of which "e" is active, and a capital is a voter. The node's name is in lowercase.
//
// The test must not be parallel. With the race detector, simulated time limits the process to one
// processor, which would starve the real clusters of other tests.
func withPipeCluster(t *testing.T, members string, test func(*testing.T, *pipeCluster)) {
	t.Helper()
	faketime.Test(t, func(t *testing.T) {
		c := &pipeCluster{testCluster: testCluster{t: t}, network: &pipeNetwork{listeners: map[string]*pipeListener{}}}
		c.layout = replicated.Layout{Version: 1, Active: "e", VotersMax: 3}
		for word := range strings.FieldsSeq(members) {
			name := strings.ToLower(word)
			s := raft.Server{ID: raft.ServerID(name + "-id"), Address: raft.ServerAddress(pipeAddr(name, 1))}
			if word == name {
				s.Suffrage = raft.Nonvoter
			}
			c.servers = append(c.servers, s)
			c.layout.Members = append(c.layout.Members, replicated.Placement{Server: string(s.ID), Site: name[:1]})
		}
		defer func() {
			c.stop()
			<-time.After(testTimeout) // memberlist's last probes outlast its shutdown.
		}()
		test(t, c)
	})
}

// newSimulatedCluster is like newCluster for a test that runs in faketime.Test. The network and the
// logs are in memory. No timeout expires while any node can make progress, so a busy machine causes
// no election and fails no transfer. As with withPipeCluster, the test must not be parallel.
func newSimulatedCluster(t *testing.T, n int, adjust func(*Config)) *testCluster {
	// memberlist's last probes outlast its shutdown.
	t.Cleanup(func() { <-time.After(testTimeout) })
	network := &pipeNetwork{listeners: map[string]*pipeListener{}}
	return newCluster(t, n, func(cfg *Config) {
		cfg.Network = network
		cfg.Stores = &storage.Elsewhere{Log: raft.NewInmemStore(), Vote: raft.NewInmemStore()}
		if adjust != nil {
			adjust(cfg)
		}
	})
}

// pipeAddr returns the address of a port on the host of a node.
func pipeAddr(name string, port uint16) string {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, name[0], name[1]}), port).String()
}

// pipeNode is a node of a pipeCluster. Its fields can be changed until open is called.
type pipeNode struct {
	*testNode
	identity datadir.Identity
	level    uint32
	record   sites.Record // stored unless it is zero
	entries  []*raft.Log
}

// prepare returns a node whose log has the configuration and one command, in the terms 1 and 2.
func (c *pipeCluster) prepare(name string) *pipeNode {
	cfg := testConfig(c.t, name)
	cfg.Network, cfg.PeerAddr, cfg.GossipAddr = c.network, pipeAddr(name, 1), pipeAddr(name, 2)
	cfg.BootstrapExpect, cfg.Join = 0, []string{pipeAddr("no", 2)}
	cfg.Site, cfg.FeatureLevel, cfg.DiskFreeLowBytes = name[:1], replicated.RenameLevel, 0
	cfg.Stores = &storage.Elsewhere{Log: raft.NewInmemStore(), Vote: raft.NewInmemStore()}
	x := &pipeNode{
		testNode: &testNode{t: c.t, name: name, cfg: cfg, machine: newTestMachine()},
		identity: datadir.Identity{Name: name, Server: name + "-id", Cluster: "old"},
		level:    replicated.RenameLevel,
	}
	x.machine.layout.Store(&c.layout)
	configuration := raft.EncodeConfiguration(raft.Configuration{Servers: c.servers})
	x.entries = []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: configuration}}
	c.nodes = append(c.nodes, x.testNode)
	return x.append(2, "publish")
}

// append adds a command with the payload to the log.
func (x *pipeNode) append(term uint64, payload string) *pipeNode {
	count := uint64(len(x.entries))
	data := x.machine.Seal(nil, [][]byte{testProposal("client", count, payload)})
	x.entries = append(x.entries, &raft.Log{Index: count + 1, Term: term, Data: data})
	return x
}

// open writes the node's data and starts it.
func (x *pipeNode) open() *pipeNode {
	t := x.t
	t.Helper()
	mustSucceed(t, os.MkdirAll(x.cfg.DataDir, 0o700))
	mustSucceed(t, datadir.WriteJSON(x.file("identity.json"), x.identity))
	mustSucceed(t, os.WriteFile(x.file("level"), []byte(strconv.Itoa(int(x.level))), 0o600))
	if x.record != (sites.Record{}) {
		mustSucceed(t, datadir.WriteJSON(x.file(fenceFile), x.record))
	}
	if len(x.entries) > 0 {
		x.storeEntries()
	}
	x.machine.level.Store(x.level)
	x.machine.state.Level = x.level
	var err error
	x.group, err = Open(x.cfg, publishFinder{x.machine})
	mustSucceed(t, err)
	return x
}

func (x *pipeNode) storeEntries() {
	t := x.t
	t.Helper()
	mustSucceed(t, os.Mkdir(x.file("log"), 0o700))
	logs, err := logstore.Open(logstore.Config{
		Inner: x.cfg.Stores.Log, Dir: x.file("log"), WriteBound: x.cfg.LogWriteBound, Fatal: x.cfg.Fatal,
	})
	mustSucceed(t, err)
	mustSucceed(t, logs.StoreLogs(x.entries))
	mustSucceed(t, logs.Close())
	mustSucceed(t, x.cfg.Stores.Vote.SetUint64([]byte("CurrentTerm"), x.entries[len(x.entries)-1].Term))
}

// hearLeader gives the node a heartbeat from a leader of term 2.
func (x *pipeNode) hearLeader(name string) {
	x.t.Helper()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(name + "-id"), Addr: []byte(pipeAddr(name, 1))}
	_, err := x.group.instance().transport.Append(&raft.AppendEntriesRequest{RPCHeader: header, Term: 2})
	mustSucceed(x.t, err)
}

func (x *pipeNode) file(name string) string { return filepath.Join(x.cfg.DataDir, name) }

// openAndLead starts e1 and the other nodes, and returns e1 once a leader has heard from them all.
func (c *pipeCluster) openAndLead(others ...string) *pipeNode {
	e1 := c.prepare("e1").open()
	for _, name := range others {
		c.prepare(name).open()
	}
	c.leader()
	<-time.After(membership.GoneAfter + time.Millisecond) // This ends between two checks of the autopilot.
	return e1
}

// openCompacted starts the only voter with 40 more entries, and lets it replace the start of its
// log with a snapshot.
func (c *pipeCluster) openCompacted(x *pipeNode) *Group {
	c.t.Helper()
	for range 40 {
		x.append(2, "tick")
	}
	x.open()
	c.leader()
	x.group.fsm.usage.Tight.Store(true) // The node keeps only the minimum of the log.
	mustSucceed(c.t, x.group.takeSnapshot())
	return x.group
}

// checkRestarts checks which nodes have asked for a restart.
func (c *pipeCluster) checkRestarts(want string) {
	c.t.Helper()
	var names []string
	for _, x := range c.running() {
		if isClosed(x.group.Restarts()) {
			names = append(names, x.name)
		}
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		c.t.Errorf("the nodes that restart are %q, want %q", got, want)
	}
}

// checkRefusal checks that err is a refusal that contains the reason, or nil if the reason is "".
func checkRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	switch {
	case reason == "" && err != nil:
		t.Errorf("the error is %q, want none", err)
	case reason == "":
	case !errors.Is(err, replicated.ErrRefused):
		t.Errorf("the error is %v, want the refusal %q", err, reason)
	case !strings.Contains(err.Error(), reason):
		t.Errorf("the refusal is %q, want %q", err, reason)
	}
}

// publishFinder is a replicated.MessageFinder for which only the payload "publish" adds a message.
type publishFinder struct{ *testMachine }

func (publishFinder) MayAddMessages(entry []byte) bool {
	return bytes.HasSuffix(entry, []byte("publish"))
}

// pipeNetwork is a mux.Network whose connections are in memory.
type pipeNetwork struct {
	mu        sync.Mutex // guards listeners
	listeners map[string]*pipeListener
}

func (n *pipeNetwork) Listen(addr string) (net.Listener, error) {
	l := &pipeListener{addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)), conns: make(chan net.Conn)}
	l.open, l.close = context.WithCancel(context.Background())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[addr] = l
	return l, nil
}

func (n *pipeNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[addr]
	n.mu.Unlock()
	if l == nil {
		return nil, syscall.ECONNREFUSED
	}
	client, clientRelay := net.Pipe()
	server, serverRelay := net.Pipe()
	select {
	case l.conns <- pipeConn{server, l.addr}:
		go relayBuffered(clientRelay, serverRelay)
		go relayBuffered(serverRelay, clientRelay)
		return pipeConn{client, l.addr}, nil
	case <-l.open.Done():
		return nil, syscall.ECONNREFUSED
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// relayBuffered copies data until from is closed, and then closes to. Like a socket, it accepts
// writes while nobody reads. On a bare pipe, a leader's commit notice and its follower's response
// would block each other until they time out.
func relayBuffered(from, to net.Conn) {
	chunks := make(chan []byte, 64)
	go func() {
		defer close(chunks)
		buffer := make([]byte, 16<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			chunks <- bytes.Clone(buffer[:n])
		}
	}()
	for chunk := range chunks {
		_, _ = to.Write(chunk) // If to is closed, the relay of the other direction closes from.
	}
	to.Close()
}

type pipeListener struct {
	addr  net.Addr
	conns chan net.Conn
	open  context.Context
	close context.CancelFunc
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.close()
	return nil
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

// pipeConn reports the address of its listener for both ends.
type pipeConn struct {
	net.Conn
	addr net.Addr
}

func (c pipeConn) LocalAddr() net.Addr  { return c.addr }
func (c pipeConn) RemoteAddr() net.Addr { return c.addr }
