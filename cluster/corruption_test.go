package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cluster/datadir"
)

// corruptions lists the ways in which a disk or a person can corrupt a file.
var corruptions = map[string]func(path string, content []byte) error{
	"flip at the start":          func(path string, b []byte) error { return flip(path, b, 0.01) },
	"flip in the middle":         func(path string, b []byte) error { return flip(path, b, 0.5) },
	"garbage":                    func(path string, b []byte) error { return os.WriteFile(path, garbage(b), 0o600) },
	"cut in the middle":          func(path string, b []byte) error { return os.Truncate(path, int64(len(b)/2)) },
	"emptied":                    func(path string, b []byte) error { return os.Truncate(path, 0) },
	"deleted":                    func(path string, b []byte) error { return os.Remove(path) },
	"deleted with its directory": func(path string, b []byte) error { return os.RemoveAll(filepath.Dir(path)) },
}

// flip writes b to path with one bit flipped. at is the position as a fraction of the length.
func flip(path string, b []byte, at float64) error {
	b = slices.Clone(b)
	b[int(float64(len(b)-1)*at)] ^= 0x10
	return os.WriteFile(path, b, 0o600)
}

// garbage returns a copy of b with the first 64 KiB inverted.
func garbage(b []byte) []byte {
	b = slices.Clone(b)
	for i := range b[:min(len(b), 64<<10)] {
		b[i] ^= 0xff
	}
	return b
}

// populatedDataDir creates the data directory of a single node with two snapshots and several log
// segments. It returns the node's configuration and the payloads that it has applied.
func populatedDataDir(t *testing.T, trailingBytes int64) (cfg Config, payloads []string) {
	t.Helper()
	c := newCluster(t, 1, func(cfg *Config) {
		cfg.LogSegmentBytes, cfg.TrailingBytes, cfg.OnDamage = 256<<10, trailingBytes, DamageRefuse
		cfg.DiskFreeLowBytes = 0 // The reserve file would make each copy of the directory slow.
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	}).start()
	x := c.leader()
	for range 2 {
		payloads = append(payloads, x.fill(4)...)
		if err := x.group.takeSnapshot(); err != nil {
			t.Fatal(err)
		}
	}
	payloads = append(payloads, x.fill(4)...)
	if _, err := x.group.NextBoot(); err != nil {
		t.Fatal(err)
	}
	x.stop()
	return x.cfg, payloads
}

// TestDamageIsNeverSilent applies every corruption to every file of a data directory. The node must
// either start with everything that was confirmed, or refuse every start with advice on what to do.
// It must never panic.
func TestDamageIsNeverSilent(t *testing.T) {
	t.Parallel()
	cfg, payloads := populatedDataDir(t, 1<<30)
	for _, file := range []string{"identity.json", "boot", "stable.bolt", "log/durable-index", "log/wal-meta.db", "log/*.wal", "snapshots/*/*"} {
		corruptAll(t, cfg, file, payloads)
	}
	cfg, payloads = populatedDataDir(t, 0) // the log does not reach back to the older snapshot
	corruptAll(t, cfg, "snapshots/*/*", payloads)
}

// corruptAll applies every corruption to each matching file. Of the log segments, it uses only the
// first and the last.
func corruptAll(t *testing.T, cfg Config, pattern string, payloads []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(cfg.DataDir, pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no file to corrupt that matches %s (error: %v)", pattern, err)
	}
	if pattern == "log/*.wal" {
		files = []string{files[0], files[len(files)-1]}
	}
	for _, path := range files {
		file, _ := filepath.Rel(cfg.DataDir, path)
		for corruption := range corruptions {
			if corruption == "deleted with its directory" && !strings.Contains(file, "/") {
				continue // nothing would show that the node had existed
			}
			t.Run(file+" "+corruption, func(t *testing.T) {
				t.Parallel()
				openCorrupted(t, cfg, file, corruption, payloads)
			})
		}
	}
}

// openCorrupted corrupts one file in a copy of the data directory. The node must then either start
// with all payloads, or refuse to start twice in a row.
func openCorrupted(t *testing.T, cfg Config, file, corruption string, payloads []string) {
	cfg = copyDataDir(t, cfg)
	path := filepath.Join(cfg.DataDir, file)
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := corruptions[corruption](path, content); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		x := &testNode{t: t, name: "n1", cfg: cfg, machine: newTestMachine()}
		x.group, err = Open(cfg, x.machine)
		if err == nil {
			x.awaitApplied(payloads...)
			x.stop()
			return
		}
		if !errors.Is(err, datadir.ErrDamaged) || !strings.Contains(err.Error(), "move it aside") {
			t.Errorf("Open() = %v, want ErrDamaged with the advice to move the directory aside", err)
		}
		// A failed Open can keep files open until the process exits, so use another copy.
		cfg = copyDataDir(t, cfg)
	}
}

