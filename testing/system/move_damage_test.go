package system

import (
	"bytes"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestMoveOverDamage moves a backlog of which each node has other damaged messages, to a queue whose
// consumer takes them at once. So every node needs a message that the others have already removed.
func TestMoveOverDamage(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, "--offload-after", "200ms")
	n1 := c.Nodes[0]
	publishBacklog(t, c)
	check(t, harness.Declare(n1, "target", nil))
	deliveries := must(channel(t, n1).Consume("target", "", true, false, false, false, nil))(t)
	for _, n := range c.Nodes {
		awaitInFiles(t, n)
	}
	for k, n := range c.Nodes {
		flipWaiting(t, n, k)
		flipWaiting(t, n, 20+k)
	}
	check(t, n1.Post(t.Context(), "/api/queues/%2F/backlog/messages/move?to=target&background=true", struct{}{}))
	for i := range backlogMessages {
		if d := next(t, deliveries); !bytes.Equal(d.Body, waiting(i)) {
			t.Fatalf("%.40q… is delivered as message %d", d.Body, i)
		}
	}
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	for _, n := range c.Nodes {
		if !n.Running() {
			t.Errorf("%s has exited", n.Name)
		}
	}
}
