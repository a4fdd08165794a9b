package gossip

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/hashicorp/memberlist"
)

// Two clusters must never merge, but their nodes can still meet. Their --join lists may overlap,
// one cluster may reuse an address of the other, a node may be restored from an earlier cluster's
// data directory, or a new node may be given addresses of both.
//
// memberlist calls NotifyAlive before it accepts any report about a server, and that rejects the
// servers of other clusters. A server without a cluster ID is accepted until it reports one, and it
// joins neither cluster if it sees two. The peer port repeats the check on every connection.

// isForeignLocked reports whether the ID belongs to a different cluster than this node's.
func (m *Members) isForeignLocked(cluster string) bool {
	return cluster != "" && m.self.Cluster != "" && cluster != m.self.Cluster
}

// isLivePeerLocked reports whether a server is alive and belongs to this cluster or to none. The
// cluster is checked every time, because the server or this node may have joined a cluster after
// memberlist accepted the server.
func (m *Members) isLivePeerLocked(x *member) bool {
	return x.alive && !m.isForeignLocked(x.Cluster)
}

// checkCluster returns an error if the server belongs to another cluster or its metadata is
// unreadable.
func (m *Members) checkCluster(n *memberlist.Node) error {
	meta, err := decodeMeta(n.Name, n.Meta)
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.isForeignLocked(meta.Cluster) {
		return nil
	}
	if x := m.members[n.Name]; x != nil && x.Cluster != meta.Cluster {
		x.Cluster = meta.Cluster // it had no cluster when it was accepted
		m.Poke()
	}
	if !slices.Contains(m.foreignPeers, meta.Peer) {
		m.foreignPeers = append(m.foreignPeers[max(len(m.foreignPeers)+1-foreignPeersMax, 0):], meta.Peer)
	}
	if m.warnCooldown.Over("cluster " + meta.Cluster) {
		m.log.Warn("a node of another cluster appeared in the gossip and is kept out; check for overlapping --join lists or a reused address, and give each cluster its own secret",
			"cluster", m.self.Cluster, "other_cluster", meta.Cluster, "other_server", n.Name, "other_address", addressOf(n))
	}
	return fmt.Errorf("%s belongs to cluster %s, not %s", n.Name, meta.Cluster, m.self.Cluster)
}

const foreignPeersMax = 16

// PeerAddrs returns the peer addresses of all other servers that this node has met, sorted. They
// may be dead or belong to other clusters.
func (m *Members) PeerAddrs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	addrs := slices.Clone(m.foreignPeers)
	for _, x := range m.members {
		addrs = append(addrs, x.Peer)
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == "" || addr == m.self.Peer })
}

func addressOf(n *memberlist.Node) string {
	return net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port)))
}
