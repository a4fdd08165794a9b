package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestFollowersLearnOfALoneCommitAtOnce: CommitTimeout is out of the way, so that only the entry itself can tell them, among three, and only the notice among five.
func TestFollowersLearnOfALoneCommitAtOnce(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			c := newCluster(t, voters, func(cfg *Config) { cfg.CommitTimeout = 10 * time.Second }).start()
			leader := c.leader()
			s := leader.stream()
			var worst time.Duration
			for n := uint64(1); n <= 20; n++ {
				start := time.Now()
				sent := leader.send(s, n, n)
				for _, x := range c.nodes {
					x.applied(sent...)
				}
				worst = max(worst, time.Since(start))
			}
			t.Logf("from proposal to the last follower's apply, worst of 20: %v", worst)
			if worst > 2*time.Second {
				t.Errorf("a lone entry took %v to be applied everywhere", worst)
			}
		})
	}
}

// TestTwoOfFiveCommitNothing: the disks of the other three hang.
func TestTwoOfFiveCommitNothing(t *testing.T) {
	t.Parallel()
	c, logs := stuckClusterOf(t, 5, func(*Config) {})
	leader, second := c.leader(), c.follower()
	leader.propose(1)
	for _, x := range c.nodes {
		if x.applied("duty-1"); x != leader && x != second {
			logs[x.name].stick()
		}
	}
	before := second.machine.view().Index
	if err := leader.group.Propose(t.Context(), testItem("duty", 2, "with two")); err != nil {
		t.Fatal(err)
	}
	l, _ := leader.group.Leadership()
	second.until("storing the entry", func() bool { // raft answers this when it is done with the entry's request
		resp, err := leader.group.tell(raft.ServerID(second.group.Self()), raft.AppendEntriesRequest{Term: l.Term, PrevLogEntry: before + 1, PrevLogTerm: l.Term})
		return err == nil && resp.Success
	})
	if commit := second.group.CommitIndex(); commit != before {
		t.Errorf("%d counts as committed, and a majority has %d", commit, before)
	}
}
