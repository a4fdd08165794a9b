package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/storage"
)

// startWithFixedLeader starts three nodes whose first leader stays the leader, for tests that an
// election would invalidate. On a busy machine, an ordinary leader steps down when its heartbeats
// are late or its disk seems slow. These nodes have no election timeout and keep their logs in
// memory. adjust may be nil.
func startWithFixedLeader(t *testing.T, adjust func(*Config)) *testCluster {
	t.Helper()
	const never = 24 * time.Hour
	c := newCluster(t, 3, func(cfg *Config) {
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = never, never, never
		cfg.Stores = &storage.Elsewhere{Log: raft.NewInmemStore(), Vote: raft.NewInmemStore()}
		if adjust != nil {
			adjust(cfg)
		}
	}).start()
	founder := -1
	c.eventually("a node to create the cluster", func() bool {
		founder = slices.IndexFunc(c.nodes, func(x *testNode) bool { return x.group.isVoter() })
		return founder >= 0
	})
	elect(t, c.nodes[founder].group.instance())
	return c
}

// elect starts elections until the instance leads. Raft does not repeat a failed request for a
// vote, and a node refuses that request until it has learned of the cluster.
func elect(t *testing.T, in *raftInstance) {
	t.Helper()
	var next time.Time
	pause := 100 * time.Millisecond
	eventually(t, "the election", func() bool {
		if in.raft.State() == raft.Leader {
			return true
		}
		if time.Now().After(next) {
			if err := in.transport.InjectTimeoutNow(t.Context()); err != nil {
				t.Fatal(err)
			}
			next = time.Now().Add(pause)
			pause *= 2
		}
		return false
	})
}
