//go:build ha

package system

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// earlierVersions are those that the present one must run beside, in one cluster and on one data folder. One goes when it is no longer supported, and not otherwise.
var earlierVersions = []earlierVersion{
	{commit: "85765cad40f29c6534382403c326f29a2ad65011", level: 1, tooOld: "supports up to 1"}, // the last one before programs told each other of levels
	{commit: "b05b7efe7b483fa08f2578574069cc710bd29115", level: 2, tooOld: "knows levels up to 2"},
	{commit: "18d4f6fbd5cc5436d2c7cbc59955c3a5ec39c8ea", level: 3, tooOld: "knows levels up to 3"},
}

type earlierVersion struct {
	commit string
	level  uint32 // the newest feature level that it knows
	tooOld string // what it says of a newer one
	binary string
}

// presentLevel is the newest feature level of the present program.
const presentLevel = feature.LevelMax

// withEarlier runs a test with each earlier version that knows the feature level. It skips a
// version whose commit is missing, as in a shallow clone.
func withEarlier(t *testing.T, level uint32, test func(t *testing.T, old earlierVersion)) {
	for _, old := range earlierVersions {
		if old.level < level {
			continue
		}
		t.Run(old.commit[:7], func(t *testing.T) {
			if err := exec.Command("git", "cat-file", "-e", old.commit+"^{commit}").Run(); err != nil {
				t.Skipf("the history does not reach back to it (a shallow clone?): %v", err)
			}
			old.binary = must(harness.BuildCommit(t.TempDir(), old.commit))(t)
			test(t, old)
		})
	}
}

// nextBinary is the present program with one more feature level.
var nextBinary = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "triagemq-next-")
	if err != nil {
		return "", err
	}
	return harness.Build(dir, "-tags", "nextlevel")
})

// upgrade is a cluster whose nodes change their programs under load.
type upgrade struct {
	t        *testing.T
	c        *harness.Cluster
	load     *harness.Load
	versions map[string]string // binary by node
	downs    map[string]int    // how often a node's clients had to come again
}

// newIdleUpgrade starts three nodes without a load.
func newIdleUpgrade(t *testing.T, binary string) *upgrade {
	t.Helper()
	c := harness.StartBinary(t, binary, 3)
	u := &upgrade{t: t, c: c, versions: map[string]string{}, downs: map[string]int{}}
	for _, n := range c.Nodes {
		u.versions[n.Name] = binary
	}
	return u
}

func newUpgrade(t *testing.T, binary string) *upgrade {
	t.Helper()
	u := newIdleUpgrade(t, binary)
	u.load = must(harness.StartLoad(t.Context(), harness.LoadConfig{
		Queue: "work", FanOut: []string{"work-1", "work-2"}, Priorities: 4, NackEvery: 23, Publishers: u.c.Nodes, Consumers: u.c.Nodes, Pause: time.Millisecond,
	}))(t)
	progress(t, u.load, 300)
	return u
}

// restart stops a node in an orderly way and starts it with a program, which may be the same.
func (u *upgrade) restart(n *harness.Node, binary string) {
	u.t.Helper()
	u.downs[n.Name]++
	check(u.t, n.Terminate(within(u.t, 25*time.Second)))
	n.Use(binary)
	u.versions[n.Name] = binary
	check(u.t, n.Start())
	check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), n))
}

// works checks that everybody makes progress and that all replicas hold the same state, whatever program computed it.
func (u *upgrade) works() {
	u.t.Helper()
	progress(u.t, u.load, 300)
	check(u.t, u.c.AwaitEqualDigests(within(u.t, 60*time.Second)))
}

// lead kills leaders until a node that runs this program leads.
func (u *upgrade) lead(binary string) {
	u.t.Helper()
	for range 20 {
		leader := must(u.c.AwaitLeader(within(u.t, 30*time.Second)))(u.t)
		if u.versions[leader.Name] == binary {
			return
		}
		leader.Kill()
		u.downs[leader.Name]++
		must(u.c.AwaitLeader(within(u.t, 30*time.Second), leader))(u.t)
		progress(u.t, u.load, 100)
		check(u.t, leader.Start())
		check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), leader))
	}
	u.t.Fatalf("no node with %s led", binary)
}

