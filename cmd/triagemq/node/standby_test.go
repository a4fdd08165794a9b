package node

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/replicated"
)

// downStore is a storage that fails every request with which a backup can begin.
type downStore struct{ backup.Store }

var errStoreDown = errors.New("the storage is down")

func (downStore) List(context.Context, string, func(backup.Object)) error { return errStoreDown }

func (downStore) Begin(context.Context, string) (backup.Upload, error) {
	return backup.Upload{}, errStoreDown
}

// openInSite opens a node that is named after its site, and that tries to take backups.
func openInSite(t *testing.T, site string, adjust func(*Config)) *Node {
	const free = "127.0.0.1:0"
	cfg := Default()
	cfg.NodeID, cfg.Site, cfg.DataDir, cfg.LogLevel = site, site, filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr = free, free, free, free
	cfg.DiskFreeLow, cfg.CheapDefaultPass = 0, true
	cfg.Backups = BackupConfig{
		To: "s3://bucket/prefix", Every: time.Second,
		OpenStore:       func(context.Context, string, string) (backup.Store, error) { return downStore{}, nil },
		ParseRecipients: func([]string) (none backup.Encryption, _ error) { return none, nil },
	}
	adjust(&cfg)
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close(context.Background()) })
	return n
}

func awaitNode(t *testing.T, n *Node, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(2 * time.Minute)
	for !ok() {
		select {
		case <-tick.C:
		case <-n.Failed():
			t.Fatalf("the node failed before %s: %v", what, n.Failure())
		case <-timeout:
			t.Fatalf("timed out before %s", what)
		}
	}
}

// TestDutiesFollowTheActiveSite checks the definitions and the scheduled backups of a standby,
// before and after a switch.
func TestDutiesFollowTheActiveSite(t *testing.T) {
	t.Parallel()
	east := openInSite(t, "east", func(*Config) {})
	west := openInSite(t, "west", func(cfg *Config) {
		cfg.Join, cfg.LoadDefinitions = []string{east.group.GossipAddr()}, t.TempDir()
		write(t, filepath.Join(cfg.LoadDefinitions, "1.json"), `{"vhosts":[{"name":"new"}]}`)
		write(t, filepath.Join(cfg.LoadDefinitions, "2.json"), `{"queues":[{"name":"q","vhost":"missing"}]}`)
	})
	triedBackup := func(n *Node) bool { return n.backups.scheduler.Status().Failure.Count > 0 }
	awaitNode(t, west, "west became a standby", func() bool { return west.isStandby() && west.broker.CaughtUp() == nil })
	awaitNode(t, east, "east tried a backup", func() bool { return triedBackup(east) })
	if triedBackup(west) {
		t.Error("the standby tried a backup")
	}
	if _, exists := east.broker.VHost("new"); exists {
		t.Error("the standby imported its definitions")
	}

	awaitNode(t, west, "west served clients", func() bool {
		// A busy machine can make the cluster refuse or undo a switch.
		_ = east.broker.BeginSwitch(t.Context(), replicated.SwitchRequest{To: "west", Timeout: time.Minute})
		return backupNode{west}.IsReady()
	})
	if _, exists := west.broker.VHost("new"); !exists {
		t.Error("west did not import the valid definitions after the switch")
	}
	awaitNode(t, east, "east became a standby", east.isStandby)
	if failure := east.backupStatus().Failure; failure.Count > 0 {
		t.Errorf("the new standby still reports the failed backup %+v", failure)
	}

	if _, err := west.broker.SetFence(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	awaitNode(t, west, "the fence stopped the backups", func() bool { return !backupNode{west}.IsReady() })
}
