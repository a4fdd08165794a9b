package cluster

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestCandidacyOfFormerLeader(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t, 3, nil).start()
		leader, follower := c.leader().group, c.follower().group
		term := leader.instance().raft.CurrentTerm()
		candidacy := func(g *Group, term uint64) *raft.RequestPreVoteRequest {
			var started atomic.Pointer[raft.Raft]
			started.Store(g.instance().raft)
			return g.lease(&started).Candidacy(term)
		}
		if leader.lease(new(atomic.Pointer[raft.Raft])).Candidacy(term) != nil {
			t.Error("a node whose Raft instance has not started is a candidate")
		}
		if candidacy(leader, term) != nil || candidacy(follower, term) != nil {
			t.Error("a node that has a leader is a candidate")
		}

		// A heartbeat that names no leader makes Raft step down in the same term.
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
		_, err := leader.instance().transport.Append(&raft.AppendEntriesRequest{RPCHeader: header, Term: term})
		mustSucceed(t, err)
		if candidacy(leader, term-1) != nil {
			t.Error("the former leader is a candidate after a term that has been superseded")
		}
		req := candidacy(leader, term)
		if req == nil || req.Term != term+1 {
			t.Fatalf("the former leader's request = %+v, want one for term %d", req, term+1)
		}
		var resp raft.RequestPreVoteResponse
		mustSucceed(t, leader.directTransport.RequestPreVote(raft.ServerID(follower.self), raft.ServerAddress(follower.self), req, &resp))
		if !resp.Granted {
			t.Error("a follower refused the pre-vote of its former leader")
		}

		// Without its followers, the node stays in the term and campaigns by itself.
		var stops sync.WaitGroup
		for _, x := range c.nodes {
			if x.group != leader {
				stops.Go(x.stop)
			}
		}
		stops.Wait()
		eventually(t, "a campaign", func() bool { return leader.instance().raft.State() == raft.Candidate })
		if candidacy(leader, term) != nil {
			t.Error("a node that is already campaigning has a second candidacy")
		}
	})
}
