package cluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestFollowersLearnOfACommitPromptly sets a long CommitTimeout, so that followers can learn of a
// commit only from the transport's early commit (three voters) or from a commit notice (five
// voters).
func TestFollowersLearnOfACommitPromptly(t *testing.T) {
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				c := newSimulatedCluster(t, voters, func(cfg *Config) { cfg.CommitTimeout = 10 * time.Second }).start()
				leader := c.leader()
				s := leader.openStream()
				var worst time.Duration
				for n := uint64(1); n <= 20; n++ {
					start := time.Now()
					sent := leader.send(s, n, n)
					for _, x := range c.nodes {
						x.awaitApplied(sent...)
					}
					worst = max(worst, time.Since(start))
				}
				t.Logf("longest time from proposal to apply on all nodes, of 20 entries: %v", worst)
				if worst > 2*time.Second {
					t.Errorf("an entry took %v to be applied on all nodes, want at most 2s", worst)
				}
			})
		})
	}
}

// TestTwoOfFiveCommitNothing blocks the disks of three of five voters. The follower that stores an
// entry must not treat it as committed.
func TestTwoOfFiveCommitNothing(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogClusterOf(t, 5, func(*Config) {})
		leader, second := c.leader(), c.follower()
		leader.propose(1)
		for _, x := range c.nodes {
			if x.awaitApplied("duty-1"); x != leader && x != second {
				logs[x.name].block()
			}
		}
		before := second.machine.copyState().Index
		if err := leader.group.Propose(t.Context(), testProposal("duty", 2, "with two")); err != nil {
			t.Fatal(err)
		}
		l, _ := leader.group.Leadership()
		// This empty request succeeds only after the follower has stored the entry.
		second.await("the follower to store the entry", func() bool {
			resp, err := leader.group.sendEmptyAppend(raft.ServerID(second.group.Self()), raft.AppendEntriesRequest{Term: l.Term, PrevLogEntry: before + 1, PrevLogTerm: l.Term})
			return err == nil && resp.Success
		})
		if commit := second.group.CommitIndex(); commit != before {
			t.Errorf("follower's commit index = %d, want %d, the last entry that a majority has", commit, before)
		}
	})
}

// TestNothingIsCommittedBeforeTheLeadersFsync blocks the leader's write. A follower stores the
// entry meanwhile, but its copy is the only durable one, because the other follower's disk hangs
// too.
func TestNothingIsCommittedBeforeTheLeadersFsync(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogCluster(t)
		leader, second := c.leader(), c.follower()
		leader.propose(1)
		for _, x := range c.nodes {
			if x.awaitApplied("duty-1"); x != second {
				logs[x.name].block()
			}
		}
		before := second.machine.copyState().Index
		if err := leader.group.Propose(t.Context(), testProposal("duty", 2, "overlapped")); err != nil {
			t.Fatal(err)
		}
		l, _ := leader.group.Leadership()
		second.await("the follower to store the entry while the leader's write is blocked", func() bool {
			resp, err := leader.group.sendEmptyAppend(raft.ServerID(second.group.Self()), raft.AppendEntriesRequest{Term: l.Term, PrevLogEntry: before + 1, PrevLogTerm: l.Term})
			return err == nil && resp.Success
		})
		for _, x := range c.nodes {
			if commit := x.group.CommitIndex(); commit != before {
				t.Errorf("%s: commit index = %d, want %d, the last entry that a majority has", x.name, commit, before)
			}
		}
		logs[leader.name].unblock()
		leader.awaitApplied("overlapped")
		second.awaitApplied("overlapped")
	})
}

// TestSoleVoterCommitsAfterItsFsync checks that StoreLogs does not return before the write is
// durable. As soon as it returns, Raft advances its last index and commits.
func TestSoleVoterCommitsAfterItsFsync(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c, logs := blockingLogClusterOf(t, 1, func(*Config) {})
		x := c.leader()
		x.propose(1)
		before := x.group.instance().raft.LastIndex()
		logs[x.name].block()
		if err := x.group.Propose(t.Context(), testProposal("duty", 2, "alone")); err != nil {
			t.Fatal(err)
		}
		x.await("the write to start", logs[x.name].blocked.Load)
		if !x.group.stores.Logs.Durable(before+1) || x.group.instance().raft.LastIndex() != before {
			t.Error("Raft advanced its last index before the entry was durable")
		}
		logs[x.name].unblock()
		x.awaitApplied("alone")
	})
}

// TestWhoGetsSeparateCommitNotices leaves out the voters, which form a majority with the leader and
// so get a notice with each entry, and the standby, whose link is slow.
func TestWhoGetsSeparateCommitNotices(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3 e4 w1", func(t *testing.T, c *pipeCluster) {
		g := c.prepare("e1").open().group
		ls := newLeaderState(g, g.instance().raft, 2)
		defer ls.end("the test has ended")
		ls.notifyCommit(2)
		if got := slices.Sorted(maps.Keys(ls.notices)); !slices.Equal(got, []raft.ServerID{"e4-id"}) {
			t.Errorf("the notices go to %q, want only the spare", got)
		}
	})
}
