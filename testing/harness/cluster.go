// Package harness runs real TriageMQ nodes as local processes, for system tests, chaos runs, the
// demo and benchmarks. It can start, kill, pause and restart nodes, and query their status. Load
// generates traffic, and its Ledger tracks each message.
//
// A cluster on the loopback interface needs neither root nor fixed ports. Network and Cgroup need
// root. A Cluster is not safe for concurrent use unless a method says otherwise, but its Nodes are.
// Close stops the nodes of a cluster.
//
// Start reading at Open and Node.
package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/ports"
)

// Config configures a cluster.
type Config struct {
	Binary string                     // path of the triagemq binary
	Dir    string                     // directory for data and logs
	Nodes  int                        // 1 to 9
	Args   []string                   // additional flags for every node
	ArgsOf func(name string) []string // additional flags for one node; may be nil
	// Standbys is the number of further nodes in the site West. The others are then in East.
	Standbys int
	// Ports has four ports per node: AMQP, HTTP, peer and gossip. If it is empty, free ports are
	// used.
	Ports []int
	Hosts []Host // one per node; the default is the loopback interface
	Login string // user:password for clients; default guest:guest
	SQS   bool   // the nodes that Open starts also serve SQS and SNS, on free ports
	Kafka bool   // all nodes also serve Kafka clients, on free ports
}

// Host describes where a node runs. Run is a command prefix that starts a program there, such as
// `ip netns exec NAME`. An empty DataDir selects the node's directory in Config.Dir, which always
// holds its log.
type Host struct {
	IP  string
	Run []string
	// Supervised is set if Run starts the program as a child instead of executing it. Signals then
	// go to that child.
	Supervised bool
	DataDir    string
}

// Cluster is a set of nodes.
type Cluster struct {
	Nodes  []*Node
	cfg    Config
	added  int            // number of nodes added after Open
	leases []*ports.Lease // reserved ports
}

