//go:build ha

package system

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeStoredData opens data that a released version has stored: the data directory of a
// node that was stopped or killed, and a backup. Each has definitions, a backlog and unfinished
// tasks (see splitTask). From feature level 4 on, it also has keys and streams (see tenant).
// From level 6 on, it has level6Data.
func TestHAUpgradeStoredData(t *testing.T) {
	withEarlier(t, feature.LevelExactlyOnce, func(t *testing.T, old earlierVersion) {
		t.Run("stopped", func(t *testing.T) {
			t.Parallel()
			d := storeData(t, old)
			check(t, d.c.Terminate(within(t, 25*time.Second)))
			d.wantNoLaterSnapshot()
			d.wantIn(startCurrentVersion(t, d.c))
			d.level6.finish(d.c.Nodes[0])
		})
		t.Run("killed", func(t *testing.T) {
			t.Parallel()
			d := storeData(t, old)
			d.c.Nodes[0].Kill()
			d.wantNoLaterSnapshot()
			d.wantIn(startCurrentVersion(t, d.c))
			d.level6.finish(d.c.Nodes[0])
		})
		t.Run("backup", func(t *testing.T) {
			t.Parallel()
			d := storeData(t, old)
			restored := restoreWith(t, d.c, old.binary, harness.Binary(t))
			d.wantIn(restored)
			d.level6.finishRestored(restored.Nodes[0])
		})
	})
}

// storedData is what a single node of an earlier version has stored.
type storedData struct {
	t           *testing.T
	c           *harness.Cluster
	finishTasks []func(*harness.Node)
	tenants     []*tenant
	level6      *level6Data
	definitions storedDefinitions
	snapshots   []string // those that existed before the part for the log was stored
}

// storeData starts a node, and stores each kind of data both before and after a snapshot.
func storeData(t *testing.T, old earlierVersion) *storedData {
	d := &storedData{t: t, c: startEarlier(t, old, 1).c, level6: newLevel6Data(t, old)}
	n := d.c.Nodes[0]
	store := func(prefix string) {
		d.finishTasks = append(d.finishTasks, beginTasks(t, n, prefix, old.level))
		if old.level >= feature.Level4 {
			d.tenants = append(d.tenants, newTenant(t, n, prefix))
		}
		d.level6.store(n, prefix)
	}
	store("snapshot")
	publishBacklog(t, d.c)
	fillLog(t, d.c)
	replaceSnapshots(t, n)
	if old.level >= feature.Level3 {
		awaitOffloaded(t, n)
	}
	d.snapshots = completeSnapshots(t, n)
	store("log")
	fillForBackup(t, n)
	d.definitions = define(t, n)
	return d
}

// replaceSnapshots replaces both snapshots that a node keeps. After fillLog, the node may otherwise
// take one by itself to free memory or disk space. That snapshot could include the data that the
// test stores next, which should be replayed from the log.
func replaceSnapshots(t *testing.T, n *harness.Node) {
	t.Helper()
	for range 2 {
		check(t, harness.Declare(n, "unused", nil)) // A new snapshot needs a new log entry.
		check(t, n.TakeSnapshot(within(t, time.Minute)))
	}
}

func completeSnapshots(t *testing.T, n *harness.Node) []string {
	return must(filepath.Glob(filepath.Join(n.Dir, "snapshots", "*[0-9]")))(t)
}

// wantNoLaterSnapshot checks that the next start has to replay the second part of the data.
func (d *storedData) wantNoLaterSnapshot() {
	d.t.Helper()
	for _, path := range completeSnapshots(d.t, d.c.Nodes[0]) {
		if !slices.Contains(d.snapshots, path) {
			d.t.Errorf("the snapshot %s may include data that should be only in the log", path)
		}
	}
}

// wantIn checks the data in a cluster of the current version, except for the level6Data.
func (d *storedData) wantIn(c *harness.Cluster) {
	t, n := d.t, c.Nodes[0]
	check(t, c.AwaitReady(within(t, 60*time.Second)))
	(&upgrade{t: t, c: c}).awaitLevel(currentLevel)
	if after := definitionsOf(t, n); !reflect.DeepEqual(d.definitions, after) {
		t.Errorf("the upgrade changed the definitions from\n%+v\nto\n%+v", d.definitions, after)
	}
	wantUsageCounted(t, c.Nodes, d.tenants...)
	for _, v := range d.tenants {
		v.wantStored(n)
		v.wantQuotaEnforced(n)
	}
	for _, finish := range d.finishTasks {
		finish(n)
	}
	wantBacklog(t, n)
	expectRestored(t, n)
}

// TestHAUpgradeHeldData checks that a released version opens what the current one has stored while
// the feature level was held: a data directory with a snapshot and a log, and a backup.
func TestHAUpgradeHeldData(t *testing.T) { withEarlier(t, feature.Level4, upgradeHeldData) }

func upgradeHeldData(t *testing.T, old earlierVersion) {
	u, now := startEarlier(t, old, 1), harness.Binary(t)
	c, n := u.c, u.c.Nodes[0]
	u.holdLevel(old.level)
	u.restart(n, now)
	data := newLevel6Data(t, old)
	data.store(n, "snapshot")
	inSnapshot := newTenant(t, n, "snapshot")
	publishBacklog(t, c)
	fillLog(t, c)
	replaceSnapshots(t, n)
	awaitOffloaded(t, n)
	data.store(n, "log")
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
	data.finish(n)
	data.finishRestored(restored.Nodes[0])
}

func startCurrentVersion(t *testing.T, c *harness.Cluster) *harness.Cluster {
	c.Nodes[0].Use(harness.Binary(t))
	check(t, c.Nodes[0].Start())
	return c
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
	return harness.StartConfig(t, harness.Config{Binary: to, Dir: dir, Nodes: 1, Kafka: c.Nodes[0].Kafka != ""})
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
