// Command accounts syncs the changes of several accounts fairly, in order, and within a rate limit.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/client"
)

// changes is keyed by account. The broker enforces these settings across all workers.
var changes = client.Queue{Name: "changes", Keys: &client.Keys{
	Header:  "account",
	Ordered: true,
	Rate:    client.Rate{Count: 2, Per: time.Second},
}}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: strings.Split(os.Getenv("AMQP_URL"), ",")})
	if err != nil {
		log.Fatal(err)
	}
	err = c.Declare(ctx, client.Topology{Queues: []client.Queue{changes}})
	if err == nil && len(os.Args) > 1 {
		err = publish(ctx, c, os.Args[1], os.Args[2:])
	} else if err == nil {
		err = work(ctx, c)
	}
	if err = errors.Join(err, c.Close(context.Background())); err != nil {
		log.Fatal(err)
	}
}

func publish(ctx context.Context, c *client.Client, account string, bodies []string) error {
	var messages []client.Message
	for _, body := range bodies {
		messages = append(messages, client.Message{Key: changes.Name, Headers: client.Headers{"account": account}, Body: []byte(body)})
	}
	return c.PublishAll(ctx, messages...)
}

// work handles one change at a time, so that its output shows the order of the deliveries. Any
// Concurrency keeps the order of each account. Prefetch should match it, because the broker counts
// a job toward the rate when it delivers the job, not when the handler starts.
func work(ctx context.Context, c *client.Client) error {
	worker, err := c.Consumer(client.ConsumerConfig{Queue: changes.Name, Concurrency: 1, Prefetch: 1})
	if err != nil {
		return err
	}
	return worker.Run(ctx, func(_ context.Context, d *client.Delivery) error {
		fmt.Printf("%v: %s\n", d.Headers["account"], d.Body)
		return nil // An error holds back this account's later changes until the retry succeeds.
	})
}
