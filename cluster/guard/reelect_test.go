package guard

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestLeaderIsReelectedAfterLongPause raises the heartbeat timeouts, so that only seekReelection
// can start an election.
func TestLeaderIsReelectedAfterLongPause(t *testing.T) {
	const pause = testHeartbeatTimeout * 5 / 4
	run := func(withLease bool) (reelected bool) {
		faketime.Test(t, func(t *testing.T) {
			c := startLeaseCluster(t, withLease)
			leader := c.awaitLeader(t, nil)
			for _, n := range c.testCluster {
				config := n.raft.ReloadableConfig()
				config.HeartbeatTimeout, config.ElectionTimeout = time.Minute, time.Minute
				noError(t, n.raft.ReloadConfig(config))
			}
			term := leader.raft.CurrentTerm()
			synctest.Wait()
			c.processes[leader].pause(pause)
			time.Sleep(pause + testTick)
			reelected = leader.raft.State() == raft.Leader && leader.raft.CurrentTerm() == term+1
		})
		return reelected
	}
	t.Run("without guard", func(t *testing.T) {
		if run(false) {
			t.Error("raft now campaigns immediately after a pause, so seekReelection may be unnecessary")
		}
	})
	t.Run("with guard", func(t *testing.T) {
		if !run(true) {
			t.Error("the leader was not reelected within one tick after its pause")
		}
	})
}

// electorate answers pre-vote requests. Each server's ID is one letter.
type electorate struct {
	Inner
	grants, unreachable string
}

func (e electorate) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	resp.Term, resp.Granted = req.Term, strings.Contains(e.grants, string(id))
	if strings.Contains(e.unreachable, string(id)) {
		return context.DeadlineExceeded
	}
	return nil
}

// startsElection answers requests in place of raft. It reports whether a TimeoutNow arrives before
// the Transport has been silent for two leases.
func startsElection(tr *Transport) bool {
	for {
		select {
		case rpc := <-tr.Consumer():
			rpc.Respond(nil, nil)
			if _, ok := rpc.Command.(*raft.TimeoutNowRequest); ok {
				return true
			}
		case <-time.After(2 * testLease):
			return false
		}
	}
}

func TestReelectionNeedsPreVotes(t *testing.T) {
	for name, c := range map[string]struct {
		voters, nonvoters, grants, unreachable string // the former leader is x
		leaderKnown, writesTerm, want          bool
	}{
		"two of three":               {voters: "xab", grants: "b", want: true},
		"one of three":               {voters: "xab", grants: "x"},
		"two of four":                {voters: "xabc", grants: "a"},
		"three of five":              {voters: "xabcd", grants: "ad", unreachable: "b", want: true},
		"the request fails":          {voters: "xab", grants: "a", unreachable: "a"},
		"only non-voters grant":      {voters: "xab", nonvoters: "cd", grants: "cd"},
		"the node has no vote":       {voters: "abc", nonvoters: "x", grants: "abc"},
		"a new leader is known":      {voters: "xab", grants: "ab", leaderKnown: true},
		"raft is writing a new term": {voters: "xab", grants: "ab", writesTerm: true},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				var superseded atomic.Bool
				var reportedTerm atomic.Uint64
				superseded.Store(c.leaderKnown)
				tr := NewTransport(electorate{newRecorder(), c.grants, c.unreachable}, Hooks{Lease: &Lease{
					Timeout: testLease, Self: "x",
					Servers: func() []raft.Server { return serversNamed(c.voters, c.nonvoters) },
					Candidacy: func(uint64) *raft.RequestPreVoteRequest {
						if superseded.Load() {
							return nil
						}
						return new(raft.RequestPreVoteRequest)
					},
					Reelecting: reportedTerm.Store,
				}})
				defer tr.Close()
				go tr.seekReelection(3)
				if c.writesTerm {
					time.Sleep(testTick) // Raft receives no requests during the write.
					superseded.Store(true)
				}
				if got := startsElection(tr); got != c.want {
					t.Errorf("started an election = %v, want %v", got, c.want)
				}
				synctest.Wait()
				if reported := reportedTerm.Load() == 3; reported != c.want {
					t.Errorf("reported an election = %v, want %v", reported, c.want)
				}
			})
		})
	}
}

func TestCloseEndsPreVote(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		lease := &Lease{Self: "x", Servers: func() []raft.Server { return threeServers().Servers }}
		tr := NewTransport(electorate{Inner: newRecorder()}, Hooks{Lease: lease})
		noError(t, tr.Close())
		ctx, cancel := context.WithTimeout(t.Context(), testLease)
		defer cancel()
		if tr.winsPreVote(ctx, new(raft.RequestPreVoteRequest)) || ctx.Err() != nil {
			t.Error("the pre-vote of a closed Transport did not fail immediately")
		}
	})
}

// TestReelectionFollowsOnlyAPause protects against the reelection of a leader that stepped down for
// another reason, such as a failed write.
func TestReelectionFollowsOnlyAPause(t *testing.T) {
	for name, c := range map[string]struct {
		pause, leadsAfterward time.Duration
		noCandidacy, want     bool
	}{
		"steps down at once":     {pause: testLease, want: true},
		"steps down a bit later": {pause: testLease, leadsAfterward: 2 * testTick, want: true},
		"steps down much later":  {pause: testLease, leadsAfterward: testLease + testTick},
		"no pause":               {leadsAfterward: 2 * testTick},
		"no Candidacy":           {pause: testLease, noCandidacy: true},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				lease := &Lease{Timeout: testLease, Self: "x", Servers: func() []raft.Server { return serversNamed("x", "") }}
				if !c.noCandidacy {
					lease.Candidacy = func(uint64) *raft.RequestPreVoteRequest { return new(raft.RequestPreVoteRequest) }
					lease.Reelecting = func(uint64) {}
				}
				resumes := time.Now().Add(c.pause)
				tr := NewTransport(newRecorder(), Hooks{Lease: lease, Leads: func(uint64) (uint64, bool) {
					time.Sleep(time.Until(resumes))
					return 0, time.Since(resumes) < c.leadsAfterward
				}})
				defer tr.Close()
				synctest.Wait()
				tr.startLease(3)
				time.Sleep(c.pause)
				if got := startsElection(tr); got != c.want {
					t.Errorf("started an election = %v, want %v", got, c.want)
				}
			})
		})
	}
}
