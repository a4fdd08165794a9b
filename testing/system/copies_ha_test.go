//go:build ha

package system

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// awaitOutput runs the CLI against a node until its output has all of the texts.
func awaitOutput(t *testing.T, n *harness.Node, args string, texts ...string) (out string, code int) {
	t.Helper()
	check(t, harness.Poll(within(t, 90*time.Second), func() error {
		out, code = command(t, append(strings.Fields(args), "--url", "http://"+n.HTTP)...)
		for _, text := range texts {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
				return fmt.Errorf("triagemq %s does not print %q:\n%s", args, text, out)
			}
		}
		return nil
	}))
	t.Log(out)
	return out, code
}

// copyStopped stops a node, copies its data directory, and starts the node again.
func copyStopped(t *testing.T, c *harness.Cluster, n *harness.Node) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "copy")
	check(t, n.Terminate(within(t, 30*time.Second)))
	check(t, os.CopyFS(dir, os.DirFS(n.Dir)))
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 60*time.Second), n))
	return dir
}

// stoppedNodeOn returns a node with unused addresses for the data directory of the named node.
func stoppedNodeOn(t *testing.T, name, dir string, args ...string) *harness.Node {
	n := harness.Start(t, 1).Nodes[0]
	n.Kill()
	n.AddArgs(append([]string{"--node-id", name, "--data-dir", dir}, args...)...)
	return n
}

// TestHASalvageAfterARollback follows docs/operations/nodes.md#salvage-messages-after-a-rollback.
func TestHASalvageAfterARollback(t *testing.T) {
	c := harness.Start(t, 3)
	intact, reverted, away := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	diskSnapshot := copyStopped(t, c, reverted)
	check(t, away.Terminate(within(t, 30*time.Second)))
	publishBacklog(t, c)
	check(t, intact.Terminate(within(t, 30*time.Second)))
	reverted.Kill()
	check(t, errors.Join(os.RemoveAll(reverted.Dir), os.CopyFS(reverted.Dir, os.DirFS(diskSnapshot))))
	check(t, errors.Join(reverted.Start(), away.Start()))
	check(t, c.AwaitReady(within(t, 60*time.Second), reverted, away))
	// The intact node could win an election against a shorter log.
	check(t, harness.Declare(away, "newer", nil))
	ch := channel(t, away)
	check(t, ch.Confirm(false))
	for range 2 * backlogMessages {
		publishAndConfirm(t, ch, "newer", amqp.Publishing{})
	}

	check(t, intact.Start())
	if code := must(intact.AwaitExit(within(t, 60*time.Second)))(t); code != 3 {
		t.Fatalf("the intact node exited with code %d, want 3", code)
	}
	if tail := intact.LogTail(3); !strings.Contains(tail, "the cluster has lost committed entries") {
		t.Errorf("the log does not end with the reason:\n%s", tail)
	}
	check(t, intact.Start())
	check(t, c.AwaitReady(within(t, 60*time.Second), intact))
	awaitOutput(t, away, "doctor", "the cluster has lost confirmed changes", "salvage-")

	dir := filepath.Join(t.TempDir(), "salvage")
	check(t, os.Rename(must(filepath.Glob(filepath.Join(intact.Dir, "salvage-*")))(t)[0], dir))
	source := stoppedNodeOn(t, intact.Name, dir)
	triagemq(t, 0, "Recovered the data", "recover", "--data-dir", dir, "--peer-addr", source.Peer, "--yes-i-may-lose-data")
	check(t, source.Start())
	check(t, c.AwaitReady(within(t, 60*time.Second), source))
	triagemq(t, 0, "Moved", "import-from", "http://guest:guest@"+source.HTTP, "--url", "http://"+away.HTTP)
	wantBacklog(t, intact)
	awaitLength(t, intact, "newer", 2*backlogMessages)
	awaitOutput(t, away, "cluster status", "Healthy.")
}

func TestHAClonedNodeFailsTheStatus(t *testing.T) {
	c := harness.Start(t, 3)
	asked, original := c.Nodes[0], c.Nodes[2]
	clone := stoppedNodeOn(t, original.Name, copyStopped(t, c, original), "--join", asked.Gossip)
	awaitWarning := func() {
		t.Helper()
		if _, code := awaitOutput(t, asked, "cluster status", "WARNING cloned: n3", original.Peer, clone.Peer); code != 4 {
			t.Errorf("cluster status exited with code %d, want 4", code)
		}
	}
	check(t, clone.Start())
	awaitWarning()
	awaitOutput(t, asked, "doctor", "n3 is running more than once")

	// Without the original, the clone is a node that has moved.
	check(t, original.Terminate(within(t, 30*time.Second)))
	awaitOutput(t, asked, "cluster status", "Healthy.")
	check(t, original.Start())
	awaitWarning()
}

func TestHAMovedNodeIsNoClone(t *testing.T) {
	c := harness.Start(t, 3)
	asked, old := c.Nodes[0], c.Nodes[2]
	moved := stoppedNodeOn(t, old.Name, old.Dir, "--join", asked.Gossip)
	old.Kill() // The gossip still lists the old address as alive.
	check(t, moved.Start())
	check(t, harness.Poll(within(t, 90*time.Second), func() error {
		out, code := command(t, "cluster", "status", "--url", "http://"+asked.HTTP)
		if strings.Contains(out, "cloned") {
			t.Fatalf("the node was reported as a clone:\n%s", out)
		}
		if code != 0 {
			return errors.New(out)
		}
		return nil
	}))
}