// finish drains and judges: nothing lost, and no connection ended that was not one to a node that was stopped.
func (u *upgrade) finish() {
	u.t.Helper()
	u.load.StopPublishing()
	check(u.t, u.load.Drain(within(u.t, 90*time.Second)))
	check(u.t, u.c.AwaitEqualDigests(within(u.t, 60*time.Second)))
	seen := map[string]int{}
	for _, d := range u.load.Ledger.Disconnects() {
		node, role, _ := strings.Cut(d, ": ")
		role, _, _ = strings.Cut(role, ":")
		if seen[node+" "+role]++; seen[node+" "+role] > u.downs[node]*len([]string{"work-1", "work-2"}) {
			u.t.Errorf("a connection ended though its node was not stopped: %s", d)
		}
	}
	judge(u.t, u.load)
}

// level is the feature level as a node tells it, and what it says of others.
func (u *upgrade) level(n *harness.Node) (level uint32, supported map[string]uint32) {
	u.t.Helper()
	st := must(n.Status(within(u.t, 10*time.Second)))(u.t)
	supported = map[string]uint32{}
	for _, s := range st.Nodes {
		supported[s.ID] = s.Supported
	}
	return st.FeatureLevel, supported
}

// awaitLevel waits until all nodes have applied up to a level.
func (u *upgrade) awaitLevel(level uint32) {
	u.t.Helper()
	check(u.t, harness.Poll(within(u.t, 60*time.Second), func() error {
		for _, n := range u.c.Nodes {
			if st, err := n.Status(u.t.Context()); err != nil || st.FeatureLevel != level {
				return fmt.Errorf("%s is at level %d, %v", n.Name, st.FeatureLevel, err)
			}
		}
		return nil
	}))
}

// hold keeps the level from rising above one, as operators do; 0 lets it rise.
func (u *upgrade) hold(level uint32) {
	u.t.Helper()
	method, body := http.MethodPut, fmt.Sprintf(`{"name":"feature_level_max","value":%d}`, level)
	if level == 0 {
		method, body = http.MethodDelete, ""
	}
	if status, text := request(u.t, u.c.Nodes[0], method, "/api/global-parameters/feature_level_max", body); status/100 != 2 {
		u.t.Fatalf("%s of the hold: %d %s", method, status, text)
	}
}

// stays checks that the level does not move while the leader looks at it several times.
func (u *upgrade) stays(level uint32) {
	u.t.Helper()
	until := time.Now().Add(4 * time.Second)
	check(u.t, harness.Poll(within(u.t, 30*time.Second), func() error {
		st, err := u.c.Nodes[0].Status(u.t.Context())
		if err == nil && st.FeatureLevel != level && st.FeatureLevel != 0 {
			u.t.Fatalf("the level is %d, want %d", st.FeatureLevel, level)
		}
		if time.Now().Before(until) {
			return fmt.Errorf("not over")
		}
		return err
	}))
}

// TestHAUpgradeRolling: three nodes of the earlier version, with a snapshot and a log behind it, are replaced one by one under load by the present version.
func TestHAUpgradeRolling(t *testing.T) { withEarlier(t, 1, upgradeRolling) }

func upgradeRolling(t *testing.T, old earlierVersion) {
	u := newUpgrade(t, old.binary)
	publishBacklog(t, u.c)
	fillLog(t, u.c)
	prepareCounts(t, u.c.Nodes[0])
	for _, n := range u.c.Nodes {
		u.restart(n, harness.Binary(t))
		u.works()
	}
	u.awaitLevel(presentLevel)
	if level, supported := u.level(u.c.Nodes[1]); supported["n1"] != level || supported["n3"] != level {
		t.Errorf("level %d, supported %v", level, supported)
	}
	u.works()
	u.finish()
	verifyCounts(t, u.c.Nodes[2])
	awaitInFiles(t, u.c.Nodes[2])
	wantBacklog(t, u.c.Nodes[2])
}

// TestHAUpgradeMixed: half-way, leaders of either version lead the other, nodes are killed, and the way back to the earlier version is open.
func TestHAUpgradeMixed(t *testing.T) { withEarlier(t, 1, upgradeMixed) }

