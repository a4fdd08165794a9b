package system

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestOverflowAcrossLeaders publishes through a follower to a fanout exchange while the leader is
// killed. One bound queue has a length limit and the other has none. A confirmed message must be in
// both queues, and a rejected one in neither. A policy then shortens the unlimited queue.
func TestOverflowAcrossLeaders(t *testing.T) {
	t.Parallel()
	const limit, publishes, shortened = 300, 1000, 10
	c := harness.Start(t, 3)
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	node := c.Others(leader)[0]
	ch := channel(t, node)
	must(ch.QueueDeclare("small", true, false, false, false, amqp.Table{"x-max-length": limit, "x-overflow": "reject-publish"}))(t)
	must(ch.QueueDeclare("large", true, false, false, false, nil))(t)
	check(t, ch.QueueBind("small", "", "amq.fanout", false, nil))
	check(t, ch.QueueBind("large", "", "amq.fanout", false, nil))

	check(t, ch.Confirm(false))
	outcomes := ch.NotifyPublish(make(chan amqp.Confirmation, publishes))
	for i := range publishes {
		if i == limit/2 {
			leader.Kill()
		}
		check(t, ch.PublishWithContext(t.Context(), "amq.fanout", "", false, false, amqp.Publishing{Body: fmt.Append(nil, i)}))
	}
	acked, deadline := 0, within(t, 60*time.Second).Done()
	for range publishes {
		select {
		case outcome, open := <-outcomes:
			if !open {
				t.Fatal("the channel closed before all publishes were confirmed")
			}
			if outcome.Ack {
				acked++
			}
		case <-deadline:
			t.Fatal("timed out waiting for an ack or nack of every publish")
		}
	}
	for _, queue := range []string{"small", "large"} {
		if n := must(harness.QueueLength(node, queue))(t); n != limit || acked != limit {
			t.Errorf("%d publishes were acked and queue %s has %d messages, want %d for both", acked, queue, n, limit)
		}
	}

	putPolicy(t, node, "short", fmt.Sprintf(`{"pattern":"^large$","definition":{"max-length":%d},"apply-to":"queues"}`, shortened))
	if n := must(harness.QueueLength(node, "large"))(t); n != shortened {
		t.Errorf("queue length after the max-length policy = %d, want %d", n, shortened)
	}
	check(t, leader.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
}

func putPolicy(t *testing.T, n *harness.Node, name, policy string) {
	t.Helper()
	request := must(http.NewRequestWithContext(within(t, 30*time.Second), http.MethodPut, "http://"+n.HTTP+"/api/policies/%2f/"+name, strings.NewReader(policy)))(t)
	request.SetBasicAuth("guest", "guest")
	response := must(http.DefaultClient.Do(request))(t)
	check(t, response.Body.Close())
	if response.StatusCode != http.StatusCreated {
		t.Fatalf("PUT of a policy = %s, want 201", response.Status)
	}
}
