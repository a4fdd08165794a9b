package system

import (
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

type leasedMessage struct {
	Body, ReceiptHandle string
	Attributes          struct{ ApproximateReceiveCount string }
}

// callJobs runs an SQS action for the queue "jobs" on a node, and returns any messages. It repeats
// the action while the node is unavailable, as an SDK would.
func callJobs(t *testing.T, n *harness.Node, action string, request map[string]any) []leasedMessage {
	t.Helper()
	client := harness.NewSQSClient(n.SQS)
	defer client.Close()
	if action != "CreateQueue" {
		request["QueueUrl"] = "jobs"
	}
	var result struct{ Messages []leasedMessage }
	ctx := within(t, time.Minute)
	check(t, harness.Poll(ctx, func() error {
		if action == "ReceiveMessage" {
			return client.Call(ctx, action, request, &result)
		}
		return client.Call(ctx, action, request, nil)
	}))
	return result.Messages
}

// TestLeasesOutliveTheirNodeAndLeader receives messages on the leader and kills it. The leases must
// go on, and the other nodes must accept their handles. The same must hold after all nodes restart.
func TestLeasesOutliveTheirNodeAndLeader(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, SQS: true})
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	a, b := c.Others(leader)[0], c.Others(leader)[1]
	receive := func(n *harness.Node, waitSeconds int) []leasedMessage {
		t.Helper()
		return callJobs(t, n, "ReceiveMessage", map[string]any{"MaxNumberOfMessages": 10, "WaitTimeSeconds": waitSeconds, "AttributeNames": []string{"All"}})
	}
	setVisibility := func(n *harness.Node, m leasedMessage, seconds int) {
		t.Helper()
		callJobs(t, n, "ChangeMessageVisibility", map[string]any{"ReceiptHandle": m.ReceiptHandle, "VisibilityTimeout": seconds})
	}
	wantAgain := func(got []leasedMessage, want leasedMessage) {
		t.Helper()
		if len(got) != 1 || got[0].Body != want.Body || got[0].Attributes.ApproximateReceiveCount != "2" {
			t.Fatalf("received %+v, want only %q, for the second time", got, want.Body)
		}
	}

	callJobs(t, a, "CreateQueue", map[string]any{"QueueName": "jobs", "Attributes": map[string]string{"VisibilityTimeout": "3600"}})
	for i := range 3 {
		callJobs(t, a, "SendMessage", map[string]any{"MessageBody": fmt.Sprint("job ", i)})
	}
	leased := receive(leader, 0)
	if len(leased) != 3 {
		t.Fatalf("a short poll returned %d of the 3 messages that another node had accepted", len(leased))
	}

	leader.Kill()
	must(c.AwaitLeader(within(t, 30*time.Second), leader))(t)
	// The restart closes the node's old sessions in the log, which would end an AMQP delivery.
	check(t, leader.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	for _, n := range c.Nodes {
		if got := receive(n, 0); len(got) > 0 {
			t.Fatalf("%s returned %+v during the lease", n.Name, got)
		}
	}
	leader.Kill()
	callJobs(t, a, "DeleteMessage", map[string]any{"ReceiptHandle": leased[0].ReceiptHandle})
	setVisibility(b, leased[1], 1)
	wantAgain(receive(a, 20), leased[1])

	a.Kill()
	b.Kill()
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	setVisibility(b, leased[2], 0)
	wantAgain(receive(leader, 0), leased[2])
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	var counts struct{ Attributes map[string]string }
	client := harness.NewSQSClient(a.SQS)
	defer client.Close()
	check(t, client.Call(t.Context(), "GetQueueAttributes", map[string]any{"QueueUrl": "jobs", "AttributeNames": []string{"All"}}, &counts))
	if ready, inFlight := counts.Attributes["ApproximateNumberOfMessages"], counts.Attributes["ApproximateNumberOfMessagesNotVisible"]; ready != "0" || inFlight != "2" {
		t.Errorf("%s messages are ready and %s in flight, want 0 and the 2 that were not deleted", ready, inFlight)
	}
}
