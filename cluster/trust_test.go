package cluster

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/testing/credentials"
	"github.com/triagemq/triagemq/transport/mux"
)

// TestTheSecretIsReplacedInARunningCluster follows the documented rotation steps, node by node,
// while proposals are sent. The leader must not change, and only the new secret may remain in use.
func TestTheSecretIsReplacedInARunningCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil)
	trusts := map[*testNode]*mux.Trust{}
	for _, x := range c.nodes {
		trusts[x] = credentials.Trust(t, "old")
		x.cfg.Trust = trusts[x]
		// Every connection is reopened six times, and that must not cause an election even on a
		// busy machine.
		x.cfg.HeartbeatTimeout, x.cfg.ElectionTimeout, x.cfg.LeaseTimeout = 2*time.Second, 2*time.Second, 2*time.Second
	}
	c.start()
	leader := c.leader()
	before, _ := leader.group.Leadership()
	follower := c.follower()
	next := uint64(1)
	for _, step := range [][]string{{"old", "new"}, {"new", "old"}, {"new"}} {
		for _, x := range c.nodes {
			if err := trusts[x].Replace(credentials.Secrets(step...)); err != nil {
				t.Fatal(err)
			}
			// A stream that was authenticated with a removed secret is reopened.
			sent := follower.send(follower.openStream(), next, next+9)
			next += 10
			for _, y := range c.nodes {
				y.awaitApplied(sent...)
			}
		}
	}
	if after, _ := leader.group.Leadership(); after.Term != before.Term || after.Node != before.Node {
		t.Errorf("leadership went from %+v to %+v, want no change", before, after)
	}
	for _, x := range c.nodes {
		if n := len(x.group.Members()); n != 3 {
			t.Errorf("%s has %d members, want 3", x.name, n)
		}
		if keys := gossip.Keys(trusts[x]); len(keys) != 1 || !bytes.Equal(keys[0], mux.DeriveKey([]byte("new, a secret of this test"), "gossip")) {
			t.Errorf("%s has %d gossip keys, want only the key derived from the new secret", x.name, len(keys))
		}
	}
}

// TestEncryptedConnectionsAreReused checks that an idle TLS connection can be pooled like a plain
// one, because a handshake costs more than most calls.
func TestEncryptedConnectionsAreReused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, nil)
	for _, x := range c.nodes {
		x.cfg.Trust = credentials.Trust(t, "one")
	}
	c.start()
	c.leader()
	from, to := c.nodes[0].group, c.nodes[1].group.Self()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	first, err := from.dial(ctx, to, mux.ProtocolCall)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	for range 3 {
		if _, reusable, err := roundTrip(ctx, first, callReadIndex, nil); !reusable {
			t.Fatalf("the connection is not reusable after a call (error: %v)", err)
		}
		if !first.Quiet() {
			t.Fatal("an idle TLS connection is treated as closed")
		}
	}
	if err := first.SetDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if !first.Quiet() {
		t.Fatal("an idle connection is treated as closed once the deadline of its last call has passed")
	}
	if err := c.nodes[1].group.port.Close(); err != nil {
		t.Fatal(err)
	}
	c.eventually("Quiet to detect the closed connection", func() bool { return !first.Quiet() })
}
