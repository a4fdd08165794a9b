package system

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestClusterCommands runs the triagemq cluster commands against a real cluster. It checks the
// status, transfers leadership, removes a dead node and makes another node leave.
func TestClusterCommands(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, "http://"+n.HTTP)
	}
	all := strings.Join(urls, ",")
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	target, dead := c.Others(leader)[0], c.Others(leader)[1]

	triagemq(t, 0, "Healthy.", "cluster", "status", "--url", all)
	triagemq(t, 0, target.Name+" is now the leader", "cluster", "transfer-leader", "--to", target.Name, "--url", all)
	triagemq(t, 3, `node "n9" does not exist`, "cluster", "transfer-leader", "--to", "n9", "--url", all)
	triagemq(t, 3, "Login failed", "cluster", "transfer-leader", "--user", "guest", "--password", "wrong", "--url", all)
	triagemq(t, 3, "is alive", "cluster", "remove", dead.Name, "--url", all)
	triagemq(t, 3, `"error": "node_alive"`, "cluster", "remove", dead.Name, "--json", "--url", all)

	dead.Kill()
	began := time.Now()
	triagemq(t, 4, "WARNING unreachable: "+dead.Name+" is unreachable", "cluster", "status", "--url", "http://"+dead.HTTP+","+all)
	t.Logf("status with a dead node took %v", time.Since(began).Round(time.Millisecond))
	// The node must have been unresponsive for a while before it can be removed.
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if out, code := command(t, "cluster", "remove", dead.Name, "--url", all); code != 0 {
			return errors.New(out)
		}
		return nil
	}))
	triagemq(t, 0, `"node": "`+target.Name+`"`, "cluster", "leave", "--json", "--url", "http://"+target.HTTP)
	check(t, harness.Poll(within(t, 20*time.Second), func() error {
		if target.Running() {
			return errors.New("the node is still running after it left the cluster")
		}
		return nil
	}))
	triagemq(t, 3, "last voter", "cluster", "leave", "--url", "http://"+leader.HTTP)
	triagemq(t, 0, `"id": "`+leader.Name+`"`, "cluster", "members", "--json", "--url", all)
}

// TestChangesWithoutMajority sends membership commands to the only survivor of three nodes. They
// must fail promptly, even after a restart without a quorum, when the node has not loaded its users
// yet.
func TestChangesWithoutMajority(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	alone := c.Nodes[0]
	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
	refuses := func() {
		t.Helper()
		// The command helper times out long before the --timeout of one hour.
		for _, operation := range [][]string{{"transfer-leader"}, {"remove", c.Nodes[1].Name, "--force"}, {"leave"}} {
			triagemq(t, 1, "no leader: ", append([]string{"cluster"}, append(operation, "--timeout", "1h", "--url", "http://"+alone.HTTP)...)...)
		}
	}
	refuses()
	alone.Kill()
	check(t, alone.Start())
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		_, err := alone.Status(t.Context())
		return err
	}))
	refuses()
}

// triagemq runs the CLI, and fails the test unless it exits with code and prints want.
func triagemq(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	if out, got := command(t, args...); got != code || !strings.Contains(out, want) {
		t.Fatalf("triagemq %s: exit code = %d, want %d and output that contains %q; output:\n%s", strings.Join(args, " "), got, code, want, out)
	}
}

// command runs the CLI and returns its combined output and its exit code.
func command(t *testing.T, args ...string) (string, int) {
	t.Helper()
	binary := harness.Binary(t) // may build the binary, so do it before the timeout starts
	out, err := exec.CommandContext(within(t, 60*time.Second), binary, args...).CombinedOutput()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return string(out), 0
	case errors.As(err, &exit):
		return string(out), exit.ExitCode()
	}
	t.Fatal(err)
	return "", 0
}
