package browser_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestFailureGroupLeadsToAttempts lets jobs fail twice with different status codes, and follows one
// group of dead letters to the page of a job. It then searches for other jobs on the same node.
func TestFailureGroupLeadsToAttempts(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, 1, append(quickStart(), "--trace-url", traceSite+"{trace_id}")...).Nodes[0]
	c := openClient(t, n)
	err := c.Declare(t.Context(), client.Topology{Queues: []client.Queue{{Name: "hooks", DeliveryLimit: 1, Retry: client.Backoff{Min: time.Millisecond, Max: time.Millisecond}}}})
	if err != nil {
		t.Fatal(err)
	}
	for host, status := range map[string]int{"ada": 503, "grace": 503, "edsger": 404} {
		publish(t, n, "hooks", fmt.Appendf(nil, "POST https://%s.example.org/hook: HTTP %d", host, status), nil)
	}
	consumer, err := c.Consumer(client.ConsumerConfig{Queue: "hooks"})
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() {
		_ = consumer.Run(t.Context(), func(_ context.Context, d *client.Delivery) error { return errors.New(string(d.Body)) })
	})

	p := openSignedIn(t, n)
	p.navigate("dead")
	p.awaitText("td.reason", "POST <url>: HTTP 404")
	p.awaitText("a.tally", "2")
	p.awaitText(".placeholders", "<url> stands for a URL")
	p.click("a.tally", "1")
	p.await(`document.querySelectorAll('td.message').length === 1`)
	p.click("td.message a", "edsger")
	p.awaitText("h1 .badge", "dead")
	p.awaitText("p.lead", "has had 2 attempts")
	p.await(`document.querySelectorAll('.attempts .error-text').length === 2`)

	p.navigate("dead?died_in=hook")
	p.awaitText(".callout", "There is no queue named “hook”. Did you mean hooks?")

	checkJobSearch(t, n, p)
	checkJobLists(t, n, p)
	checkShorteningOfRecords(p)
}

func TestPageOfAScheduledJob(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "queues/%2F/wait", fields{"arguments": fields{"x-message-ttl": 3_600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "emails"}})
	publish(t, n, "wait", []byte("remind ada"), nil)
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/wait?bound_for=emails")
	p.awaitText(".chip", "Bound for emails")
	p.click("td.message a", "remind ada")
	p.awaitText("h1 .badge", "scheduled")
	p.awaitText("p.lead", "It then goes to emails.")
}
