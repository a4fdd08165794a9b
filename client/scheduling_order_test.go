package client_test

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

func declareOrdered(t *testing.T, c *client.Client) {
	declare(t, c, client.Topology{Queues: []client.Queue{{Name: "q", DeliveryLimit: -1, Keys: &client.Keys{Header: "account", Ordered: true}}}})
}

// TestOrderPerKey checks that concurrent handlers see each key's messages in order, although
// handlers fail, panic and lose their connections.
func TestOrderPerKey(t *testing.T) {
	const accounts, each = 6, 30
	b := clienttest.Start(t)
	p := newProxy(t, b)
	c := connect(t, b)
	declareOrdered(t, c)
	var messages []client.Message
	for n := range accounts * each {
		messages = append(messages, client.Message{Key: "q", Headers: client.Headers{"account": n / each}, Body: numbered(n%each + 1)})
	}
	publish(t, c, messages...)

	var mu sync.Mutex
	done := map[any]int{} // the latest message of each account that has succeeded
	handle := func(_ context.Context, d *client.Delivery) error {
		n, _ := strconv.Atoi(string(d.Body))
		account := d.Headers["account"]
		switch {
		case d.Redelivered:
		case n%7 == 0:
			return errors.New("fails once")
		case n%11 == 0:
			panic("panics once")
		case n == 15:
			p.Cut()
		}
		mu.Lock()
		defer mu.Unlock()
		// The broker can redeliver before this client has noticed that its connection is gone, so
		// a handler of a lost connection may be late. Only skipping a message is always wrong.
		if n > done[account]+1 {
			t.Errorf("account %v: message %d follows message %d", account, n, done[account])
		}
		done[account] = max(done[account], n)
		return nil
	}
	conf := client.ConsumerConfig{Queue: "q", Retry: client.Backoff{Min: time.Millisecond, Max: 5 * time.Millisecond}}
	consume(t, c, conf, handle)
	consume(t, open(t, client.Config{Endpoints: []string{p.URL()}}), conf, handle)
	eventually(t, "all messages to succeed", func() bool {
		mu.Lock()
		defer mu.Unlock()
		total := 0
		for _, n := range done {
			total += n
		}
		return total == accounts*each
	})
}

// TestRetryHoldsBackOnlyItsKey uses a prefetch of 1, with which a failed message of a queue without
// keys waits in the client and blocks all others.
func TestRetryHoldsBackOnlyItsKey(t *testing.T) {
	c := clienttest.Start(t).Client(t)
	declareOrdered(t, c)
	for _, body := range []string{"a1", "a2", "b1", "b2", "b3"} {
		publish(t, c, client.Message{Key: "q", Headers: client.Headers{"account": body[:1]}, Body: []byte(body)})
	}
	handled := make(chan string, 5)
	consume(t, c, client.ConsumerConfig{Queue: "q", Prefetch: 1, Retry: client.Backoff{Min: time.Hour}}, func(_ context.Context, d *client.Delivery) error {
		if handled <- string(d.Body); string(d.Body) == "a1" {
			return errors.New("waits for an hour")
		}
		return nil
	})
	for _, want := range []string{"a1", "b1", "b2", "b3"} {
		if got := receive(t, "message "+want, handled); got != want {
			t.Fatalf("handled %s, want %s", got, want)
		}
	}
}