func upgradeMixed(t *testing.T, old earlierVersion) {
	now := harness.Binary(t)
	u := newUpgrade(t, old.binary)
	publishBacklog(t, u.c)
	u.restart(u.c.Nodes[0], now)
	for _, binary := range []string{now, old.binary, now, old.binary} {
		u.lead(binary)
		u.works()
		for _, n := range u.c.Nodes { // any one may die
			n.Kill()
			u.downs[n.Name]++
			progress(t, u.load, 100)
			check(t, n.Start())
			check(t, u.c.AwaitReady(within(t, 60*time.Second), n))
		}
		u.works()
	}
	u.hold(old.level)
	u.restart(u.c.Nodes[1], now)
	u.works()
	u.restart(u.c.Nodes[2], now)
	u.stays(old.level)
	u.works()
	fillLog(t, u.c)               // for snapshots, which the earlier version must be able to read
	for _, n := range u.c.Nodes { // no level was raised: back again
		u.restart(n, old.binary)
		u.works()
	}
	u.finish()
	wantBacklog(t, u.c.Nodes[0])
}

// TestHAUpgradeNextLevel: the feature level rises after the last node runs a program that knows it, and not before; what it brings is refused until then; an
// operator can hold it; and from then on older programs refuse to start, without damage.
func TestHAUpgradeNextLevel(t *testing.T) { withEarlier(t, 1, upgradeNextLevel) }

func upgradeNextLevel(t *testing.T, old earlierVersion) {
	next := must(nextBinary())(t)
	u := newUpgrade(t, old.binary)
	nodes := u.c.Nodes
	u.hold(old.level)
	u.restart(nodes[0], next)
	u.stays(old.level)
	u.noteRefused(nodes[0])
	u.restart(nodes[1], next)
	u.stays(old.level)
	u.works()
	u.restart(nodes[2], next)
	u.stays(old.level) // held
	u.noteRefused(nodes[2])
	u.works()
	u.hold(0)
	u.awaitLevel(presentLevel + 1)
	if status, text := request(t, nodes[1], http.MethodPut, "/api/notes/n", `{"text":"hello"}`); status/100 != 2 {
		t.Fatalf("a command of the next level there: %d %s", status, text)
	}
	u.works()
	for _, n := range nodes {
		u.restart(n, next)
	}
	u.works()
	u.tooOld(nodes[1], harness.Binary(t), next, fmt.Sprintf("knows levels up to %d", presentLevel))
	u.tooOld(nodes[2], old.binary, next, old.tooOld)
	if status, text := request(t, nodes[2], http.MethodGet, "/api/notes/n", ""); status != http.StatusOK || !strings.Contains(text, "hello") {
		t.Errorf("the note: %d %s", status, text)
	}
	u.finish()
}

// noteRefused checks that what the next level brings is refused for that reason.
func (u *upgrade) noteRefused(n *harness.Node) {
	u.t.Helper()
	status, text := request(u.t, n, http.MethodPut, "/api/notes/early", `{"text":"x"}`)
	if status != http.StatusConflict || !strings.Contains(text, "until all nodes of the cluster run version") {
		u.t.Errorf("a command of the next level before its time: %d %s", status, text)
	}
}

// tooOld starts a node with a program that does not know the level: it ends by itself and says why, with and without the note in the data folder; with the right
// program it is a member again.
func (u *upgrade) tooOld(n *harness.Node, binary, right, why string) {
	u.t.Helper()
	u.downs[n.Name]++
	check(u.t, n.Terminate(within(u.t, 25*time.Second)))
	for _, noted := range []bool{true, false} {
		if !noted { // as after a kill between the entry and the note
			check(u.t, os.RemoveAll(filepath.Join(n.Dir, "level")))
		}
		n.Use(binary)
		check(u.t, n.Start())
		check(u.t, harness.Poll(within(u.t, 60*time.Second), func() error {
			if n.Running() {
				return fmt.Errorf("%s runs with a program that does not know the level", n.Name)
			}
			return nil
		}))
		if tail := n.LogTail(200); !strings.Contains(tail, why) {
			u.t.Errorf("%s does not say why it ended:\n%s", n.Name, tail)
		}
	}
	n.Use(right)
	check(u.t, n.Start())
	check(u.t, u.c.AwaitReady(within(u.t, 60*time.Second), n))
	u.works()
}
