package main

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

func TestDevRefusals(t *testing.T) {
	for args, want := range map[string]string{
		"--nodes 0":    "--nodes 0: must be between 1 and 9",
		"--standby -1": "--standby -1: must be between 0 and 9",
		"--standby 1 --http-port 20001 --peer-port 20004": "each needs 4 consecutive ports",
		"--data-dir=":                         "--data-dir is empty",
		"--amqp-port 70000":                   "--amqp-port 70000",
		"--http-port 20001 --peer-port 20003": "--peer-port 20003 and --http-port overlap",
		"--for-tests --amqp-port 20001":       "--for-tests cannot be combined with --amqp-port",
		"surplus":                             `unexpected argument "surplus"`,
	} {
		if _, err := parseDev(strings.Fields(args)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("dev %s returned %v, want an error containing %q", args, err, want)
		}
	}
	if _, err := parseDev(nil); err != nil {
		t.Errorf("dev without flags: %v", err)
	}
}

// TestDevPrintsURLForOtherPorts checks that dev suggests TRIAGEMQ_URL only if the cluster is not on
// the default port.
func TestDevPrintsURLForOtherPorts(t *testing.T) {
	for args, want := range map[string]string{
		"": "", "--nodes 2 --http-port 20001": "  export TRIAGEMQ_URL=http://127.0.0.1:20001,http://127.0.0.1:20002\n",
	} {
		f, err := parseDev(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		plan, remove, err := newDevCluster(f)
		if err != nil {
			t.Fatal(err)
		}
		defer remove()
		var out strings.Builder
		if plan.print(&out); !strings.Contains(out.String(), want) || strings.Contains(out.String(), "export") != (want != "") {
			t.Errorf("dev %s printed:\n%s\nwant the export line %q (empty for none)", args, out.String(), want)
		}
	}
}

func TestDevClusterCannotBeResized(t *testing.T) {
	dir := t.TempDir()
	text := `{"dir":"d","binary":"b","nodes":[{"name":"n1"},{"name":"n2"},{"name":"n3"}]}`
	if err := os.WriteFile(filepath.Join(dir, "dev.json"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := parseDev([]string{"--nodes", "5", "--data-dir", dir})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := newDevCluster(f); err == nil || !strings.Contains(err.Error(), "--nodes 3") {
		t.Errorf("newDevCluster with --nodes 5 on the data directory of three nodes returned %v, want an error that suggests --nodes 3", err)
	}
}

func TestDevKeepsItsStandbySite(t *testing.T) {
	dir := t.TempDir()
	plan := func(args ...string) (*devCluster, error) {
		f, err := parseDev(append(args, "--data-dir", dir))
		if err != nil {
			t.Fatal(err)
		}
		c, _, err := newDevCluster(f)
		if err != nil {
			return nil, err
		}
		return c, c.save()
	}
	for _, step := range []struct {
		args     string
		standbys int
	}{{"", 0}, {"--standby 3", 3}, {"", 3}, {"--standby 3", 3}} {
		c, err := plan(strings.Fields(step.args)...)
		if err != nil {
			t.Fatalf("dev %s: %v", step.args, err)
		}
		if got := len(c.site(devWest)); got != step.standbys {
			t.Errorf("dev %s has %d standbys, want %d", step.args, got, step.standbys)
		}
	}
	for _, count := range []string{"0", "1"} {
		_, err := plan("--standby", count)
		if err == nil || !strings.Contains(err.Error(), "use --standby 3") {
			t.Errorf("dev --standby %s returned %v, want an error that suggests --standby 3", count, err)
		}
	}
}

// TestDevNodeIsRunningRightAfterStart covers the short time in which a new process exists but the
// kernel does not report its arguments yet.
func TestDevNodeIsRunningRightAfterStart(t *testing.T) {
	var all sync.WaitGroup
	for range 4 { // to create contention for the CPU
		n := devNode{Name: "n1", Dir: t.TempDir()}
		n.Args = []string{"-c", "sleep 60", n.Dir, "-"}
		all.Go(func() {
			for range 1000 {
				if err := n.start("/bin/sh", ""); err != nil {
					t.Error(err)
					return
				}
				pid, ok := n.running()
				if !ok {
					t.Errorf("process %d is reported as not running", pid)
				}
				syscall.Kill(pid, syscall.SIGKILL)
			}
		})
	}
	all.Wait()
}

func TestDevReportsEachExitOnce(t *testing.T) {
	n := devNode{Name: "n1", Dir: t.TempDir()}
	n.Args = []string{"-c", "kill -STOP $$", n.Dir, "-"}
	c := devCluster{Dir: "data", Nodes: []devNode{n}}
	reported := map[string]bool{}
	expectReports := func(when string, want int) {
		t.Helper()
		var printed strings.Builder
		c.reportNewExits(&printed, reported)
		if got := strings.Count(printed.String(), "Node n1 has exited."); got != want {
			t.Errorf("%s, dev printed %q, want %d reports", when, printed.String(), want)
		}
	}
	for range 2 {
		if err := n.start("/bin/sh", ""); err != nil {
			t.Fatal(err)
		}
		expectReports("while the node runs", 0)
		stopNodes(c.Nodes, syscall.SIGKILL)
		expectReports("after its exit", 1)
		expectReports("at the next poll", 0)
	}
}
