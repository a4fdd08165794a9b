//go:build ha

package system

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// upgrade is a test cluster whose nodes change versions under load.
type upgrade struct {
	t        *testing.T
	c        *harness.Cluster
	load     *harness.Load
	versions map[string]string // binary of each node
	restarts map[string]int    // how often each node was stopped
}

// newIdleUpgrade starts three nodes without a load.
func newIdleUpgrade(t *testing.T, old earlierVersion) *upgrade {
	t.Helper()
	return startEarlier(t, old, 3)
}

// startEarlier starts a cluster of an earlier version, and waits until it has that version's level.
func startEarlier(t *testing.T, old earlierVersion, nodes int) *upgrade {
	t.Helper()
	c := harness.StartConfig(t, old.config(nodes))
	u := &upgrade{t: t, c: c, versions: map[string]string{}, restarts: map[string]int{}}
	for _, n := range c.Nodes {
		u.versions[n.Name] = old.binary
	}
	if old.level > 1 { // Every cluster starts at level 1.
		u.awaitLevel(old.level)
	}
	return u
}

// newUpgrade starts three nodes and a load.
func newUpgrade(t *testing.T, old earlierVersion) *upgrade {
	t.Helper()
	u := newIdleUpgrade(t, old)
	u.load = must(harness.StartLoad(t.Context(), harness.LoadConfig{
		Queue: "work", FanOut: []string{"work-1", "work-2"}, Priorities: 4, NackEvery: 23, Publishers: u.c.Nodes, Consumers: u.c.Nodes, Pause: time.Millisecond,
	}))(t)
	awaitProgress(t, u.load, 300)
	return u
}

// restart stops a node gracefully and starts it with the given binary.
func (u *upgrade) restart(n *harness.Node, binary string) {
	u.t.Helper()
	u.restarts[n.Name]++
	check(u.t, n.Terminate(within(u.t, 25*time.Second)))
	n.Use(binary)
	u.versions[n.Name] = binary
	check(u.t, n.Start())
	check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), n))
}

// checkProgress checks that the load makes progress and that all nodes have the same digest,
// whichever version they run.
func (u *upgrade) checkProgress() {
	u.t.Helper()
	awaitProgress(u.t, u.load, 300)
	check(u.t, u.c.AwaitEqualDigests(within(u.t, 60*time.Second)))
}

// electVersion kills leaders until a node that runs the given binary leads.
func (u *upgrade) electVersion(binary string) {
	u.t.Helper()
	for range 20 {
		leader := must(u.c.AwaitLeader(within(u.t, 30*time.Second)))(u.t)
		if u.versions[leader.Name] == binary {
			return
		}
		leader.Kill()
		u.restarts[leader.Name]++
		must(u.c.AwaitLeader(within(u.t, 30*time.Second), leader))(u.t)
		awaitProgress(u.t, u.load, 100)
		check(u.t, leader.Start())
		check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), leader))
	}
	u.t.Fatalf("no node running %s became the leader in 20 elections", binary)
}

// finish drains the load. No message may be lost, and clients may have been disconnected only from
// nodes that were stopped.
func (u *upgrade) finish() {
	u.t.Helper()
	u.load.StopPublishing()
	check(u.t, u.load.Drain(within(u.t, 90*time.Second)))
	check(u.t, u.c.AwaitEqualDigests(within(u.t, 60*time.Second)))
	seen := map[string]int{}
	for _, d := range u.load.Ledger.Disconnects() {
		node, role, _ := strings.Cut(d, ": ")
		role, _, _ = strings.Cut(role, ":")
		if seen[node+" "+role]++; seen[node+" "+role] > u.restarts[node]*len([]string{"work-1", "work-2"}) {
			u.t.Errorf("a connection was lost although its node was not stopped: %s", d)
		}
	}
	checkLedger(u.t, u.load)
}

// level returns the cluster's feature level and each node's supported level, as n reports them.
func (u *upgrade) level(n *harness.Node) (level uint32, supported map[string]uint32) {
	u.t.Helper()
	st := must(n.Status(within(u.t, 10*time.Second)))(u.t)
	supported = map[string]uint32{}
	for _, s := range st.Nodes {
		supported[s.ID] = s.Supported
	}
	return st.FeatureLevel, supported
}

