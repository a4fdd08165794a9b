package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/testing/credentials"
	"github.com/triagemq/triagemq/testing/logged"
	"github.com/triagemq/triagemq/transport/mux"
)

// TestBootstrapServers checks when a server bootstraps the cluster. Each case gives the gossip
// metadata of this server and of its peers, whether this server generated the cluster ID (drawn),
// and whether it must bootstrap.
func TestBootstrapServers(t *testing.T) {
	t.Parallel()
	const view = 7 // hash of the three members
	at := func(server string, change func(*gossip.Meta)) gossip.Meta {
		m := gossip.Meta{Server: server, Expect: 3, View: view}
		if change != nil {
			change(&m)
		}
		return m
	}
	a, b, c := at("a", nil), at("b", nil), at("c", nil)
	standby := gossip.Meta{Server: "d", Site: "west"}
	for _, tt := range []struct {
		name   string
		self   gossip.Meta
		others []gossip.Meta
		drawn  bool
		want   bool
	}{
		{"all agree and this server has the lowest ID", a, []gossip.Meta{b, c}, false, true},
		{"another server has the lowest ID", b, []gossip.Meta{a, c}, false, false},
		{"one server is missing", a, []gossip.Meta{b}, false, false},
		{"one server too many", a, []gossip.Meta{b, c, at("d", nil)}, false, false},
		{"a peer sees different members", a, []gossip.Meta{b, at("c", func(m *gossip.Meta) { m.View++ })}, false, false},
		{"a peer expects a different number of servers", a, []gossip.Meta{b, at("c", func(m *gossip.Meta) { m.Expect = 5 })}, false, false},
		{"a peer has Raft state", a, []gossip.Meta{b, at("c", func(m *gossip.Meta) { m.HasState = true })}, false, false},
		{"this server has Raft state", at("a", func(m *gossip.Meta) { m.HasState = true }), []gossip.Meta{b, c}, false, false},
		{"a standby waits to join", a, []gossip.Meta{b, c, standby}, false, true},
		{"a server of this site waits to join", a, []gossip.Meta{b, c, {Server: "d"}}, false, false},
		{"a server of another site wants to bootstrap", a, []gossip.Meta{b, c, {Server: "d", Site: "west", Expect: 3}}, false, false},
		{"a server of another site has Raft state", a, []gossip.Meta{b, c, {Server: "d", Site: "west", HasState: true}}, false, false},
		{"this server only wants to join", at("a", func(m *gossip.Meta) { m.Expect = 0 }), nil, false, false},
		{"another server has bootstrapped", a, []gossip.Meta{b, at("c", func(m *gossip.Meta) { m.Cluster = "x" })}, false, false},
		{"this server adopted another server's cluster ID", at("a", func(m *gossip.Meta) { m.Cluster = "x" }), []gossip.Meta{b, c}, false, false},
		{"this server's own bootstrap was interrupted", at("a", func(m *gossip.Meta) { m.Cluster = "x" }), []gossip.Meta{b, at("c", func(m *gossip.Meta) { m.Cluster = "x" })}, true, true},
	} {
		if got := bootstrapServers(tt.self, tt.others, tt.drawn) != nil; got != tt.want {
			t.Errorf("%s: bootstrapServers() returned servers = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// TestWaitingNodeLogsWhy has a new node of the site e, which has discovered one other node.
func TestWaitingNodeLogsWhy(t *testing.T) {
	withPipeCluster(t, "", func(t *testing.T, c *pipeCluster) {
		var log logged.Lines
		x := c.prepare("e1")
		x.entries, x.cfg.Logger = nil, log.Logger("e1")
		g := x.open().group
		for name, test := range map[string]struct {
			expect uint64
			peer   gossip.Meta
			want   string
		}{
			"a founder of this site":    {3, gossip.Meta{Site: "e", Expect: 3}, "waiting for more nodes"},
			"a founder of another site": {3, gossip.Meta{Site: "w", Expect: 3}, "cannot form a cluster with a node of another site"},
			"a cluster of an old level": {3, gossip.Meta{Site: "w", HasState: true}, "cannot join the cluster yet"},
			"a joiner of another site":  {0, gossip.Meta{Site: "w"}, "waiting to join an existing cluster"},
		} {
			before := log.Count(test.want)
			g.logWaiting(gossip.Meta{Site: "e", Expect: test.expect}, []gossip.Meta{test.peer})
			if log.Count(test.want) == before {
				t.Errorf("%s: the node has not logged %q", name, test.want)
			}
		}
	})
}

func TestThreeNodesBootstrapInAnyOrder(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *Config) { cfg.Trust = credentials.Trust(t, "of the cluster") })
	rand.Shuffle(len(c.nodes), func(i, j int) { c.nodes[i], c.nodes[j] = c.nodes[j], c.nodes[i] })
	for _, x := range c.nodes {
		x.start()
	}
	x := c.leader()
	sent := x.send(x.openStream(), 1, 5)
	drawn := 0
	for _, x := range c.nodes {
		x.awaitApplied(sent...) // the configuration precedes these entries in the log
		id, _ := x.group.dir.Identity()
		if id.Drawn {
			drawn++
		}
		if id.Cluster == "" || id.Cluster != c.nodes[0].group.Cluster() {
			t.Errorf("%s has cluster ID %q and %s has %q, want the same non-empty ID", x.name, id.Cluster, c.nodes[0].name, c.nodes[0].group.Cluster())
		}
		if n := len(x.group.Members()); n != 3 {
			t.Errorf("%s has %d members, want 3", x.name, n)
		}
	}
	if drawn != 1 {
		t.Errorf("%d nodes bootstrapped a cluster, want 1", drawn)
	}
}

// TestJoinWithoutExpectDoesNotBootstrap checks that a join list with the default BootstrapExpect
// means joining an existing cluster.
func TestJoinWithoutExpectDoesNotBootstrap(t *testing.T) {
	t.Parallel()
	for _, expect := range []int{0, 1} {
		cfg := testConfig(t, "n1")
		cfg.BootstrapExpect, cfg.Join = expect, []string{freeAddr(t)}
		g, err := Open(cfg, newTestMachine())
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "the first metadata update", func() bool { self, _ := g.gossip.Snapshot(); return !self.HasState })
		g.gossip.Poke()
		if g.hasState() || g.Cluster() != "" {
			t.Errorf("BootstrapExpect = %d: a joining node bootstrapped a cluster", expect)
		}
		if _, err := g.openStream(context.Background()); !errors.Is(err, ErrNoLeader) {
			t.Errorf("openStream() without a leader = %v, want ErrNoLeader", err)
		}
		if err := g.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

// TestOtherClustersAndSecretsAreRejected checks that both gossip and the peer port reject a node
// with another cluster ID or another secret.
func TestOtherClustersAndSecretsAreRejected(t *testing.T) {
	t.Parallel()
	home := newCluster(t, 1, func(cfg *Config) { cfg.Trust = credentials.Trust(t, "home") }).start().leader()
	for name, secret := range map[string]string{"another cluster": "home", "another secret": "away"} {
		t.Run(name, func(t *testing.T) {
			outsider := newCluster(t, 1, func(cfg *Config) { cfg.Trust = credentials.Trust(t, secret) }).start().leader()
			ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
			defer cancel()
			_, err := outsider.group.port.Dial(ctx, home.group.PeerAddr(), mux.ProtocolForward, "")
			if !errors.Is(err, mux.ErrCluster) && !errors.Is(err, mux.ErrSecret) {
				t.Errorf("Dial() from another cluster = %v, want ErrCluster or ErrSecret", err)
			}
			if err := outsider.group.gossip.Contact(home.group.GossipAddr()); err == nil {
				t.Error("gossip Contact() from an outside node succeeded, want an error")
			}
			for _, x := range []*testNode{home, outsider} {
				if _, others := x.group.gossip.Snapshot(); len(others) != 0 {
					t.Errorf("%s has the gossip peers %v, want none", x.name, others)
				}
			}
		})
	}
}

func TestConfigReportsEverythingAtOnce(t *testing.T) {
	t.Parallel()
	cfg := Default()
	if err := cfg.Validate(); err != nil {
		t.Fatalf("Validate() of the default configuration = %v, want nil", err)
	}
	cfg.NodeID, cfg.DataDir, cfg.PeerAddr, cfg.LogStore, cfg.Fatal = "no spaces please", "", "0.0.0.0:7672", "paper", nil
	cfg.LeaseTimeout, cfg.Join = time.Hour, []string{"no port"}
	err := cfg.Validate()
	if err == nil {
		t.Fatal("Validate() accepted an invalid configuration")
	}
	for _, part := range []string{"node-id", "data-dir", "peer-addr", "secret", "paper", "Fatal", "lease", "join"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the validation error does not mention %q: %v", part, err)
		}
	}
	if _, err := Open(cfg, newTestMachine()); err == nil {
		t.Error("Open() accepted an invalid configuration")
	}
}

func TestCloseIsIdempotentAndEndsEverything(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil).start()
	g := c.leader().group
	s := c.nodes[0].openStream()
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if err := g.Close(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	c.nodes[0].group = nil
	awaitClosed(t, s)
	ctx := context.Background()
	if _, err := g.openStream(ctx); err == nil {
		t.Error("openStream() succeeded after Close")
	}
	if err := g.Propose(ctx, testProposal("x", 1, "")); err == nil {
		t.Error("Propose() succeeded after Close")
	}
	if _, err := g.ReadIndex(ctx); err == nil {
		t.Error("ReadIndex() succeeded after Close")
	}
	if _, err := g.NextBoot(); err == nil {
		t.Error("NextBoot() succeeded after Close")
	}
}

// failingLog is a log store that fails every write until healed is set. A failed write is fatal for
// the node.
type failingLog struct {
	*raft.InmemStore
	healed atomic.Bool
}

func (l *failingLog) StoreLogs(logs []*raft.Log) error {
	if !l.healed.Load() {
		return errors.New("the process ends here")
	}
	return l.InmemStore.StoreLogs(logs)
}

func (l *failingLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// TestKilledDuringBootstrap stops the bootstrapping node after Raft has stored its first term but
// before its first entry. The next start must complete the bootstrap.
func TestKilledDuringBootstrap(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		t.Run(fmt.Sprint(servers), func(t *testing.T) {
			t.Parallel()
			logs := map[string]*failingLog{}
			ended := make(chan string, servers)
			c := newCluster(t, servers, func(cfg *Config) {
				logs[cfg.NodeID] = &failingLog{InmemStore: raft.NewInmemStore()}
				cfg.Stores = &storage.Elsewhere{Log: logs[cfg.NodeID], Vote: raft.NewInmemStore()}
				cfg.Fatal = func(error) { ended <- cfg.NodeID }
			})
			c.start()
			founder := <-ended
			c.stop()
			for _, x := range c.nodes {
				logs[x.name].healed.Store(true)
				// A data directory that has been opened before is expected to have this file.
				if err := os.WriteFile(filepath.Join(x.cfg.DataDir, "stable.bolt"), []byte("elsewhere"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			c.start()
			x := c.leader()
			x.awaitApplied(x.send(x.openStream(), 1, 1)...)
			t.Logf("%s was stopped while bootstrapping; %s is now the leader", founder, x.name)
		})
	}
}

// TestJoinByName bootstraps a cluster whose nodes join and advertise by host name.
func TestJoinByName(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *Config) {
		cfg.AdvertiseHost = "localhost"
		for i, addr := range cfg.Join {
			_, port, _ := net.SplitHostPort(addr)
			cfg.Join = slices.Clone(cfg.Join)
			cfg.Join[i] = net.JoinHostPort("localhost", port)
		}
	}).start()
	leader := c.leader()
	leader.awaitApplied(leader.send(leader.openStream(), 1, 3)...)
}
