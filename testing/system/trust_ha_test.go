//go:build ha

package system

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/harness"
)

// awaitLogLines waits until a node's log has the given number of lines that contain all of the
// words.
func awaitLogLines(t *testing.T, n *harness.Node, times int, words ...string) {
	t.Helper()
	check(t, harness.Poll(within(t, 60*time.Second), func() error {
		if got := countLines(t, n, words...); got < times {
			return fmt.Errorf("the log of %s has %d lines that contain %q, want %d", n.Name, got, words, times)
		}
		return nil
	}))
}

// countLines returns the number of lines in a node's log that contain all of the words.
func countLines(t *testing.T, n *harness.Node, words ...string) (count int) {
	t.Helper()
	for line := range strings.Lines(string(must(os.ReadFile(n.LogFile()))(t))) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			count++
		}
	}
	return count
}

const reloadedMessage = "reloaded the cluster secret and the peer certificates"

// TestHASecretRotation replaces the cluster secret node by node, under load and without restarts,
// as docs/operations/tls.md describes. No client may be disconnected, and the old secret must be
// rejected afterward.
func TestHASecretRotation(t *testing.T) {
	files := nodeFiles{t.TempDir()}
	names := []string{"n1", "n2", "n3"}
	for _, name := range names {
		files.writeSecrets(t, name, "the old secret of this test\n")
	}
	c := harness.StartConfig(t, harness.Config{Nodes: 3, ArgsOf: func(name string) []string { return files.args(name, false) }})
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
	awaitProgress(t, load, 500)
	steps := []string{
		"the old secret of this test\nthe new secret of this test\n",
		"the new secret of this test\nthe old secret of this test\n",
		"the new secret of this test\n",
	}
	for k, lines := range steps {
		for _, n := range c.Nodes {
			files.writeSecrets(t, n.Name, lines)
			awaitLogLines(t, n, k+1, reloadedMessage)
			awaitProgress(t, load, 200)
		}
	}
	if d := load.Ledger.Ended(); len(d) > 0 {
		t.Errorf("clients lost their connections: %+v", d)
	}
	// A node that restarts with the old secret is rejected until it gets the new one.
	late := c.Others(must(c.AwaitLeader(within(t, 30*time.Second)))(t))[0]
	late.Kill()
	files.writeSecrets(t, late.Name, "the old secret of this test\n")
	check(t, late.Start())
	awaitLogLines(t, c.Others(late)[0], 1, "secrets differ")
	awaitProgress(t, load, 200)
	files.writeSecrets(t, late.Name, "the new secret of this test\n")
	check(t, c.AwaitReady(within(t, 60*time.Second), late))
	finishLoadAllowing(t, c, load, late)
}

// finishLoadAllowing drains and checks a load. Only connections to the excused nodes may have been
// lost.
func finishLoadAllowing(t *testing.T, c *harness.Cluster, load *harness.Load, excused ...*harness.Node) {
	t.Helper()
	load.StopPublishing()
	check(t, load.Drain(within(t, 60*time.Second)))
	check(t, c.AwaitEqualDigests(within(t, 60*time.Second)))
	for _, d := range load.Ledger.Ended() {
		if !slices.ContainsFunc(excused, func(n *harness.Node) bool { return n.Name == d.Node }) {
			t.Errorf("a connection to %s was lost unexpectedly: %s", d.Node, d.Reason)
		}
	}
	checkLedger(t, load)
}

// TestHACertificateRotation replaces the certificates and then their authority, under load and
// without restarts. A half-written certificate must be ignored.
func TestHACertificateRotation(t *testing.T) {
	files, first, second := nodeFiles{t.TempDir()}, certs.New(t), certs.New(t)
	for _, name := range []string{"n1", "n2", "n3"} {
		files.writeSecrets(t, name, "a secret of this test\n")
		first.Files(files.of(name), certs.Template{})
	}
	c := harness.StartConfig(t, harness.Config{Nodes: 3, ArgsOf: func(name string) []string { return files.args(name, true) }})
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
	awaitProgress(t, load, 300)
	each := func(change func(dir string)) {
		t.Helper()
		for _, n := range c.Nodes {
			before := countLines(t, n, reloadedMessage)
			change(files.of(n.Name))
			awaitLogLines(t, n, before+1, reloadedMessage)
			awaitProgress(t, load, 100)
		}
	}
	each(func(dir string) { first.Files(dir, certs.Template{}) }) // renew the certificates
	// To replace the authority, trust both, switch the certificates to the second, and then stop
	// trusting the first.
	each(func(dir string) { certs.Bundle(t, dir, first, second) })
	each(func(dir string) { second.Files(dir, certs.Template{}); certs.Bundle(t, dir, first, second) })
	each(func(dir string) { certs.Bundle(t, dir, second) })
	victim := c.Nodes[0]
	check(t, os.WriteFile(files.of(victim.Name)+"/cert.pem", []byte("half of a certificate"), 0o600))
	awaitLogLines(t, victim, 1, "cannot be used")
	awaitProgress(t, load, 100)
	// The three files are written one by one, and the node must ignore them until they match.
	second.Files(files.of(victim.Name), certs.Template{})
	if d := load.Ledger.Ended(); len(d) > 0 {
		t.Errorf("clients lost their connections: %+v", d)
	}
	// Force new connections, which use the current certificates.
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	leader.Kill()
	must(c.AwaitLeader(within(t, 30*time.Second), leader))(t)
	awaitProgress(t, load, 300)
	check(t, leader.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second), leader))
	finishLoadAllowing(t, c, load, leader)
}

// TestHATwoClusters runs two clusters without secrets whose --join lists overlap by mistake. Both
// must log a rate-limited warning with both cluster IDs, ignore each other's nodes and keep
// serving.
func TestHATwoClusters(t *testing.T) {
	home := harness.Start(t, 3)
	other := harness.Start(t, 3)
	check(t, other.Terminate(within(t, 60*time.Second)))
	var ports []int
	var join []string
	for _, n := range other.Nodes {
		for _, addr := range []string{n.AMQP, n.HTTP, n.Peer, n.Gossip} {
			_, port, err := net.SplitHostPort(addr)
			check(t, err)
			ports = append(ports, must(strconv.Atoi(port))(t))
		}
		join = append(join, n.Gossip)
	}
	join = append(join, home.Nodes[0].Gossip, home.Nodes[1].Gossip)
	dir := strings.TrimSuffix(other.Nodes[0].Dir, "/n1")
	mixed := harness.StartConfig(t, harness.Config{Nodes: 3, Dir: dir, Ports: ports, Args: []string{"--join", strings.Join(join, ",")}})
	for _, n := range mixed.Nodes {
		awaitLogLines(t, n, 1, "kept out", "cluster=", "other_cluster=")
	}
	awaitLogLines(t, home.Nodes[0], 1, "kept out", "cluster=", "other_cluster=")
	for _, c := range []*harness.Cluster{home, mixed} {
		load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
		awaitProgress(t, load, 2000)
		finishLoadAllowing(t, c, load)
		for _, n := range c.Nodes {
			if st := must(n.Status(t.Context()))(t); len(st.Nodes) != 3 {
				t.Errorf("%s reports %d nodes, want 3: %+v", n.Name, len(st.Nodes), st.Nodes)
			}
			if got := countLines(t, n, "kept out"); got > 6 {
				t.Errorf("%s logged the warning %d times, want at most 6", n.Name, got)
			}
		}
	}
}