// awaitLevel waits until all nodes report the given feature level.
func (u *upgrade) awaitLevel(level uint32) {
	u.t.Helper()
	check(u.t, harness.Poll(within(u.t, 60*time.Second), func() error {
		for _, n := range u.c.Nodes {
			if st, err := n.Status(u.t.Context()); err != nil || st.FeatureLevel != level {
				return fmt.Errorf("%s reports feature level %d (error: %v), want %d", n.Name, st.FeatureLevel, err, level)
			}
		}
		return nil
	}))
}

// holdLevel sets the parameter feature_level_max, which keeps the cluster's feature level from
// rising above level. 0 removes the parameter.
func (u *upgrade) holdLevel(level uint32) {
	u.t.Helper()
	method, body := http.MethodPut, fmt.Sprintf(`{"name":"feature_level_max","value":%d}`, level)
	if level == 0 {
		method, body = http.MethodDelete, ""
	}
	if status, text := request(u.t, u.c.Nodes[0], method, "/api/global-parameters/feature_level_max", body); status/100 != 2 {
		u.t.Fatalf("%s of the parameter feature_level_max = %d %s, want success", method, status, text)
	}
}

// checkLevelStays checks that the feature level stays the same for four seconds, in which the
// leader has several opportunities to raise it.
func (u *upgrade) checkLevelStays(level uint32) {
	u.t.Helper()
	until := time.Now().Add(4 * time.Second)
	check(u.t, harness.Poll(within(u.t, 30*time.Second), func() error {
		st, err := u.c.Nodes[0].Status(u.t.Context())
		if err == nil && st.FeatureLevel != level && st.FeatureLevel != 0 {
			u.t.Fatalf("feature level = %d, want %d", st.FeatureLevel, level)
		}
		if time.Now().Before(until) {
			return fmt.Errorf("the observation period is not over yet")
		}
		return err
	}))
}

// TestHAUpgradeRolling upgrades three nodes one by one under load. Each node starts with a snapshot
// and later log entries from the earlier version. Both have level6Data, and the mixed cluster
// stores more of it.
func TestHAUpgradeRolling(t *testing.T) { withEarlier(t, 1, upgradeRolling) }

func upgradeRolling(t *testing.T, old earlierVersion) {
	u := newUpgrade(t, old)
	data := newLevel6Data(t, old)
	data.store(u.c.Nodes[0], "snapshot")
	publishBacklog(t, u.c)
	fillLog(t, u.c)
	if data.isSupported {
		for _, n := range u.c.Nodes {
			replaceSnapshots(t, n)
		}
	}
	data.store(u.c.Nodes[0], "log")
	prepareCounts(t, u.c.Nodes[0])
	for i, n := range u.c.Nodes {
		u.restart(n, harness.Binary(t))
		if i == 0 {
			data.store(n, "mixed")
		}
		u.checkProgress()
	}
	u.awaitLevel(currentLevel)
	if level, supported := u.level(u.c.Nodes[1]); supported["n1"] != level || supported["n3"] != level {
		t.Errorf("feature level = %d, supported levels = %v; want n1 and n3 to support exactly that level", level, supported)
	}
	data.finish(u.c.Nodes[0])
	u.checkProgress()
	u.finish()
	verifyCounts(t, u.c.Nodes[2])
	awaitOffloaded(t, u.c.Nodes[2])
	wantBacklog(t, u.c.Nodes[2])
}

// TestHAUpgradeMixed runs a mixed cluster under leaders of both versions, kills nodes, and finally
// downgrades to the earlier version.
func TestHAUpgradeMixed(t *testing.T) { withEarlier(t, 1, upgradeMixed) }

