package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/transport/mux"
)

// A node without a join list bootstraps a single-node cluster. However, the first start of a new
// broker looks the same as the start of a cluster's first node that has lost its disk and still has
// its original flags. The only difference is that the old cluster is trying to reach that node.
// Leaders and candidates dial every member several times per heartbeat timeout, and name the server
// ID that they expect.
//
// The node therefore waits for about as long as a Raft follower waits for a leader. If in that time
// a peer dials a server with this node's name, or gossips a cluster ID, the node joins that
// cluster. Otherwise it bootstraps its own cluster, and starts an election without another timeout.
//
// The other nodes or the network may be down during the wait. When they return, this node leads a
// separate cluster, and its clients would never see their old messages. Once the old cluster dials
// the node, the node counts as claimed by that cluster. It stops serving clients, and an operator
// must decide which cluster's data matters.
//
// Only a node that bootstrapped a single-node cluster in this way can be claimed. A restored or
// recovered cluster was created on purpose, so members of its former cluster cannot stop it.

// singleNodeWait returns how long a node waits to be contacted before it bootstraps a single-node
// cluster.
func (g *Group) singleNodeWait() time.Duration { return g.cfg.HeartbeatTimeout * 3 / 2 }

// bootstrapSingleNode bootstraps a cluster of only this node, if the node is configured for that
// and no existing cluster contacts it in time.
func (g *Group) bootstrapSingleNode() {
	if g.effectiveExpect() != 1 || g.hasState() {
		return
	}
	select {
	case <-time.After(g.singleNodeWait()):
	case <-g.ctx.Done():
		return
	}
	id, _ := g.dir.Identity()
	if id.Cluster != "" && !id.Drawn || g.isClaimed() {
		return
	}
	self, _ := g.gossip.Snapshot()
	if err := g.bootstrap([]gossip.Meta{self}); err != nil {
		g.log.Error("cannot create the cluster", "error", err)
		return
	}
	g.gossip.Poke()
	g.startFirstElection()
}

// startFirstElection saves a new single-node cluster the wait for Raft's heartbeat timeout. It does
// nothing if that timeout has already started an election, because a request to start another one
// would end the first term.
func (g *Group) startFirstElection() {
	if g.instance().raft.State() != raft.Follower {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, electionStartTimeout)
	defer cancel()
	if err := g.instance().transport.InjectTimeoutNow(ctx); err != nil {
		g.log.Debug("waiting for raft to start an election", "error", err)
	}
}

// onMisdirectedDial is called by the peer port when a peer dials this node's address but expects a
// different server ID. If that ID has this node's name, this node has probably lost its data
// directory.
func (g *Group) onMisdirectedDial(server string, by mux.Identity) {
	if by.Cluster == "" || datadir.NameOf(server) != g.cfg.NodeID {
		return
	}
	id, _ := g.dir.Identity()
	switch {
	case id.Cluster == "":
		g.log.Warn("joining an existing cluster instead of creating one: the data directory is empty, and the cluster has a member with this node's name and address", "cluster", by.Cluster, "told_by", by.Server)
		_ = g.adoptCluster(by.Cluster, by.Server) // adoptCluster logs its errors
	case id.Cluster != by.Cluster && id.Alone && !g.hasOtherMembers():
		g.markClaimed(by)
	}
}

// hasOtherMembers reports whether other servers have joined this node's cluster. It also returns
// true before Raft is open, when that is not known yet.
func (g *Group) hasOtherMembers() bool {
	return g.instance() == nil || slices.ContainsFunc(g.configuration(), func(s raft.Server) bool { return string(s.ID) != g.self })
}

func (g *Group) isClaimed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.claimedBy != ""
}

// markClaimed records that this node belongs to another cluster and should not have bootstrapped
// its own. The node serves no clients until it is restarted.
func (g *Group) markClaimed(by mux.Identity) {
	g.mu.Lock()
	already := g.claimedBy != ""
	g.claimedBy = by.Cluster
	g.mu.Unlock()
	if already {
		return
	}
	g.log.Error("this node has stopped serving clients: it started a new cluster with an empty data directory, but its name and address belong to a member of another cluster. "+
		"To rejoin that cluster, stop the node, move its data directory aside and start it again; messages that it confirmed in the meantime remain in the old directory. "+
		"To keep it separate, run triagemq cluster remove on the other cluster and restart this node",
		"cluster", by.Cluster, "told_by", by.Server, "data_dir", g.cfg.DataDir)
	_ = g.spawn(func() {
		if err := g.pauseLeading(g.ctx); err != nil {
			g.log.Debug("error while shutting down", "error", err)
		}
	})
}
