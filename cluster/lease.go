package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
)

// lease returns the leader's lease for the Raft instance that will be stored in started.
func (g *Group) lease(started *atomic.Pointer[raft.Raft]) *guard.Lease {
	return &guard.Lease{
		Timeout: g.cfg.LeaseTimeout,
		Self:    raft.ServerID(g.self),
		Servers: func() []raft.Server { return latestServers(started.Load()) },
		Expired: func(term uint64) {
			g.log.Info("failed to contact quorum of nodes, stepping down", "term", term, "lease_timeout", g.cfg.LeaseTimeout)
		},
		Candidacy: func(term uint64) *raft.RequestPreVoteRequest {
			r := started.Load()
			if r == nil || r.State() != raft.Follower {
				return nil
			}
			if leader, current, _ := leadership(r); leader != "" || current != term {
				return nil
			}
			req := &raft.RequestPreVoteRequest{RPCHeader: g.rpcHeader(), Term: term + 1}
			req.LastLogTerm, req.LastLogIndex = g.lastEntry(r)
			return req
		},
		Reelecting: func(term uint64) {
			g.log.Info("lost leadership after this process was paused; started an election", "term", term)
		},
	}
}
