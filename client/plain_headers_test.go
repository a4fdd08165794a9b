package client_test

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// turnOffJobHeaders also declares the queue "q".
func turnOffJobHeaders(t *testing.T, b *clienttest.Broker) {
	t.Helper()
	// The API is unavailable until the node accepts clients.
	declare(t, connect(t, b), client.Topology{Queues: []client.Queue{{Name: "q"}}})
	manage(t, b, http.MethodPut, "vhosts/%2F", `{"job_headers":false}`)
}

func TestJobFieldsAreRefusedWithPlainHeaders(t *testing.T) {
	b := clienttest.Start(t)
	turnOffJobHeaders(t, b)
	c := connect(t, b)
	for _, m := range []client.Message{{Key: "q", RunIn: time.Hour}, {Key: "q", AfterBatch: "b"}} {
		err := c.Publish(t.Context(), m)
		if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "job-headers=false") {
			t.Errorf("Publish(%+v) = %v, want a refusal that names the setting", m, err)
		}
	}
	// The client refuses this combination only if the header makes the message a member.
	publish(t, c, client.Message{Key: "q", Delay: time.Hour, Headers: client.Headers{"x-batch": "b"}})
}

func TestJobDoesNotRunEarlyAfterJobHeadersAreTurnedOff(t *testing.T) {
	b := clienttest.Start(t)
	c := connect(t, b)
	publish(t, c, client.Message{Key: "nowhere", Optional: true}) // opens the connection
	turnOffJobHeaders(t, b)
	err := c.Publish(t.Context(), client.Message{Key: "q", ID: "early", RunIn: time.Hour})
	if err == nil || !strings.Contains(err.Error(), "job-headers=false") {
		t.Errorf("Publish() = %v, want an error that names the setting", err)
	}
	publish(t, c, client.Message{Key: "q", ID: "next"})
	if d := clienttest.Next(t, c, "q"); d.ID != "next" {
		t.Errorf("the first delivery is %q, want next", d.ID)
	}
}

func TestHandlerGetsPlainHeaders(t *testing.T) {
	b := clienttest.Start(t)
	turnOffJobHeaders(t, b)
	c := connect(t, b)
	headers := client.Headers{"x-batch": "b", "x-debounce-id": "d", "x-job-attempt": "7", "x-job-retries-left": "0"}
	publish(t, c, client.Message{Key: "q", Headers: headers})
	deliveries := make(chan *client.Delivery, 2)
	consume(t, c, client.ConsumerConfig{Queue: "q"}, func(_ context.Context, d *client.Delivery) error {
		deliveries <- d
		if d.Redelivered {
			return nil
		}
		return client.RetryAfter(time.Millisecond, errors.New("failed"))
	})
	for attempt := 1; attempt <= 2; attempt++ {
		d := receive(t, "a delivery", deliveries)
		if !maps.Equal(d.Headers, headers) {
			t.Errorf("attempt %d has the headers %v, want %v", attempt, d.Headers, headers)
		}
		if d.Attempt != attempt || d.LastAttempt {
			t.Errorf("Attempt, LastAttempt = %d, %t, want %d, false", d.Attempt, d.LastAttempt, attempt)
		}
	}
}
