package cli

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestDeleteOfAnUnackedMessage(t *testing.T) {
	b, c := brokerWith(t, "q")
	err := c.PublishAll(t.Context(), client.Message{Key: "q", ID: "held"}, client.Message{Key: "q", ID: "ready"})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	runAt(t, b, nil, &out, "message", "list", "q", "--json")
	var listed []struct{ ID string }
	if err := json.Unmarshal([]byte(out.String()), &listed); err != nil {
		t.Fatalf("message list printed %s: %v", out.String(), err)
	}
	held, ready := " --id "+listed[0].ID, " --id "+listed[1].ID

	consumer, err := c.Consumer(client.ConsumerConfig{Queue: "q", Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	delivered, done := make(chan struct{}), make(chan struct{})
	var consuming sync.WaitGroup
	defer consuming.Wait()
	defer close(done)
	consuming.Go(func() {
		_ = consumer.Run(t.Context(), func(context.Context, *client.Delivery) error {
			close(delivered)
			<-done
			return nil
		})
	})
	<-delivered

	const refusal = "did not delete 1 message that you named by ID"
	for _, s := range []step{
		{held, exit.Unhealthy, refusal},
		{held + " --json", exit.Unhealthy, refusal},
		{"--message-id held", exit.Unhealthy, "To cancel a running job, run: triagemq job cancel held --queue q"},
		{held + " --dry-run", exit.OK, "Would skip 1 message (unacked)."},
		{held + ready, exit.Unhealthy, "Deleted 1 message."},
		{ready, exit.OK, "Deleted 0 messages."},
		{"", exit.OK, "Skipped 1 message (unacked)."},
	} {
		out.Reset()
		code, stderr := runAt(t, b, nil, &out, strings.Fields("message delete q "+s.line)...)
		if code != s.code {
			t.Errorf("message delete q %s: exit code %d, want %d", s.line, code, s.code)
		}
		if got := out.String() + stderr; !strings.Contains(got, s.want) {
			t.Errorf("message delete q %s printed %q, want %q", s.line, got, s.want)
		}
	}

	if err := c.PublishAll(t.Context(), client.Message{Key: "q"}); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	runAt(t, b, nil, &out, "message", "delete", "q", "--limit", "5", "--yes")
	if want := "Deleted 1 message.\nSkipped 1 message (unacked).\n"; !strings.Contains(out.String(), want) {
		t.Errorf("a deletion below its limit printed %q, want %q", out.String(), want)
	}
}
