//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestRootDiscardStreamOnFullDisks takes the last free byte from three stopped nodes. Each node
// must exit with an error that names the large stream, and the command in that error must be enough
// to bring the cluster back.
func TestRootDiscardStreamOnFullDisks(t *testing.T) {
	c := startOnSmallDisks(t, 3)
	declareKept(t, c.Nodes[0])
	declareStreams(t, c.Nodes[0], "history")
	publishCounted(t, c.Nodes[0], 0, 10, 100, "kept.stream", "kept.queue")
	publishCounted(t, c.Nodes[0], 0, 90, 1<<20, "history")
	for _, n := range c.Nodes {
		takeSnapshot(t, n)
	}
	killWhenEqual(t, c)
	for _, n := range c.Nodes {
		takeFreeSpace(t, n)
		followAdvice(t, n, "'history' in vhost '/' (91 MiB)")
	}
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	expectDiscarded(t, c, "history")
	expectKept(t, c, 10)
}

// TestRootDiscardStreamThatReplayCannotStore has a node that starts, and then fills its disk with
// the streams in its log.
func TestRootDiscardStreamThatReplayCannotStore(t *testing.T) {
	c := startOnSmallDisks(t, 1)
	n := c.Nodes[0]
	declareKept(t, n)
	declareStreams(t, n, "history")
	publishCounted(t, n, 0, 10, 100, "kept.stream", "kept.queue")
	publishCounted(t, n, 0, 30, 1<<20, "history")
	n.Kill()
	room := filepath.Join(filepath.Dir(n.DataDir), "room")
	check(t, os.RemoveAll(filepath.Join(n.DataDir, "streams")))
	check(t, os.WriteFile(room, make([]byte, 10<<20), 0o600))
	takeFreeSpace(t, n)
	check(t, os.Remove(room))
	followAdvice(t, n, "'history' in vhost '/'")
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, time.Minute)))
	expectKept(t, c, 10)

	t.Log("freeing the space for the snapshot that completes the procedure")
	check(t, os.Remove(filepath.Join(filepath.Dir(n.DataDir), "hog")))
	expectDiscarded(t, c, "history")
}

func startOnSmallDisks(t *testing.T, nodes int) *harness.Cluster {
	cfg := harness.Config{Binary: harness.Binary(t), Nodes: nodes, Args: []string{"--disk-free-low", "32MiB"}}
	for range nodes {
		dataDir := filepath.Join(smallDisk(t, 512<<20), "data")
		cfg.Hosts = append(cfg.Hosts, harness.Host{IP: "127.0.0.1", DataDir: dataDir})
	}
	return harness.StartConfig(t, cfg)
}

// takeFreeSpace fills the disk of a stopped node. It also takes the space of the reserve file and
// of the older snapshot, which a running node would have released.
func takeFreeSpace(t *testing.T, n *harness.Node) {
	check(t, os.RemoveAll(filepath.Join(n.DataDir, "reserve")))
	for i, s := range must(inspect.ReadFolder(n.DataDir, false))(t).Snapshots {
		if i > 0 {
			check(t, os.RemoveAll(s.Files.Path))
		}
	}
	fillDisk(t, filepath.Join(filepath.Dir(n.DataDir), "hog"))
}

// followAdvice starts a node that must exit and name the cause, and runs the command in its error.
// The temporary directory of that command is on the full disk too.
func followAdvice(t *testing.T, n *harness.Node, cause string) {
	t.Helper()
	check(t, n.Start())
	must(n.AwaitExit(within(t, time.Minute)))(t)
	tail := n.LogTail(3)
	if !strings.Contains(tail, cause) {
		t.Fatalf("the error of %s does not contain %q:\n%s", n.Name, cause, tail)
	}
	found := regexp.MustCompile(`triagemq (discard-stream [^"\n]*)`).FindStringSubmatch(tail)
	if found == nil {
		t.Fatalf("the error of %s has no command:\n%s", n.Name, tail)
	}
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), strings.Fields(found[1])...)
	cmd.Env = append(os.Environ(), fmt.Sprint("TMPDIR=", filepath.Dir(n.DataDir)))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", found[0], err, out)
	}
}