// copyDataDir copies the data directory and returns a configuration for the copy.
func copyDataDir(t *testing.T, cfg Config) Config {
	original := cfg.DataDir
	cfg.DataDir = filepath.Join(t.TempDir(), "n1")
	cfg.PeerAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Fatal = func(err error) { t.Errorf("unexpected fatal error: %v", err) }
	if err := os.CopyFS(cfg.DataDir, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestCorruptNodeRejoinsAsANewServer checks that a node whose cluster has a leader quarantines its
// data directory, keeps only two such directories, and does not bootstrap.
func TestCorruptNodeRejoinsAsANewServer(t *testing.T) {
	t.Parallel()
	// The long StableFor keeps the other node the only voter.
	other := newCluster(t, 1, func(cfg *Config) { cfg.StableFor = time.Hour }).start().leader()
	cfg := memberDataDir(t, other)
	seen := map[string]bool{}
	for range 4 {
		if err := os.Remove(filepath.Join(cfg.DataDir, "stable.bolt")); err != nil {
			t.Fatal(err)
		}
		g, err := Open(cfg, newTestMachine())
		if err != nil {
			t.Fatal(err)
		}
		if id, _ := g.dir.Identity(); seen[id.Server] || id.Drawn || !id.Rejoins || id.Voted || id.Cluster != other.group.Cluster() {
			t.Errorf("identity after the quarantine = %+v, want a new server that rejoins the same cluster and has neither bootstrapped nor voted", id)
		}
		seen[g.Self()] = true
		if err := g.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}
	if kept, _ := filepath.Glob(filepath.Join(cfg.DataDir, "damaged-*")); len(kept) != 2 {
		t.Errorf("%d quarantined directories remain, want 2: %v", len(kept), kept)
	}
}

// TestLastVoterIsNotQuarantined checks that a reachable node without a leader is not enough for a
// quarantine, because that node has no state to offer.
func TestLastVoterIsNotQuarantined(t *testing.T) {
	t.Parallel() // it waits for the full quarantineLeaderTimeout
	waiting := testConfig(t, "n2")
	waiting.Join, waiting.BootstrapExpect = []string{freeAddr(t)}, 0
	other := &testNode{t: t, name: "n2", cfg: waiting}
	other.start()
	defer other.stop()
	cfg := memberDataDir(t, other)
	if err := os.Remove(filepath.Join(cfg.DataDir, "stable.bolt")); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(cfg, newTestMachine()); !errors.Is(err, datadir.ErrDamaged) || !strings.Contains(err.Error(), "no leader") {
		t.Errorf("Open() = %v, want ErrDamaged that mentions \"no leader\"", err)
	}
	if kept, _ := filepath.Glob(filepath.Join(cfg.DataDir, "damaged-*")); len(kept) != 0 {
		t.Errorf("quarantine directories = %v, want none", kept)
	}
}

// memberDataDir returns the configuration of a populated node that has other in its join list, and
// that has other's cluster ID if there is one.
func memberDataDir(t *testing.T, other *testNode) Config {
	cfg, _ := populatedDataDir(t, 0)
	cfg.OnDamage, cfg.Join, cfg.BootstrapExpect = DamageRejoin, []string{other.group.GossipAddr()}, 1
	id, err := datadir.ReadIdentity(cfg.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	if cluster := other.group.Cluster(); cluster != "" {
		id.Cluster = cluster
	}
	if err := datadir.WriteJSON(filepath.Join(cfg.DataDir, "identity.json"), id); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestMissingFilesAreDetected deletes files from the data directory of a node that has committed
// entries. The node must not start as if it were new.
func TestMissingFilesAreDetected(t *testing.T) {
	t.Parallel()
	for _, part := range []string{"log", "stable.bolt", "snapshots", "log/durable-index"} {
		t.Run(part, func(t *testing.T) {
			c := newCluster(t, 1, nil).start()
			x := c.leader()
			x.awaitApplied(x.send(x.openStream(), 1, 5)...)
			x.stop()
			if err := os.RemoveAll(filepath.Join(x.cfg.DataDir, part)); err != nil {
				t.Fatal(err)
			}
			_, err := Open(x.cfg, newTestMachine())
			if !errors.Is(err, datadir.ErrDamaged) || !strings.Contains(err.Error(), part) {
				t.Errorf("Open() without %s = %v, want ErrDamaged that names the missing file", part, err)
			}
		})
	}
}

// TestCorruptNodeLooksForALeaderOnlyIfItKnowsAnAddress has no other node running.
func TestCorruptNodeLooksForALeaderOnlyIfItKnowsAnAddress(t *testing.T) {
	addr := pipeAddr("e2", 2)
	for name, test := range map[string]struct {
		flag             []string
		fromRejoin, want string
	}{
		"no address":               {nil, "", "without --join there is no node"},
		"an address in --join":     {[]string{addr}, "", "no leader is reachable"},
		"an address from a rejoin": {nil, addr, "no leader is reachable"},
	} {
		withPipeCluster(t, "E1 E2", func(t *testing.T, c *pipeCluster) {
			x := c.prepare("e1")
			x.cfg.DataDir, x.cfg.Join, x.identity.Join = t.TempDir(), test.flag, test.fromRejoin
			mustSucceed(t, datadir.WriteJSON(x.file("identity.json"), x.identity))
			err := quarantineIfUnusable(&x.cfg, datadir.ErrDamaged)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: quarantineIfUnusable() = %v, want %q", name, err, test.want)
			}
		})
	}
}
