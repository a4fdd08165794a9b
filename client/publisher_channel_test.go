package client_test

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// TestPublisherUndeliverableReply checks that the return of a direct reply, which overtakes earlier
// messages on its channel, is not attributed to one of them.
func TestPublisherUndeliverableReply(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "work"}}})
	for range 200 {
		receipt, err := c.Send(t.Context(), client.Message{Key: "work"})
		if err != nil {
			t.Fatal(err)
		}
		expectError(t, c.Publish(t.Context(), client.Message{Key: "amq.rabbitmq.reply-to.gone"}), client.ErrUnroutable)
		if err := receipt.Wait(t.Context()); err != nil {
			t.Fatalf("Wait() for a routable message = %v, want nil and not the reply's error", err)
		}
	}
}

// TestPublisherWithdrawnMessage checks that the error for a withdrawn message, whose caller's
// context ended before the confirm, is not attributed to the next message.
func TestPublisherWithdrawnMessage(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "work"}}})
	for what, bad := range map[string]client.Message{"unroutable": {Key: "nowhere"}, "missing exchange": {Exchange: "missing"}} {
		t.Run(what, func(t *testing.T) {
			withdrawInFlight(t, b, bad)
			// Here the context may end at any step.
			for range 200 {
				ctx, cancel := context.WithCancel(t.Context())
				var sent sync.WaitGroup
				sent.Go(func() { _ = c.Publish(ctx, bad) })
				receipt, err := c.Send(t.Context(), client.Message{Key: "work"})
				cancel()
				if err != nil {
					t.Fatal(err)
				}
				sent.Wait()
				if err := receipt.Wait(t.Context()); err != nil {
					t.Fatalf("Wait() for a routable message = %v, want nil and not the withdrawn message's error", err)
				}
			}
		})
	}
}

// withdrawInFlight withdraws a message after it was sent and before the broker has received it. The
// message behind it must be confirmed.
func withdrawInFlight(t *testing.T, b *clienttest.Broker, bad client.Message) {
	proxy := newProxy(t, b)
	c := open(t, client.Config{Endpoints: []string{proxy.URL()}, Heartbeat: time.Hour})
	if bad.Exchange != "" {
		// The client sends only to an exchange that it has seen since its publisher connected.
		publish(t, c, client.Message{Key: "work"})
		manage(t, b, http.MethodPut, "exchanges/%2F/"+bad.Exchange, `{"type":"fanout"}`)
	}
	expectError(t, c.Publish(t.Context(), bad), client.ErrUnroutable)
	if bad.Exchange != "" {
		manage(t, b, http.MethodDelete, "exchanges/%2F/"+bad.Exchange, "")
	}
	proxy.Stall()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	bad.ID = "withdrawn"
	result := make(chan error, 1)
	go func() { result <- c.Publish(ctx, bad) }()
	eventually(t, "the message to be sent", func() bool { return proxy.Holds(bad.ID) })
	receipt, err := c.Send(t.Context(), client.Message{Key: "work"})
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	expectError(t, receive(t, "Publish to return", result), client.ErrUnknownOutcome)
	proxy.Resume()
	expectError(t, receipt.Wait(t.Context()), nil)
}
