package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
)

func TestFenceIsStoredOnceTheDiskAllows(t *testing.T) {
	dataDir := filepath.Join(t.TempDir(), "missing")
	cfg := Default()
	cfg.Logger = hclog.NewNullLogger()
	g := newGroup(cfg, newTestMachine())
	defer g.cancel()
	g.dir = datadir.StandIn(dataDir, datadir.Identity{Cluster: "c"})
	record := sites.Record{Cluster: "c", Serial: 1, Fence: &replicated.Fence{}}
	for attempt := range 2 {
		if g.adoptFence(record, false) == nil {
			t.Errorf("attempt %d: the node reports a fence that it has not stored", attempt)
		}
	}
	if g.Trouble().Fence == nil {
		t.Error("a node that cannot store its fence still serves")
	}
	mustSucceed(t, os.Mkdir(dataDir, 0o700))
	mustSucceed(t, g.adoptFence(record, false))
	if stored, err := readFence(dataDir, "c"); err != nil || stored.Fence == nil {
		t.Errorf("readFence() = %+v, %v; want the fence", stored, err)
	}
}

func TestRejoinMovesTheDataAsideOnce(t *testing.T) {
	cfg := Default()
	cfg.DataDir, cfg.Logger = t.TempDir(), hclog.NewNullLogger()
	old := datadir.Identity{Name: cfg.NodeID, Server: "n1-old", Cluster: "old"}
	successor := &replicated.Successor{Cluster: "new", Site: "west", Join: []string{"a:1", "b:2"}}
	record := sites.Record{Cluster: "old", Fence: &replicated.Fence{Successor: successor}}
	startWith := func(record sites.Record) datadir.Identity {
		t.Helper()
		mustSucceed(t, datadir.WriteJSON(filepath.Join(cfg.DataDir, fenceFile), record))
		mustSucceed(t, finishRejoin(&cfg))
		id, err := datadir.ReadIdentity(cfg.DataDir)
		mustSucceed(t, err)
		return id
	}
	mustSucceed(t, datadir.WriteJSON(filepath.Join(cfg.DataDir, "identity.json"), old))
	mustSucceed(t, os.Mkdir(filepath.Join(cfg.DataDir, "log"), 0o700))
	if id := startWith(record); id != old {
		t.Fatalf("a fenced node became %+v without a request to rejoin", id)
	}

	record.RejoinAs = "east"
	id := startWith(record)
	want := datadir.Identity{Name: cfg.NodeID, Server: id.Server, Cluster: "new", Rejoins: true, Site: "east", Join: "a:1,b:2"}
	if id != want || id.Server == old.Server {
		t.Errorf("the identity is %+v, want %+v with a new server ID", id, want)
	}
	if again := startWith(record); again != id {
		t.Errorf("the next start changed the identity to %+v", again)
	}
	if kept, _ := filepath.Glob(filepath.Join(cfg.DataDir, datadir.SupersededPrefix+"*", "log")); len(kept) != 1 {
		t.Errorf("the old log is in %q, want one subdirectory", kept)
	}
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
