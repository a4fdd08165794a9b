//go:build ha

package system

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeStreams checks that streams are refused while a node runs an earlier version, and
// that the upgraded data directories keep them through a snapshot and a restart.
func TestHAUpgradeStreams(t *testing.T) { withEarlierBetween(t, 2, feature.Level3, upgradeStreams) }

func upgradeStreams(t *testing.T, old earlierVersion) {
	u := newIdleUpgrade(t, old)
	for _, n := range u.c.Nodes[1:] {
		u.restart(n, harness.Binary(t))
		err := harness.Declare(n, "events", amqp.Table{"x-queue-type": "stream"})
		if err == nil || !strings.Contains(err.Error(), "feature level 4") {
			t.Fatalf("declaring a stream on %s returned %v, want an error about the feature level", n.Name, err)
		}
	}
	u.restart(u.c.Nodes[0], harness.Binary(t))
	u.awaitLevel(currentLevel)
	fillSegments(t, u.c)
	for _, n := range u.c.Nodes {
		u.restart(n, harness.Binary(t))
		replaySegmented(t, n, 0, segmentedMessages)
	}
}
