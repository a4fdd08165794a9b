//go:build ha

package system

import (
	"net"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeExplainsALowLevel gives the feature level three reasons in turn to stay low: a hold,
// a node that is down, and a gossip port that cannot be reached.
func TestHAUpgradeExplainsALowLevel(t *testing.T) {
	withEarlierBetween(t, feature.Level6, feature.Level6, func(t *testing.T, old earlierVersion) {
		u := newIdleUpgrade(t, old)
		asked, odd := u.c.Nodes[0], u.c.Nodes[2]
		u.holdLevel(feature.Level6)
		for _, n := range u.c.Nodes {
			u.restart(n, harness.Binary(t))
		}
		awaitOutput(t, asked, "cluster status", "6, held there by feature_level_max", "Healthy.")
		awaitOutput(t, asked, "vhost set / --job-headers=false", "feature_level_max allows feature level 7 (now 6)")
		awaitOutput(t, asked, "doctor", "stays at 6 instead of 7, because feature_level_max holds it at 6")

		check(t, odd.Terminate(within(t, 30*time.Second)))
		u.holdLevel(0)
		awaitOutput(t, asked, "doctor", "because there is no answer from n3")

		// Each node advertises its old gossip address, but listens on another one.
		check(t, u.c.Terminate(within(t, 60*time.Second)))
		for _, n := range u.c.Nodes {
			_, port, _ := net.SplitHostPort(n.Gossip)
			n.AddArgs("--advertise-host", "127.0.0.1", "--gossip-addr", net.JoinHostPort("127.0.0.2", port))
			check(t, n.Start())
		}
		awaitOutput(t, asked, "doctor", "n1 reaches the peer port of n3, but does not see it in the gossip",
			"because the gossip does not include n2, n3")

		for _, n := range u.c.Nodes {
			n.AddArgs("--gossip-addr", n.Gossip)
			u.restart(n, harness.Binary(t))
		}
		u.awaitLevel(currentLevel)
		awaitOutput(t, asked, "doctor", "No problems found.")
	})
}