func upgradeMixed(t *testing.T, old earlierVersion) {
	now := harness.Binary(t)
	u := newUpgrade(t, old)
	publishBacklog(t, u.c)
	u.restart(u.c.Nodes[0], now)
	for _, binary := range []string{now, old.binary, now, old.binary} {
		u.electVersion(binary)
		u.checkProgress()
		for _, n := range u.c.Nodes { // the cluster must survive the loss of any node
			n.Kill()
			u.restarts[n.Name]++
			awaitProgress(t, u.load, 100)
			check(t, n.Start())
			check(t, u.c.AwaitReady(within(t, 60*time.Second), n))
		}
		u.checkProgress()
	}
	u.holdLevel(old.level)
	u.restart(u.c.Nodes[1], now)
	u.checkProgress()
	u.restart(u.c.Nodes[2], now)
	u.checkLevelStays(old.level)
	u.checkProgress()
	fillLog(t, u.c)               // the earlier version must be able to read these snapshots
	for _, n := range u.c.Nodes { // the level was not raised, so a downgrade works
		u.restart(n, old.binary)
		u.checkProgress()
	}
	u.finish()
	wantBacklog(t, u.c.Nodes[0])
}

// TestHAUpgradeNextLevel checks that the feature level rises only when all nodes support it and no
// operator holds it. Its features must be refused until then. Afterward, older versions must refuse
// to start without harming the data.
func TestHAUpgradeNextLevel(t *testing.T) { withEarlier(t, 1, upgradeNextLevel) }

func upgradeNextLevel(t *testing.T, old earlierVersion) {
	next := must(nextBinary())(t)
	u := newUpgrade(t, old)
	nodes := u.c.Nodes
	u.holdLevel(old.level)
	u.restart(nodes[0], next)
	u.checkLevelStays(old.level)
	u.checkNoteRefused(nodes[0])
	u.restart(nodes[1], next)
	u.checkLevelStays(old.level)
	u.checkProgress()
	u.restart(nodes[2], next)
	u.checkLevelStays(old.level) // all nodes support the next level, but it is on hold
	u.checkNoteRefused(nodes[2])
	u.checkProgress()
	u.holdLevel(0)
	u.awaitLevel(currentLevel + 1)
	if status, text := request(t, nodes[1], http.MethodPut, "/api/notes/n", `{"text":"hello"}`); status/100 != 2 {
		t.Fatalf("creating a note after the feature level rose = %d %s, want success", status, text)
	}
	u.checkProgress()
	for _, n := range nodes {
		u.restart(n, next)
	}
	u.checkProgress()
	u.checkTooOld(nodes[1], harness.Binary(t), next, fmt.Sprintf("supports levels only up to %d", currentLevel))
	u.checkTooOld(nodes[2], old.binary, next, old.tooOld)
	if status, text := request(t, nodes[2], http.MethodGet, "/api/notes/n", ""); status != http.StatusOK || !strings.Contains(text, "hello") {
		t.Errorf("GET of the note = %d %s, want status 200 and its text", status, text)
	}
	u.finish()
}

// checkNoteRefused checks that creating a note, the feature of the next level, is refused because
// of the level.
func (u *upgrade) checkNoteRefused(n *harness.Node) {
	u.t.Helper()
	status, text := request(u.t, n, http.MethodPut, "/api/notes/early", `{"text":"x"}`)
	if status != http.StatusConflict || !strings.Contains(text, "until all nodes of the cluster run version") {
		u.t.Errorf("creating a note before the feature level rose = %d %s, want status 409 because of the level", status, text)
	}
}

// checkTooOld starts a node with a binary that does not support the cluster's level. The node must
// exit and log why, with and without the level file in its data directory. With the right binary,
// it must rejoin.
func (u *upgrade) checkTooOld(n *harness.Node, binary, right, why string) {
	u.t.Helper()
	u.restarts[n.Name]++
	check(u.t, n.Terminate(within(u.t, 25*time.Second)))
	for _, noted := range []bool{true, false} {
		if !noted { // as after a crash before the level was recorded
			check(u.t, os.RemoveAll(filepath.Join(n.Dir, "level")))
		}
		n.Use(binary)
		check(u.t, n.Start())
		check(u.t, harness.Poll(within(u.t, 60*time.Second), func() error {
			if n.Running() {
				return fmt.Errorf("%s is still running with a binary that does not support the feature level", n.Name)
			}
			return nil
		}))
		if tail := n.LogTail(200); !strings.Contains(tail, why) {
			u.t.Errorf("%s did not log why it exited:\n%s", n.Name, tail)
		}
	}
	n.Use(right)
	check(u.t, n.Start())
	check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), n))
	u.checkProgress()
}
