package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// TestLimit checks that the messages beyond the limit are never delivered, and that a failure does
// not count toward it.
func TestLimit(t *testing.T) {
	c := clienttest.Start(t).Client(t)
	for i, conf := range []client.ConsumerConfig{
		{Limit: 1}, {Limit: 10}, {Limit: 10, Prefetch: 4, Concurrency: 3}, {Limit: 3, Prefetch: 1},
	} {
		conf.Queue = fmt.Sprint("work", i)
		conf.Retry = client.Backoff{Min: time.Millisecond, Max: time.Millisecond}
		declare(t, c, client.Topology{Queues: []client.Queue{{Name: conf.Queue}}})
		const spare = 2
		for range conf.Limit + 1 + spare {
			publish(t, c, client.Message{Key: conf.Queue})
		}
		consumer, err := c.Consumer(conf)
		if err != nil {
			t.Fatal(err)
		}
		var calls atomic.Int32
		err = consumer.Run(t.Context(), func(context.Context, *client.Delivery) error {
			if calls.Add(1) == 1 {
				return client.Reject(errors.New("invalid"))
			}
			return nil
		})
		if err != nil {
			t.Fatalf("%+v: Run() = %v, want nil", conf, err)
		}
		if got := int(calls.Load()); got != conf.Limit+1 {
			t.Errorf("%+v: the handler ran %d times, want %d", conf, got, conf.Limit+1)
		}
		for range spare {
			if clienttest.Next(t, c, conf.Queue).Redelivered {
				t.Errorf("%+v: a message beyond the limit was delivered", conf)
			}
		}
	}
}