// Open configures a cluster and starts its nodes. It does not wait until they are ready.
func Open(cfg Config) (*Cluster, error) {
	c := &Cluster{}
	total := cfg.Nodes + cfg.Standbys
	if len(cfg.Ports) == 0 {
		var err error
		if cfg.Ports, err = c.takePorts(4 * total); err != nil {
			return nil, err
		}
	}
	if cfg.Login == "" {
		cfg.Login = "guest:guest"
	}
	for len(cfg.Hosts) < total {
		cfg.Hosts = append(cfg.Hosts, Host{IP: "127.0.0.1"})
	}
	c.cfg = cfg
	var join []string
	for k := range total {
		join = append(join, cfg.Hosts[k].addr(cfg.Ports[4*k+3]))
	}
	for k := range total {
		p, h := cfg.Ports[4*k:], cfg.Hosts[k]
		n := &Node{Name: fmt.Sprintf("n%d", k+1), AMQP: h.addr(p[0]), HTTP: h.addr(p[1]), Peer: h.addr(p[2]), Gossip: h.addr(p[3]), Login: cfg.Login}
		n.command, n.supervised = append(append([]string{}, h.Run...), cfg.Binary), h.Supervised
		n.Dir = filepath.Join(cfg.Dir, n.Name)
		n.DataDir = n.Dir
		if h.DataDir != "" {
			n.DataDir = h.DataDir
		}
		n.args = []string{"server", "--node-id", n.Name, "--data-dir", n.DataDir, "--amqp-addr", n.AMQP, "--http-addr", n.HTTP, "--peer-addr", n.Peer, "--gossip-addr", n.Gossip}
		n.Site = cfg.siteOf(k)
		if n.Site != "" {
			n.args = append(n.args, "--site", n.Site)
		}
		if n.Site == West {
			n.args = append(n.args, "--join", strings.Join(join, ","))
		} else if cfg.Nodes > 1 {
			n.args = append(n.args, "--join", strings.Join(join[:cfg.Nodes], ","))
			n.args = append(n.args, "--bootstrap-expect", fmt.Sprint(cfg.Nodes))
		}
		if cfg.SQS {
			port, err := c.takePorts(1)
			if err != nil {
				c.Close()
				return nil, err
			}
			n.SQS = h.addr(port[0])
			n.args = append(n.args, "--sqs-addr", n.SQS)
		}
		if err := c.addKafkaPort(n, h); err != nil {
			c.Close()
			return nil, err
		}
		n.args = append(n.args, cfg.Args...)
		if cfg.ArgsOf != nil {
			n.args = append(n.args, cfg.ArgsOf(n.Name)...)
		}
		c.Nodes = append(c.Nodes, n)
	}
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// addKafkaPort gives a node a Kafka port if the configuration asks for one.
func (c *Cluster) addKafkaPort(n *Node, h Host) error {
	if !c.cfg.Kafka {
		return nil
	}
	port, err := c.takePorts(1)
	if err != nil {
		return err
	}
	n.Kafka = h.addr(port[0])
	n.args = append(n.args, "--kafka-addr", n.Kafka)
	return nil
}

// KafkaAddrs returns the addresses of the nodes that serve Kafka clients.
func (c *Cluster) KafkaAddrs() (addrs []string) {
	for _, n := range c.Nodes {
		if n.Kafka != "" {
			addrs = append(addrs, n.Kafka)
		}
	}
	return addrs
}

// AddNode starts a new node that joins the cluster. The node gets the next unused number, and runs
// on the same host and in the same site as n1.
func (c *Cluster) AddNode() (*Node, error) {
	n, err := c.Visit()
	if err == nil {
		c.Nodes = append(c.Nodes, n)
	}
	return n, err
}

// Visit is like AddNode for a temporary node. It does not add the node to Nodes, so the caller must
// stop its process.
func (c *Cluster) Visit() (*Node, error) {
	p, err := c.takePorts(4)
	if err != nil {
		return nil, err
	}
	var join []string
	for _, n := range c.Nodes {
		join = append(join, n.Gossip)
	}
	c.added++
	h := c.cfg.Hosts[0]
	n := &Node{Name: fmt.Sprintf("n%d", c.cfg.Nodes+c.cfg.Standbys+c.added), AMQP: h.addr(p[0]), HTTP: h.addr(p[1]), Peer: h.addr(p[2]), Gossip: h.addr(p[3]), Login: c.cfg.Login}
	n.command, n.supervised = slices.Concat(h.Run, []string{c.cfg.Binary}), h.Supervised
	n.Dir = filepath.Join(c.cfg.Dir, n.Name)
	n.args = append([]string{"server", "--node-id", n.Name, "--data-dir", n.Dir, "--amqp-addr", n.AMQP, "--http-addr", n.HTTP, "--peer-addr", n.Peer, "--gossip-addr", n.Gossip,
		"--join", strings.Join(join, ",")}, c.cfg.Args...)
	n.Site = c.cfg.siteOf(0)
	if n.Site != "" {
		n.args = append(n.args, "--site", n.Site)
	}
	if err := c.addKafkaPort(n, h); err != nil {
		return nil, err
	}
	return n, n.Start()
}

// RemoveNode makes a node leave the cluster permanently, waits until its process has exited, and
// removes it from Nodes. Its directory is kept.
func (c *Cluster) RemoveNode(ctx context.Context, n *Node) error {
	if err := n.Post(ctx, "/api/cluster/leave", struct{}{}); err != nil {
		return err
	}
	code, err := n.AwaitExit(ctx)
	if err != nil {
		return err
	}
	if code != 0 {
		return fmt.Errorf("%s left the cluster but exited with code %d", n.Name, code)
	}
	c.Nodes = c.Others(n)
	return nil
}

// AwaitVoters waits until the first node reports as many members as the cluster has nodes, and all
// of them are reachable voters.
func (c *Cluster) AwaitVoters(ctx context.Context) error {
	return Poll(ctx, func() error {
		st, err := c.Nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		if len(st.Nodes) != len(c.Nodes) {
			return fmt.Errorf("%d members, not %d: %+v", len(st.Nodes), len(c.Nodes), st.Nodes)
		}
		for _, s := range st.Nodes {
			if !s.Voter || s.State == "unreachable" {
				return fmt.Errorf("%s is %s, voter %v", s.ID, s.State, s.Voter)
			}
		}
		return nil
	})
}

func (h Host) addr(port int) string { return fmt.Sprintf("%s:%d", h.IP, port) }

func (c *Cluster) takePorts(count int) ([]int, error) {
	l, err := ports.Take(count)
	if err != nil {
		return nil, err
	}
	c.leases = append(c.leases, l)
	return l.Ports, nil
}

// Close kills all running nodes and releases their ports.
func (c *Cluster) Close() {
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, l := range c.leases {
		l.Close()
	}
}

// Terminate sends SIGTERM to all nodes and waits for them.
func (c *Cluster) Terminate(ctx context.Context) error {
	var errs []error
	for _, n := range c.Nodes {
		n.signalTerm()
	}
	for _, n := range c.Nodes {
		errs = append(errs, n.awaitExit(ctx))
	}
	return errors.Join(errs...)
}

// Node returns the node with the given name, or nil.
func (c *Cluster) Node(name string) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Others returns all nodes but n.
func (c *Cluster) Others(n *Node) []*Node {
	var out []*Node
	for _, o := range c.Nodes {
		if o != n {
			out = append(out, o)
		}
	}
	return out
}

// Status is the response of /api/cluster.
type Status struct {
	Leader       string `json:"leader"`
	Term         uint64 `json:"term"`
	FeatureLevel uint32 `json:"feature_level"` // 0 if the version does not report it
	Nodes        []struct {
		ID      string `json:"id"`
		State   string `json:"state"`
		Voter   bool   `json:"voter"`
		AMQP    string `json:"amqp"`
		HTTP    string `json:"http"`
		Peer    string `json:"peer"`
		Applied uint64 `json:"applied_index"`
		Digest  struct {
			Index uint64 `json:"index"`
			Hash  string `json:"hash"`
		} `json:"digest"`
		Supported uint32 `json:"feature_level_supported"`
	} `json:"nodes"`
}

// Status returns the node's view of the cluster.
func (n *Node) Status(ctx context.Context) (Status, error) {
	var st Status
	body, err := n.get(ctx, "/api/cluster")
	if err != nil {
		return st, err
	}
	return st, json.Unmarshal(body, &st)
}

// Ready returns nil if the node serves clients, and otherwise an error with the reason.
func (n *Node) Ready(ctx context.Context) error {
	_, err := n.get(ctx, "/readyz")
	return err
}

// AwaitReady waits until the given nodes answer 200 on /readyz. Without arguments, it waits for all
// nodes.
func (c *Cluster) AwaitReady(ctx context.Context, nodes ...*Node) error {
	if len(nodes) == 0 {
		nodes = c.Nodes
	}
	for _, n := range nodes {
		err := Poll(ctx, func() error {
			if !n.Running() {
				return permanentError{fmt.Errorf("%s is not running", n.Name)}
			}
			return n.Ready(ctx)
		})
		if err != nil {
			return fmt.Errorf("%s did not become ready: %w%s", n.Name, err, describeNodes(append(c.Others(n), n)))
		}
	}
	return nil
}

// describeNodes returns the state of every node and the end of its log. A node often fails to
// become ready because of another one.
func describeNodes(nodes []*Node) string {
	var text strings.Builder
	for _, n := range nodes {
		fmt.Fprintf(&text, "\nthe log of %s (running: %t) ends:\n%s", n.Name, n.Running(), n.LogTail(20))
	}
	return text.String()
}

// AwaitLeader waits until the leader is a running node that is not in exclude, and returns it.
func (c *Cluster) AwaitLeader(ctx context.Context, exclude ...*Node) (*Node, error) {
	var leader *Node
	err := Poll(ctx, func() error {
		for _, n := range c.Nodes {
			if !n.Running() || n.Paused() {
				continue
			}
			st, err := n.Status(ctx)
			if err != nil || st.Leader == "" {
				continue
			}
			leader = c.Node(st.Leader)
			if leader == nil || !leader.Running() || leader.Paused() {
				continue
			}
			for _, x := range exclude {
				if x == leader {
					return fmt.Errorf("%s still leads", leader.Name)
				}
			}
			return nil
		}
		return errors.New("no node knows of a leader")
	})
	return leader, err
}

// AwaitEqualDigests waits until all nodes report the same digest (state hash) at the same log
// index. That index must be at most 16 behind the highest index that was applied at the time of the
// call.
func (c *Cluster) AwaitEqualDigests(ctx context.Context) error {
	var applied uint64
	for _, n := range c.Nodes {
		if st, err := n.Status(ctx); err == nil {
			for _, s := range st.Nodes {
				applied = max(applied, s.Applied)
			}
		}
	}
	return Poll(ctx, func() error {
		st, err := c.Nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		if len(st.Nodes) != len(c.Nodes) {
			return fmt.Errorf("%d of %d nodes in the status", len(st.Nodes), len(c.Nodes))
		}
		// The request for a digest is a log entry of its own, so the newest digest may be a few
		// entries behind the last applied index.
		first := st.Nodes[0].Digest
		for _, s := range st.Nodes {
			if s.State == "unreachable" || s.Digest.Hash == "" {
				return fmt.Errorf("%s reports no digest (%s)", s.ID, s.State)
			}
			if s.Digest.Index == first.Index && s.Digest.Hash != first.Hash {
				return permanentError{fmt.Errorf("DIVERGED at index %d: %s has %s, %s has %s", first.Index, st.Nodes[0].ID, first.Hash, s.ID, s.Digest.Hash)}
			}
			if s.Digest != first || s.Digest.Index+16 < applied {
				return fmt.Errorf("digests are not at one recent index yet: %+v", st.Nodes)
			}
		}
		return nil
	})
}

// permanentError wraps an error that makes Poll return immediately.
type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

// Poll calls f every 20 ms until it returns nil. If ctx ends first, Poll returns an error that
// wraps f's last error.
func Poll(ctx context.Context, f func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var reason error
	for {
		err := f()
		if err == nil || errors.As(err, &permanentError{}) {
			return err
		}
		// If ctx interrupted this call, keep the previous error, which shows the cause.
		if reason == nil || !errors.Is(err, ctx.Err()) {
			reason = err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w (%w)", reason, ctx.Err())
		}
	}
}

var client = http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
