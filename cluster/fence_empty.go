package cluster

import (
	"slices"

	"github.com/triagemq/triagemq/cluster/sites"
)

// A node that has lost its disk takes the cluster ID from whichever node it meets first. If that
// cluster has no leader and is then superseded, nobody ever adds the node, and the node has no
// users with which an operator could make it rejoin. It has no data to lose either, so it follows
// the promotion by itself. It is no member of either cluster, so it asks the nodes that it has met.

// isEmpty reports whether this node has neither a log entry nor a snapshot.
func (g *Group) isEmpty() bool {
	in := g.instance()
	return in != nil && in.raft.LastIndex() == 0
}

// followIfEmpty makes an empty node rejoin once it knows that its cluster was superseded.
func (g *Group) followIfEmpty() {
	if g.fenceRecord().Successor() == nil || !g.isEmpty() {
		return
	}
	if err := g.beginRejoin(); err != nil && g.warnCooldown.Over("follow") {
		g.log.Error("cannot follow the promoted site", "error", err)
	}
}

// adoptSuperseded resolves the choice of a node that has no cluster ID, and sees both a superseded
// cluster and its successor. The node takes the old ID, so that the record applies to it and leads
// it to the successor.
func (g *Group) adoptSuperseded(record sites.Record) error {
	if record.Successor() == nil || g.Cluster() != "" {
		return nil
	}
	_, others := g.gossip.Snapshot()
	if !slices.Contains(clusterIDs(others), record.Cluster) {
		return nil
	}
	_, err := g.dir.AdoptCluster(record.Cluster)
	return err
}
