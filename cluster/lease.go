package cluster

import (
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
)

// lease returns the leader's lease for the Raft instance that will be stored in started. Raft's own
// lease lasts for the heartbeat timeout, so there is no need for a second one of the same length.
func (g *Group) lease(started *atomic.Pointer[raft.Raft]) *guard.Lease {
	if g.cfg.LeaseTimeout == g.cfg.HeartbeatTimeout {
		return nil
	}
	return &guard.Lease{
		Timeout: g.cfg.LeaseTimeout,
		Self:    raft.ServerID(g.self),
		Servers: func() []raft.Server { return latestServers(started.Load()) },
		Expired: func(term uint64) {
			g.log.Info("failed to contact quorum of nodes, stepping down", "term", term, "lease_timeout", g.cfg.LeaseTimeout)
		},
	}
}
