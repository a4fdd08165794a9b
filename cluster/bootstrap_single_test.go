package cluster

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/testing/credentials"
)

// seedWithTwoJoiners starts a seed node without a join list and adds two nodes to it, as a new user
// would.
func seedWithTwoJoiners(t *testing.T, adjust func(*Config)) (c *testCluster, seed *testNode) {
	c = newCluster(t, 1, func(cfg *Config) {
		fastPromotion(cfg)
		if adjust != nil {
			adjust(cfg)
		}
	}).start()
	seed = c.leader()
	for _, name := range []string{"n2", "n3"} {
		c.addWith(name, adjust)
	}
	c.awaitAllVoters()
	return c, seed
}

// loseDisk stops the node and deletes its data directory.
func (x *testNode) loseDisk() {
	x.t.Helper()
	x.stop()
	if err := os.RemoveAll(x.cfg.DataDir); err != nil {
		x.t.Fatal(err)
	}
}

// TestSeedThatLostItsDisk restarts the seed with its original flags and an empty data directory. It
// must rejoin its cluster instead of bootstrapping a new one.
func TestSeedThatLostItsDisk(t *testing.T) {
	t.Parallel()
	for name, adjust := range map[string]func(*Config){
		"plain":  nil,
		"secret": func(cfg *Config) { cfg.Trust = credentials.Trust(t, "of the cluster") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, seed := seedWithTwoJoiners(t, adjust)
			c.leader().propose(1)
			home := seed.group.Cluster()
			seed.loseDisk()
			c.leader()
			seed.start()
			c.awaitAllVoters()
			seed.awaitApplied("duty-1")
			if seed.group.Cluster() != home {
				t.Errorf("cluster ID after the restart = %s, want %s", seed.group.Cluster(), home)
			}
			if leadCalls := seed.leadCalls(); len(leadCalls) > 0 && leadCalls[0] <= firstLeaderTerm {
				t.Errorf("the seed led term %d, so it bootstrapped a new cluster instead of rejoining", leadCalls[0])
			}
		})
	}
}

// firstLeaderTerm is the term of the first leader of a new cluster.
const firstLeaderTerm = 2

// TestSeedThatBootstrappedByMistakeStopsServing restarts an empty seed while the other nodes are
// down, so that it bootstraps. Once they return, it must stop serving, even after another restart.
func TestSeedThatBootstrappedByMistakeStopsServing(t *testing.T) {
	t.Parallel()
	c, seed := seedWithTwoJoiners(t, func(cfg *Config) { cfg.Trust = credentials.Trust(t, "of the cluster") })
	seed.loseDisk()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(x *testNode) bool { return x == seed })
	for _, x := range others {
		x.stop()
	}
	seed.start()
	awaitLeadership(t, seed.group, func(l replicated.Leadership) bool { return l.Self })
	seed.propose(1)
	for _, x := range others {
		x.start()
	}
	servesNobody := func() {
		t.Helper()
		awaitLeadership(t, seed.group, func(l replicated.Leadership) bool { return l.Node == "" && l.Term > 0 && seed.group.isClaimed() })
		if err := seed.group.Propose(t.Context(), testProposal("duty", 1, "late")); !errors.Is(err, ErrNotLeader) {
			t.Errorf("Propose() on the claimed seed = %v, want ErrNotLeader", err)
		}
	}
	servesNobody()
	seed.stop()
	seed.start()
	servesNobody()
	if leadCalls := seed.leadCalls(); len(leadCalls) > 0 {
		t.Errorf("the claimed seed became the leader after a restart: Lead and Follow calls = %v, want none", leadCalls)
	}
}

// TestOnlyASingleNodeCanBeClaimed checks when a node is claimed, which means that it stops serving
// because another cluster expects a member with its name at its address. A dial from another
// cluster claims a node only if the node is alone and the dial asks for its name.
func TestOnlyASingleNodeCanBeClaimed(t *testing.T) {
	t.Parallel()
	c, seed := seedWithTwoJoiners(t, nil)
	outsider := newCluster(t, 1, nil).start().leader()
	dialServer := func(server string) {
		t.Helper()
		if _, err := outsider.group.port.Dial(t.Context(), seed.group.PeerAddr(), 1, server); err == nil {
			t.Fatal("Dial() from another cluster succeeded, want an error")
		}
	}
	dialServer("n1-00000000")
	if seed.group.isClaimed() {
		t.Error("a cluster of three was claimed")
	}
	single := newCluster(t, 1, nil).start().leader()
	seed = single
	dialServer("n2-00000000")
	if single.group.isClaimed() {
		t.Error("the node was claimed by a dial for another name")
	}
	dialServer("n1-00000000")
	eventually(t, "the single node to be claimed", single.group.isClaimed)
	c.leader()
}

// On a busy machine, Raft can elect a new node before the node asks for its first election.
func TestLateFirstElectionKeepsTheLeader(t *testing.T) {
	t.Parallel()
	g := newCluster(t, 1, nil).start().leader().group
	_, before, _ := g.instance().leadership()
	g.startFirstElection()
	_, term, leads := g.instance().leadership()
	if !leads || term != before {
		t.Errorf("the node leads = %v in term %d, want it to keep leading term %d", leads, term, before)
	}
}
