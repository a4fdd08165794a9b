package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/storage"
)

// startWithStandby starts a cluster with one voter and one standby.
func startWithStandby(t *testing.T) (c *testCluster, leader, standby *testNode) {
	c = newCluster(t, 1, func(cfg *Config) { cfg.StableFor, cfg.DiskFreeLowBytes = time.Hour, 0 }).start()
	leader = c.leader()
	standby = c.add("west")
	c.eventually("the standby to join", func() bool { return len(leader.group.Members()) == 2 })
	placements := []replicated.Placement{{Server: standby.group.self, Site: "west"}}
	leader.machine.layout.Store(&replicated.Layout{Members: placements})
	return c, leader, standby
}

func TestLagOfAStandby(t *testing.T) {
	t.Parallel()
	c, leader, standby := startWithStandby(t)
	id := standby.group.self
	lag := func() replicated.Lag { return leader.group.Lags()[id] }
	caughtUp := func() bool { return lag().Known && lag().Entries == 0 }
	c.eventually("the standby to catch up", caughtUp)
	if got := lag(); got.Age != 0 || got.Bytes != 0 {
		t.Errorf("a standby that lacks nothing has the lag %+v", got)
	}
	if lags := standby.group.Lags(); len(lags) > 0 {
		t.Errorf("a follower reports the lags %+v", lags)
	}
	if standby.group.LeaderContact().IsZero() {
		t.Error("the standby reports no contact with the leader")
	}

	standby.stop()
	leader.propose(1)
	first := lag()
	if first.Entries == 0 {
		t.Fatalf("a stopped standby has the lag %+v", first)
	}
	c.eventually("the lag to grow older", func() bool { return lag().Age > first.Age })

	leader.stop()
	leader.start()
	c.leader()
	if got := lag(); got.Known || got.Entries == 0 {
		t.Errorf("a restarted leader reports the lag %+v for a silent standby, want a lower bound", got)
	}
	standby.start()
	c.eventually("the standby to catch up again", caughtUp)
}

func TestNothingIsSentAheadToAStandby(t *testing.T) {
	t.Parallel()
	_, leader, standby := startWithStandby(t)
	command := strings.Repeat("x", 1<<20)
	leader.group.SendAhead(t.Context(), nil, []byte(command))
	if leader.hasCached(command) {
		t.Error("the command was sent ahead")
	}
	leader.sendProposal(leader.openStream(), 1, command)
	standby.awaitApplied(command)
}

func TestLeaderIsInContactWithItself(t *testing.T) {
	withPipeCluster(t, "E1", func(t *testing.T, c *pipeCluster) {
		if contact := c.openAndLead().group.LeaderContact(); !contact.Equal(time.Now()) {
			t.Errorf("the leader's last contact with a leader was at %v", contact)
		}
	})
}

func TestFormerLeaderReportsNoLags(t *testing.T) {
	withPipeCluster(t, "E1 E2", func(t *testing.T, c *pipeCluster) {
		c.openAndLead("e2")
		g := c.leader().group
		c.follower().stop()
		eventually(t, "the leader to step down", func() bool { return g.instance().raft.State() != raft.Leader })
		if lags := g.Lags(); len(lags) > 0 {
			t.Errorf("a former leader reports the lags %+v", lags)
		}
	})
}

func TestProgressBelongsToOneTerm(t *testing.T) {
	t.Parallel()
	var tracker progressTracker
	followers := []raft.ServerID{"a"}
	tracker.beginInstall("a", time.Now())() // Nothing is recorded before the first term.
	tracker.recordStored("a", 3, 7)
	if list := tracker.list(3, followers); list != nil {
		t.Errorf("before the leader has begun, the progress is %+v", list)
	}
	tracker.begin(3, 10)
	tracker.recordStored("a", 2, 9)
	if got := tracker.list(3, followers)["a"].stored; got != 7 {
		t.Errorf("after a late response of term 2, the follower is at %d, want 7", got)
	}
	if list := tracker.list(2, followers); list != nil {
		t.Errorf("the progress of an earlier term is %+v", list)
	}
}

// TestLagSurvivesCompaction uses a log of 100 entries of 1 MiB, one per second.
func TestLagSurvivesCompaction(t *testing.T) {
	start := time.Unix(1e9, 0)
	logs, usage := raft.NewInmemStore(), storage.NewUsage(1<<40, 1<<30, time.Hour)
	for index := uint64(1); index <= 100; index++ {
		at := start.Add(time.Duration(index) * time.Second)
		if err := logs.StoreLog(&raft.Log{Index: index, AppendedAt: at}); err != nil {
			t.Fatal(err)
		}
		usage.Add(index, 1<<20, at, func() int64 { return 0 })
	}
	meter := lagMeter{logs: logs, usage: usage, committed: 100, now: start.Add(101 * time.Second)}
	p := &progress{known: true, stored: 40, installs: []time.Time{start.Add(-2 * time.Hour), start}}
	want := replicated.Lag{
		Known: true, Entries: 60, Bytes: 60 << 20, Age: time.Minute, HeadroomBytes: 1<<30 - 60<<20, RecentSnapshots: 1,
	}
	if got := meter.measure(p); got != want {
		t.Errorf("lag = %+v, want %+v", got, want)
	}
	if err := logs.DeleteRange(1, 90); err != nil {
		t.Fatal(err)
	}
	meter.now = meter.now.Add(time.Minute)
	want.Age, want.HeadroomBytes, want.NeedsSnapshot = 2*time.Minute, 0, true
	if got := meter.measure(p); got != want {
		t.Errorf("lag after compaction = %+v, want %+v", got, want)
	}
}
