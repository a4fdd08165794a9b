//go:build root

package system

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestRootReplayOfKeysBeyondTheMemoryLimit gives keys to a backlog, and then restarts the node with
// less memory than those keys take. The node must start and name the policy. Deleting the policy
// must clear the alarm and keep all messages.
func TestRootReplayOfKeysBeyondTheMemoryLimit(t *testing.T) {
	const queues, jobs = 25, 40_000
	group := harness.NewCgroup(t, "keys", 2<<30)
	c := harness.StartConfig(t, harness.Config{Binary: harness.Binary(t), Nodes: 1, Hosts: []harness.Host{group.Host()}})
	n := c.Nodes[0]
	ch := channel(t, n)
	for i := range queues {
		check(t, harness.Declare(n, fmt.Sprint("jobs", i), nil))
		check(t, ch.QueueBind(fmt.Sprint("jobs", i), "", "amq.fanout", false, nil))
	}
	policy := `{"pattern": "^jobs", "definition": {"key-from": "routing-key", "key-ordered": true}}`
	if status, text := request(t, n, "PUT", "/api/policies/%2F/order", policy); status != http.StatusCreated {
		t.Fatalf("setting the policy: status %d, %s", status, text)
	}
	for i := range jobs {
		check(t, ch.Publish("amq.fanout", fmt.Sprint("invoice-", i), false, false, amqp.Publishing{}))
	}
	awaitAllJobs := func() {
		check(t, harness.Poll(within(t, 2*time.Minute), func() error {
			for i := range queues {
				if ready, err := harness.QueueLength(n, fmt.Sprint("jobs", i)); ready != jobs {
					return fmt.Errorf("queue %d has %d messages (error: %v), want %d", i, ready, err, jobs)
				}
			}
			return nil
		}))
	}
	awaitAllJobs()

	n.Kill()
	check(t, group.SetLimit(192<<20))
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 2*time.Minute)))
	const remedy = "policy delete --vhost / order"
	if log := string(must(os.ReadFile(n.LogFile()))(t)); !strings.Contains(log, "triagemq "+remedy) {
		t.Fatalf("the log does not contain the command %q", remedy)
	}
	triagemq(t, 0, "Deleted", append(strings.Fields(remedy), "--yes", "--url", "http://"+n.HTTP)...)
	awaitAllJobs()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if status, text := request(t, n, "GET", "/api/health/checks/alarms", ""); status != http.StatusOK {
			return fmt.Errorf("an alarm is still active: %s", text)
		}
		return nil
	}))
}
