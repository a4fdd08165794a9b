package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

func TestFenceRecordsHaveOneOrder(t *testing.T) {
	t.Parallel()
	oldestFirst := []fenceRecord{
		{},
		{Serial: 1, Fence: &replicated.Fence{}},
		{Serial: 2},
		{Serial: 2, Fence: &replicated.Fence{}},
		{Serial: 9},
		{Fence: &replicated.Fence{AtMillis: 1, Successor: &replicated.Successor{}}},
		{Fence: &replicated.Fence{AtMillis: 2, Successor: &replicated.Successor{}}},
	}
	for i, a := range oldestFirst {
		for k, b := range oldestFirst {
			if got := a.replaces(b); got != (i > k) {
				t.Errorf("record %d replaces record %d: %t", i, k, got)
			}
		}
	}
}

func TestLaterOfTwoPromotionsWins(t *testing.T) {
	t.Parallel()
	forks := []replicated.Fork{{Cluster: "old", AtMillis: 5}}
	for _, test := range []struct {
		of, by   string
		atMillis int64
		want     bool
	}{
		{"old", "rival", 6, true},
		{"old", "rival", 4, false},
		{"old", "rival", 5, true},
		{"old", "another", 5, false},
		{"old", "own", 6, false},
		{"unrelated", "rival", 6, false},
	} {
		fence := &replicated.Fence{AtMillis: test.atMillis, Successor: &replicated.Successor{Cluster: test.by}}
		if got := losesTo(fenceRecord{Cluster: test.of, Fence: fence}, "own", forks); got != test.want {
			t.Errorf("losesTo(%+v) = %t", test, got)
		}
	}
}

func TestFenceIsStoredOnceTheDiskAllows(t *testing.T) {
	dataDir := filepath.Join(t.TempDir(), "missing")
	cfg := Default()
	cfg.Logger = hclog.NewNullLogger()
	g := newGroup(cfg, newTestMachine())
	defer g.cancel()
	g.dir = datadir.StandIn(dataDir, datadir.Identity{Cluster: "c"})
	record := fenceRecord{Cluster: "c", Serial: 1, Fence: &replicated.Fence{}}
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
	record := fenceRecord{Cluster: "old", Fence: &replicated.Fence{Successor: successor}}
	startWith := func(record fenceRecord) datadir.Identity {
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

func TestOnlyThePromotedSiteRejoinsByItself(t *testing.T) {
	from := func(cluster string) *replicated.Successor {
		return &replicated.Successor{Site: "west", Inherited: replicated.LogPrefix{Cluster: cluster}}
	}
	for name, test := range map[string]struct {
		successor *replicated.Successor
		site      string
		want      bool
	}{
		"no promotion":                {nil, "west", false},
		"the promoted site":           {from("own"), "west", true},
		"a successor of version 0.5":  {from(""), "west", true},
		"the old site":                {from("own"), "east", false},
		"the loser of two promotions": {from("predecessor"), "west", false},
	} {
		if got := isPromotionOf(test.successor, "own", test.site); got != test.want {
			t.Errorf("%s: isPromotionOf() = %t, want %t", name, got, test.want)
		}
	}
}
