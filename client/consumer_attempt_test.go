package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// The handler snoozes its first delivery, and fails on all others.
func TestSnoozeAndAttempts(t *testing.T) {
	b := clienttest.Start(t)
	c, older := connect(t, b), newProxy(t, b)
	older.Mask("triagemq.retries")
	counted := []string{"1 false", "1 false", "2 true"}
	for _, test := range []struct {
		client *client.Client
		conf   client.ConsumerConfig
		want   []string
	}{
		{c, client.ConsumerConfig{Queue: "plain"}, counted},
		{c, client.ConsumerConfig{Queue: "tx", Transactional: true}, counted},
		{open(t, client.Config{Endpoints: []string{older.URL()}}), client.ConsumerConfig{Queue: "older"}, []string{"1 false", "2 false"}},
	} {
		queue := client.Queue{
			Name: test.conf.Queue, DeliveryLimit: 1,
			Retry: client.Backoff{Min: time.Millisecond}, RetryMultiplier: 3, RetryJitterPercent: 20,
		}
		declare(t, test.client, client.Topology{Queues: []client.Queue{queue}})
		publish(t, c, client.Message{Key: queue.Name})
		attempts := make(chan string, 8)
		consume(t, test.client, test.conf, func(_ context.Context, d *client.Delivery) error {
			attempts <- fmt.Sprint(d.Attempt, d.LastAttempt)
			if d.Headers["x-job-attempt"] != nil || d.Headers["x-job-retries-left"] != nil {
				t.Errorf("the handler could forward the headers %v", d.Headers)
			}
			if !d.Redelivered {
				return client.Snooze(time.Millisecond)
			}
			return errors.New("down")
		})
		for i, want := range test.want {
			if got := receive(t, "a delivery", attempts); got != want {
				t.Errorf("delivery %d from %s has Attempt and LastAttempt %q, want %q", i+1, queue.Name, got, want)
			}
		}
	}
	var declared struct{ Arguments map[string]any }
	decode(t, manage(t, b, http.MethodGet, "queues/%2F/plain", ""), &declared)
	if got := fmt.Sprint(declared.Arguments); !strings.Contains(got, "jitter:20") || !strings.Contains(got, "multiplier:3") {
		t.Errorf("arguments = %s, want the multiplier and the jitter", got)
	}
}

func TestOwnAttemptHeaderReachesTheHandler(t *testing.T) {
	c := connect(t, clienttest.Start(t))
	for queue, test := range map[string]struct {
		value any
		want  []string // Attempt and the header of each delivery
	}{
		"integer": {int64(7), []string{"1 7", "2 7"}},
		"digits":  {"7", []string{"7 7", "8 <nil>"}},
	} {
		declare(t, c, client.Topology{Queues: []client.Queue{{Name: queue, Retry: client.Backoff{Min: time.Millisecond}}}})
		publish(t, c, client.Message{Key: queue, Headers: client.Headers{"x-job-attempt": test.value}})
		attempts := make(chan string, 2)
		consume(t, c, client.ConsumerConfig{Queue: queue}, func(_ context.Context, d *client.Delivery) error {
			attempts <- fmt.Sprintf("%d %v", d.Attempt, d.Headers["x-job-attempt"])
			if !d.Redelivered {
				return errors.New("down")
			}
			return nil
		})
		for i, want := range test.want {
			if got := receive(t, "a delivery", attempts); got != want {
				t.Errorf("delivery %d from %s has %q, want %q", i+1, queue, got, want)
			}
		}
	}
}
