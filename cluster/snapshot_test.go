package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/testing/logged"
)

// TestShutdownIsNotLoggedAsAFailedSnapshot checks that the warning about a retry appears only if
// the snapshot will really be retried.
func TestShutdownIsNotLoggedAsAFailedSnapshot(t *testing.T) {
	t.Parallel()
	for name, warnings := range map[string]int{"the disk fails": 1, "the node stops": 0} {
		var logs logged.Lines
		n := newCluster(t, 1, func(cfg *Config) { cfg.Logger = logs.Logger("n1") }).start().leader()
		n.awaitApplied(n.send(n.openStream(), 1, 1)...)
		g, saving := n.group, make(chan struct{}, 1)
		n.machine.mu.Lock()
		n.machine.beforeSave = func() error {
			select {
			case saving <- struct{}{}:
			default:
			}
			if warnings == 0 {
				<-g.ctx.Done()
			}
			return errors.New(name)
		}
		n.machine.mu.Unlock()
		g.AskSnapshot()
		<-saving
		eventually(t, "the warning about the failed snapshot", func() bool { return logs.Count("cannot take a snapshot") >= warnings })
		if n.stop(); min(logs.Count("cannot take a snapshot"), 1) != warnings {
			t.Errorf("%s: logged %d warnings about a snapshot retry, want some only if the disk fails", name, logs.Count("cannot take a snapshot"))
		}
	}
}

// TestSnapshotAfterAJoin takes a snapshot on both nodes of an idle cluster that has just grown, as
// a backup would.
func TestSnapshotAfterAJoin(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil).start()
	leader := c.leader()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := leader.group.Propose(ctx, testProposal("duty", 1, "one")); err != nil {
		t.Fatal(err)
	}
	leader.awaitApplied("one")
	cfg := testConfig(t, "n2")
	cfg.Join, cfg.BootstrapExpect = []string{leader.cfg.GossipAddr}, 0
	joined := &testNode{t: t, name: "n2", cfg: cfg}
	joined.start()
	t.Cleanup(joined.stop)
	joined.awaitApplied("one")
	for _, x := range []*testNode{leader, joined} {
		s, err := x.group.FreshSnapshot(ctx, x.group.AppliedIndex())
		if err != nil {
			t.Errorf("%s: FreshSnapshot() failed: %v", x.name, err)
			continue
		}
		s.Close()
	}
}

// TestSnapshotKeepsTheLogThatAFollowerNeeds appends entries while a snapshot is being written.
// Compaction must still keep the entries after the older snapshot that a follower is receiving.
func TestSnapshotKeepsTheLogThatAFollowerNeeds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(cfg *Config) { cfg.TrailingBytes, cfg.LogSegmentBytes = 0, 64<<10 }).start()
	x := c.leader()
	x.fill(20)
	needed := x.group.AppliedIndex()
	end := x.group.fsm.usage.Installs.Begin("follower", needed)
	defer end(false)
	written := make(chan struct{})
	x.group.stores.Snapshots.NewFile = func(path string) (storage.File, error) {
		if strings.HasSuffix(path, "state.bin") { // the snapshot's index is fixed by now
			x.fill(40)
			close(written)
		}
		return storage.NewFile(path)
	}
	x.fill(20)
	if err := x.group.takeSnapshot(); err != nil {
		t.Fatal(err)
	}
	<-written
	if first, err := x.group.stores.Logs.FirstIndex(); first > needed || first == 1 || err != nil {
		t.Errorf("FirstIndex() = %d, %v; want a compacted log that still has entry %d, which a follower needs", first, err, needed)
	}
}

func TestOnlyTheActiveSiteKeepsItsLogForStandbys(t *testing.T) {
	t.Parallel()
	twoSites := &replicated.Layout{Members: []replicated.Placement{{Server: "standby", Site: "west"}}}
	for name, test := range map[string]struct {
		self   string
		layout *replicated.Layout
		want   int64
	}{
		"a single site":   {"voter", &replicated.Layout{}, Default().TrailingBytes},
		"the active site": {"voter", twoSites, Default().StandbyLogBytes},
		"a standby":       {"standby", twoSites, Default().TrailingBytes},
	} {
		machine := newTestMachine()
		machine.layout.Store(test.layout)
		g := newGroup(Default(), machine)
		g.cancel()
		g.self = test.self
		if got := g.fsm.usage.KeepBytes(); got != test.want {
			t.Errorf("%s: the node keeps %d bytes of its log, want %d", name, got, test.want)
		}
	}
}

func TestFreshSnapshotAtIndexZeroTakesTheFirstSnapshot(t *testing.T) {
	t.Parallel()
	x := newCluster(t, 1, nil).start().leader()
	x.propose(1)
	s, err := x.group.FreshSnapshot(t.Context(), 0)
	mustSucceed(t, err)
	if s.ReadCloser == nil {
		t.Fatal("FreshSnapshot() returned neither a snapshot nor an error")
	}
	mustSucceed(t, s.Close())
}
