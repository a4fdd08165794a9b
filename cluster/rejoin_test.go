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

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
	"github.com/triagemq/triagemq/testing/logged"
)

// promotionOfW returns the fence of a pipeCluster whose site w was promoted with the initial log.
func promotionOfW() sites.Record {
	inherited := replicated.LogPrefix{Cluster: "old", Term: 2, Index: 2}
	successor := &replicated.Successor{Cluster: "new", Site: "w", Index: 2, Inherited: inherited}
	return sites.Record{Cluster: "old", Fence: &replicated.Fence{AtMillis: 1, Successor: successor}}
}

// TestRejoin runs the command against e1, which alone has heard of the promotion. e3 is down, and
// x1 is in a third site.
func TestRejoin(t *testing.T) {
	const uncopied = "may have messages that the promoted site lacks: "
	for name, test := range map[string]struct {
		prepare func(e1, e2 *pipeNode)
		abandon bool
		refusal string
	}{
		"no messages after the fork": {prepare: func(e1, e2 *pipeNode) {
			e1.append(2, "tick")
			e2.append(2, "tick").append(3, "publish").entries[3].Type = raft.LogNoop
		}},
		"messages on this node":    {prepare: func(e1, e2 *pipeNode) { e1.append(2, "publish") }, refusal: uncopied + "e1."},
		"messages on another node": {prepare: func(e1, e2 *pipeNode) { e2.append(2, "publish") }, refusal: uncopied + "e2."},
		"abandoned messages":       {prepare: func(e1, e2 *pipeNode) { e2.append(2, "publish") }, abandon: true},
		"messages that were copied from another node": {prepare: func(e1, e2 *pipeNode) {
			e1.append(2, "publish")
			e2.append(2, "publish")
			receipt := datadir.CopyReceipt{Log: replicated.LogPrefix{Cluster: "old", Term: 2, Index: 3}, To: "new"}
			mustSucceed(e2.t, os.Mkdir(e2.cfg.DataDir, 0o700))
			mustSucceed(e2.t, datadir.WriteCopyReceipt(e2.cfg.DataDir, receipt))
		}},
		"no promotion": {
			prepare: func(e1, e2 *pipeNode) { e1.record = sites.Record{} }, refusal: "has not heard of a promotion",
		},
		"a repeated command": {
			prepare: func(e1, e2 *pipeNode) { e1.record, e1.identity.Site = sites.Record{}, "e" }, refusal: "has already rejoined",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPipeCluster(t, "E1 E2 E3 w1 x1", func(t *testing.T, c *pipeCluster) {
				e1, e2 := c.prepare("e1"), c.prepare("e2")
				e1.record = promotionOfW()
				test.prepare(e1, e2)
				c.prepare("x1").open()
				e2.open()
				rejoin := e1.open().group.Rejoin
				if test.abandon {
					rejoin = e1.group.AbandonAndRejoin
				}
				reach, err := rejoin(t.Context())
				checkRefusal(t, err, test.refusal)
				if test.refusal != "" {
					c.checkRestarts("")
					return
				}
				c.checkRestarts("e1 e2")
				if !slices.Equal(reach.Reached, []string{"e1", "e2"}) || !slices.Equal(reach.Missed, []string{"e3"}) {
					t.Errorf("the result is %+v, want that only e3 was missed", reach)
				}
			})
		})
	}
}

func TestCompactedEntriesMayHaveMessages(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		g := c.openCompacted(c.prepare("e1").append(2, "publish"))
		mustSucceed(t, g.adoptFence(promotionOfW(), true))
		_, err := g.Rejoin(t.Context())
		checkRefusal(t, err, "may have messages that the promoted site lacks")
		c.checkRestarts("")
	})
}

func TestUncheckedNodeDoesNotRejoin(t *testing.T) {
	withPipeCluster(t, "E1 E2 w1", func(t *testing.T, c *pipeCluster) {
		e1 := c.prepare("e1").append(2, "tick")
		e1.record = promotionOfW()
		c.prepare("e2").open()
		g := e1.open().group
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := g.Rejoin(canceled); !errors.Is(err, context.Canceled) {
			t.Errorf("Rejoin() = %v before the log was read, want the context's error", err)
		}
		c.checkRestarts("")

		// A node that did not answer the check might be of a version that makes none.
		_, err := g.rejoinSite(t.Context(), g.Members()[1:2], nil, rejoinRequest{})
		mustSucceed(t, err)
		c.checkRestarts("e1")
	})
}

// TestNodesWithNothingToLoseRejoinByThemselves tells a cluster of a promotion through e1. The node
// e2 has lost its disk, and knows e1 only from gossip.
func TestNodesWithNothingToLoseRejoinByThemselves(t *testing.T) {
	withPipeCluster(t, "E1 E3 E4 w1 w2", func(t *testing.T, c *pipeCluster) {
		e1, empty := c.prepare("e1").open(), c.prepare("e2")
		var log logged.Lines
		empty.entries, empty.cfg.Join = nil, []string{e1.cfg.GossipAddr}
		empty.cfg.Logger = log.Logger("e2")
		empty.open()
		c.prepare("w2").open()
		<-time.After(2 * exchangeInterval)
		c.checkRestarts("")
		if log.Count("cannot follow") > 0 {
			t.Error("the empty node has tried to rejoin before the promotion")
		}
		mustSucceed(t, e1.group.adoptFence(promotionOfW(), true))
		<-time.After(3 * exchangeInterval)
		c.checkRestarts("e2 w2")
	})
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

// TestDataIsNotMovedAsideInDoubt starts a node that has decided to rejoin.
func TestDataIsNotMovedAsideInDoubt(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		prepare func(*Config) error
		want    error
	}{
		"the directory of another node": {prepare: func(cfg *Config) error {
			cfg.NodeID = "n2"
			return nil
		}},
		"an interrupted move": {prepare: func(cfg *Config) error {
			return os.WriteFile(filepath.Join(cfg.DataDir, "set-aside"), nil, 0o600)
		}},
		"a record without a successor": {prepare: func(cfg *Config) error {
			return datadir.WriteJSON(filepath.Join(cfg.DataDir, fenceFile), sites.Record{Cluster: "old", RejoinAs: "e"})
		}},
		"a node that still runs": {want: datadir.ErrFolderInUse, prepare: func(cfg *Config) error {
			lock, err := datadir.Lock(cfg.DataDir)
			t.Cleanup(func() { lock.Close() })
			return err
		}},
	} {
		cfg := Default()
		cfg.DataDir, cfg.Logger = t.TempDir(), hclog.NewNullLogger()
		old, record := datadir.Identity{Name: cfg.NodeID, Server: "n1-old", Cluster: "old"}, promotionOfW()
		record.RejoinAs = "e"
		mustSucceed(t, datadir.WriteJSON(filepath.Join(cfg.DataDir, "identity.json"), old))
		mustSucceed(t, datadir.WriteJSON(filepath.Join(cfg.DataDir, fenceFile), record))
		mustSucceed(t, test.prepare(&cfg))
		err := finishRejoin(&cfg)
		if !errors.Is(err, test.want) || err != nil && !strings.HasPrefix(err.Error(), test.want.Error()) {
			t.Errorf("%s: finishRejoin() = %v, want %v", name, err, test.want)
		}
		if id, _ := datadir.ReadIdentity(cfg.DataDir); id != old {
			t.Errorf("%s: the node became %+v", name, id)
		}
	}
}
