//go:build ha

package system

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeStoredData opens data that a released version has stored: the data directory of a
// node that was stopped or killed, and a backup. Each has definitions, a backlog and unfinished
// tasks (see splitTask). From feature level 4 on, it also has keys and streams (see tenant).
func TestHAUpgradeStoredData(t *testing.T) {
	withEarlier(t, feature.LevelExactlyOnce, func(t *testing.T, old earlierVersion) {
		for name, reopen := range map[string]func(*testing.T, *harness.Cluster, earlierVersion) *harness.Cluster{
			"stopped": func(t *testing.T, c *harness.Cluster, _ earlierVersion) *harness.Cluster {
				check(t, c.Terminate(within(t, 25*time.Second)))
				return startCurrentVersion(t, c)
			},
			"killed": func(t *testing.T, c *harness.Cluster, _ earlierVersion) *harness.Cluster {
				c.Nodes[0].Kill()
				return startCurrentVersion(t, c)
			},
			"backup": restoreBackup,
		} {
			t.Run(name, func(t *testing.T) {
				c := harness.StartBinary(t, old.binary, 1)
				n := c.Nodes[0]
				finishEarly := beginTasks(t, n, "snapshot", old.level)
				var tenants []*tenant
				if old.level >= feature.Level4 {
					(&upgrade{t: t, c: c}).awaitLevel(old.level)
					tenants = append(tenants, newTenant(t, n, "snapshot"))
				}
				publishBacklog(t, c)
				fillLog(t, c)
				if old.level >= feature.Level3 {
					awaitOffloaded(t, n)
				}
				finishLate := beginTasks(t, n, "log", old.level)
				if old.level >= feature.Level4 {
					tenants = append(tenants, newTenant(t, n, "log"))
				}
				fillForBackup(t, n)
				before := define(t, n)

				u := &upgrade{t: t, c: reopen(t, c, old)}
				check(t, u.c.AwaitReady(within(t, 60*time.Second)))
				u.awaitLevel(currentLevel)
				n = u.c.Nodes[0]
				if after := definitionsOf(t, n); !reflect.DeepEqual(before, after) {
					t.Errorf("the upgrade changed the definitions from\n%+v\nto\n%+v", before, after)
				}
				wantUsageCounted(t, u.c.Nodes, tenants...)
				for _, v := range tenants {
					v.wantStored(n)
					v.wantQuotaEnforced(n)
				}
				finishEarly(n)
				finishLate(n)
				wantBacklog(t, n)
				expectRestored(t, n)
			})
		}
	})
}

// TestHAUpgradeHeldData checks that a released version opens what the current one has stored while
// the feature level was held: a data directory with a snapshot and a log, and a backup.
func TestHAUpgradeHeldData(t *testing.T) { withEarlier(t, feature.Level4, upgradeHeldData) }

func upgradeHeldData(t *testing.T, old earlierVersion) {
	c, now := harness.StartBinary(t, old.binary, 1), harness.Binary(t)
	u := &upgrade{t: t, c: c, versions: map[string]string{}, restarts: map[string]int{}}
	n := c.Nodes[0]
	u.awaitLevel(old.level)
	u.holdLevel(old.level)
	u.restart(n, now)
	inSnapshot := newTenant(t, n, "snapshot")
	publishBacklog(t, c)
	fillLog(t, c)
	awaitOffloaded(t, n)
	inLog := newTenant(t, n, "log")
	before := define(t, n)
	restored := restoreWith(t, c, now, old.binary)
	u.restart(n, old.binary)
	for _, n := range []*harness.Node{n, restored.Nodes[0]} {
		if after := definitionsOf(t, n); !reflect.DeepEqual(before, after) {
			t.Errorf("the downgrade changed the definitions from\n%+v\nto\n%+v", before, after)
		}
		for _, v := range []*tenant{inSnapshot, inLog} {
			v.wantStored(n)
			v.drainOrdered(n)
		}
		wantBacklog(t, n)
	}
}

func startCurrentVersion(t *testing.T, c *harness.Cluster) *harness.Cluster {
	c.Nodes[0].Use(harness.Binary(t))
	check(t, c.Nodes[0].Start())
	return c
}

// restoreBackup takes a backup with the earlier version, and restores it as a new cluster that runs
// the current version.
func restoreBackup(t *testing.T, c *harness.Cluster, old earlierVersion) *harness.Cluster {
	return restoreWith(t, c, old.binary, harness.Binary(t))
}

// restoreWith takes a backup with the binary from, and restores it as a new cluster that runs the
// binary to.
func restoreWith(t *testing.T, c *harness.Cluster, from, to string) *harness.Cluster {
	file, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	run := func(binary string, args ...string) string {
		out, err := exec.CommandContext(t.Context(), binary, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v failed: %v\n%s", binary, args, err, out)
		}
		return string(out)
	}
	run(from, "backup", "--to", file, "--url", "http://"+c.Nodes[0].HTTP)
	run(to, "backup", "verify", file)
	out := run(to, "restore", "--from", file, "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
	if !strings.Contains(out, " messages") {
		t.Fatalf("the restore printed %q, want a number of messages", out)
	}
	return harness.StartConfig(t, harness.Config{Binary: to, Dir: dir, Nodes: 1})
}

// storedDefinitions are the parts of the exported definitions that an upgrade must not change.
type storedDefinitions struct {
	Users []struct {
		Name string
		Hash string `json:"password_hash"`
	}
	VHosts                                     []struct{ Name string }
	Permissions, Policies, Exchanges, Bindings []map[string]any
}

// define adds a virtual host with a user and a policy, and returns all definitions.
func define(t *testing.T, n *harness.Node) storedDefinitions {
	t.Helper()
	for _, put := range [][2]string{
		{"vhosts/shop", `{}`},
		{"users/ada", `{"password":"a long password","tags":"management"}`},
		{"permissions/shop/ada", `{"configure":"^ada","write":".*","read":".*"}`},
		{"policies/shop/short", `{"pattern":"^ada","apply-to":"queues","definition":{"max-length":5}}`},
	} {
		if status, text := request(t, n, http.MethodPut, "/api/"+put[0], put[1]); status/100 != 2 {
			t.Fatalf("PUT %s = %d %s, want success", put[0], status, text)
		}
	}
	return definitionsOf(t, n)
}

func definitionsOf(t *testing.T, n *harness.Node) (d storedDefinitions) {
	t.Helper()
	status, text := request(t, n, http.MethodGet, "/api/definitions", "")
	if status != http.StatusOK {
		t.Fatalf("GET /api/definitions = %d %s, want status 200", status, text)
	}
	check(t, json.Unmarshal([]byte(text), &d))
	return d
}
