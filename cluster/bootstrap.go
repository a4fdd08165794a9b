package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/gossip"
)

// bootstrapServers returns the servers of a new cluster if this node should bootstrap it now, and
// nil otherwise. createdID reports whether this node generated its cluster ID itself.
//
// A cluster must be bootstrapped exactly once. These rules ensure that:
//   - All N expected servers must report the same N members. Otherwise, two halves that cannot see
//     each other would create two clusters.
//   - No server may have Raft state. Otherwise, a node that returns to a running cluster could
//     create a second one.
//   - All must be in one site. Servers of other sites that only wait to join are not counted.
//   - Only the server with the lowest ID bootstraps.
//   - That server generates the cluster ID and saves it before it gives Raft a configuration. If a
//     member has a different cluster ID, some server has already bootstrapped. If that server is
//     lost before it has replicated its log, an operator must clear the data directories. The
//     server with the next ID does not take over.
//
// A single-node cluster has its own rules, which are in bootstrap_single.go.
func bootstrapServers(self gossip.Meta, others []gossip.Meta, createdID bool) []gossip.Meta {
	others = withoutStandbys(self, others)
	all := append([]gossip.Meta{self}, others...)
	if self.Expect < 2 || uint64(len(all)) != self.Expect || self.HasState || self.Cluster != "" && !createdID {
		return nil
	}
	for _, peer := range others {
		switch {
		case peer.Server < self.Server, peer.HasState, peer.Expect != self.Expect, peer.View != self.View:
			return nil
		case peer.Site != self.Site, peer.Cluster != "" && peer.Cluster != self.Cluster:
			return nil
		}
	}
	return all
}

// withoutStandbys returns the servers except those that wait to join from another site.
func withoutStandbys(self gossip.Meta, others []gossip.Meta) []gossip.Meta {
	return slices.DeleteFunc(slices.Clone(others), func(peer gossip.Meta) bool {
		return peer.Site != self.Site && peer.Expect == 0 && !peer.HasState
	})
}

// bootstrap creates a cluster of the given servers, of which the first is this node. Servers beyond
// the default cap on voters are spares. This node's Raft instance must have no state.
func (g *Group) bootstrap(servers []gossip.Meta) error {
	cluster, err := g.dir.DrawCluster(len(servers))
	if err != nil {
		return err
	}
	var conf raft.Configuration
	for i, s := range servers {
		suffrage := raft.Voter
		if i >= replicated.DefaultVotersMax {
			suffrage = raft.Nonvoter
		}
		server := raft.Server{Suffrage: suffrage, ID: raft.ServerID(s.Server), Address: raft.ServerAddress(s.Peer)}
		conf.Servers = append(conf.Servers, server)
	}
	if err := g.instance().raft.BootstrapCluster(conf).Error(); err != nil {
		return fmt.Errorf("creating cluster %s: %w", cluster, err)
	}
	g.log.Info("created a new cluster", "cluster", cluster, "servers", len(servers))
	return nil
}

// watchGossip keeps this node's gossip metadata up to date, adopts the cluster ID of other servers,
// and bootstraps the cluster when all expected servers are present.
func (g *Group) watchGossip() {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	lastLogged := time.Now()
	for g.ctx.Err() == nil {
		g.adoptClusterFromGossip()
		g.gossip.Update(g.updateGossipMeta)
		self, others := g.gossip.Snapshot()
		id, _ := g.dir.Identity()
		if all := bootstrapServers(self, others, id.Drawn); all != nil {
			if err := g.bootstrap(all); err != nil {
				g.log.Error("cannot create the cluster", "error", err)
			}
			g.gossip.Update(g.updateGossipMeta)
		}
		if !self.HasState && time.Since(lastLogged) >= waitingLogInterval {
			lastLogged = time.Now()
			g.logWaiting(self, others)
		}
		select {
		case <-g.gossip.Changed():
		case <-tick.C:
		case <-g.ctx.Done():
		}
	}
}

// waitingLogInterval is how often a node without a cluster logs what it is waiting for.
const waitingLogInterval = 5 * time.Second

// logWaiting logs why this node is not in a cluster yet, and which nodes it has discovered. The
// usual causes are a node that was not started, a wrong address and a different secret.
func (g *Group) logWaiting(self gossip.Meta, others []gossip.Meta) {
	discovered := []string{self.Name}
	if self.Expect > 0 {
		others = withoutStandbys(self, others)
	}
	for _, peer := range others {
		if self.Expect > 0 && peer.Site != self.Site && !peer.HasState {
			g.log.Warn("cannot form a cluster with a node of another site; give the first nodes the same --site, "+
				"and start standbys without --bootstrap-expect",
				"site", self.Site, "other_node", peer.Name, "other_site", peer.Site)
			return
		}
		if err := g.checkMayJoin(peer.Server); err != nil && peer.HasState {
			g.log.Warn("this node cannot join the cluster yet", "error", err, "told_by", peer.Name)
			return
		}
		discovered = append(discovered, peer.Name)
		if err := g.checkClusterLevel(peer); err != nil {
			g.log.Error("this node cannot join the cluster", "error", err, "told_by", peer.Name)
			return
		}
	}
	if self.Cluster != "" {
		g.log.Warn("waiting for the leader to add this node to the cluster; the leader must see this node by gossip and reach its peer port, so check the leader's log", "cluster", self.Cluster, "heard_of", discovered)
		return
	}
	if self.Expect == 0 {
		g.log.Warn("waiting to join an existing cluster (--join is set without --bootstrap-expect); check --join, the firewall (TCP and UDP) and the cluster secret", "heard_of", discovered)
		return
	}
	if uint64(len(discovered)) > self.Expect {
		g.log.Warn("cannot form a cluster because more nodes were discovered than --bootstrap-expect; check that it is the same on all nodes and that --join lists no nodes of another cluster", "expect", self.Expect, "heard_of", discovered)
		return
	}
	g.log.Warn("waiting for more nodes to form the cluster; check that all nodes use the same --join, --bootstrap-expect and cluster secret", "expect", self.Expect, "heard_of", discovered)
}

// updateGossipMeta refreshes the fields of this node's gossip metadata that can change.
func (g *Group) updateGossipMeta(m *gossip.Meta) {
	id, boot := g.dir.Identity()
	m.Cluster, m.Boot, m.HasState, m.Leaving, m.Level = id.Cluster, boot, g.hasState(), g.leaving.Load(), g.dir.Level()
}
