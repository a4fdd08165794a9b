package cluster

import (
	"net"
	"testing"

	"github.com/triagemq/triagemq/testing/certs"
	"github.com/triagemq/triagemq/testing/credentials"
	"github.com/triagemq/triagemq/testing/logged"
)

// TestTwoClustersWhoseListsOverlap runs two clusters without secrets whose --join lists include
// each other. Each node may warn once, and both clusters must keep working separately.
func TestTwoClustersWhoseListsOverlap(t *testing.T) {
	t.Parallel()
	var clusters [2]*testCluster
	for i := range clusters {
		clusters[i] = newCluster(t, 2, nil).start()
		clusters[i].leader()
		clusters[i].stop()
	}
	var logs [2]logged.Lines
	for i, c := range clusters {
		for _, x := range c.nodes {
			x.cfg.Join = append(x.cfg.Join, clusters[1-i].nodes[0].cfg.GossipAddr)
			x.cfg.Logger = logs[i].Logger(x.name)
		}
	}
	for _, c := range clusters {
		c.start()
	}
	for i, c := range clusters {
		ids := []string{c.nodes[0].group.Cluster(), clusters[1-i].nodes[0].group.Cluster()}
		eventually(t, "a warning with both cluster IDs", func() bool { return logs[i].Count("kept out", "cluster="+ids[0], "other_cluster="+ids[1]) > 0 })
		sent := c.leader().send(c.leader().openStream(), 1, 5)
		for _, x := range c.nodes {
			x.awaitApplied(sent...)
			if _, others := x.group.gossip.Snapshot(); len(others) != 1 || others[0].Cluster != ids[0] {
				t.Errorf("%s of cluster %d has the gossip peers %+v, want only the other node of its cluster", x.name, i, others)
			}
			if n := len(x.group.Members()); n != 2 {
				t.Errorf("%s of cluster %d has %d members, want 2", x.name, i, n)
			}
		}
		if n := logs[i].Count("kept out"); n > len(c.nodes) {
			t.Errorf("cluster %d logged the warning %d times, want at most once per node", i, n)
		}
	}
}

// TestJoinerThatKnowsTwoClusters gives a new node the addresses of two clusters. It may join one of
// them or neither, but must not introduce them to each other.
func TestJoinerThatKnowsTwoClusters(t *testing.T) {
	t.Parallel()
	a, b := newCluster(t, 1, nil).start().leader(), newCluster(t, 1, nil).start().leader()
	var logs logged.Lines
	between := newCluster(t, 1, func(cfg *Config) {
		cfg.BootstrapExpect, cfg.Join, cfg.Logger = 0, []string{a.cfg.GossipAddr, b.cfg.GossipAddr}, logs.Logger("between")
	}).start().nodes[0]
	eventually(t, "a warning about the two clusters", func() bool {
		return logs.Count("discovered more than one cluster") > 0 || logs.Count("kept out", "other_cluster=") > 0
	})
	for _, way := range [][2]*testNode{{a, b}, {b, a}} {
		_, others := way[0].group.gossip.Snapshot()
		for _, x := range others {
			if x.Server == way[1].group.Self() {
				t.Errorf("%s has %s of the other cluster as a gossip peer", way[0].group.Self(), x.Server)
			}
		}
	}
	if id := between.group.Cluster(); id != "" && id != a.group.Cluster() && id != b.group.Cluster() {
		t.Errorf("the new node has cluster ID %q, want that of either cluster or none", id)
	}
}

func TestMismatchedSecretIsLogged(t *testing.T) {
	t.Parallel()
	var logs logged.Lines
	a := newCluster(t, 2, func(cfg *Config) { cfg.Trust, cfg.Logger = credentials.Trust(t, "a"), logs.Logger("a") }).start()
	a.leader()
	newCluster(t, 2, func(cfg *Config) {
		cfg.Trust, cfg.Join = credentials.Trust(t, "b"), append(cfg.Join, a.nodes[0].cfg.GossipAddr)
	}).start()
	eventually(t, "a warning about undecryptable gossip", func() bool { return logs.Count("cannot decrypt a gossip message") > 0 })
	if _, others := a.nodes[0].group.gossip.Snapshot(); len(others) != 1 {
		t.Errorf("other gossip members = %+v, want only the one with the same secret", others)
	}
}

// TestClusterWithCertificates runs three nodes with certificates, with and without a secret. They
// must elect a leader, and gossip must notice when a node stops and returns.
func TestClusterWithCertificates(t *testing.T) {
	t.Parallel()
	authority := certs.New(t)
	for _, secret := range []string{"", "s"} {
		t.Run("secret "+secret, func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *Config) { cfg.Trust = credentials.Certified(t, authority, secret) }).start()
			x := c.leader()
			sent := x.send(x.openStream(), 1, 5)
			for _, y := range c.nodes {
				y.awaitApplied(sent...)
			}
			f := c.follower()
			f.stop()
			eventually(t, "gossip to drop the stopped node", func() bool { _, others := x.group.gossip.Snapshot(); return len(others) == 1 })
			f.start()
			eventually(t, "gossip to list the restarted node", func() bool { _, others := x.group.gossip.Snapshot(); return len(others) == 2 })
			f.awaitApplied(sent...)
			if c, err := net.ListenPacket("udp", f.group.GossipAddr()); err != nil {
				t.Errorf("cannot bind UDP on the gossip address, which a node with certificates should leave unused: %v", err)
			} else {
				c.Close()
			}
		})
	}
}

// TestMembersFindEachOtherWithoutTheirJoinNode restarts a cluster whose --join lists name only a
// node that is gone, and then replaces a node that has lost its disk.
func TestMembersFindEachOtherWithoutTheirJoinNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, fastPromotion).start()
	c.awaitAllVoters()
	sent := c.leader().send(c.leader().openStream(), 1, 5)
	for _, x := range c.nodes {
		x.awaitApplied(sent...)
	}
	c.stop()
	retired := freeAddr(t)
	for _, x := range c.nodes {
		x.cfg.BootstrapExpect, x.cfg.Join = 1, []string{retired}
	}
	// The third node stays down, so that no gossip remembers its address.
	lost := c.nodes[2]
	for _, x := range c.nodes[:2] {
		x.start()
	}
	for _, x := range c.nodes[:2] {
		eventually(t, "gossip to list the running members", func() bool {
			members := x.group.Members()
			return !members[0].NotInGossip && !members[1].NotInGossip && members[2].NotInGossip
		})
	}
	lost.cfg.DataDir = t.TempDir()
	lost.start()
	lost.awaitApplied(sent...)
	c.awaitAllVoters()
}
