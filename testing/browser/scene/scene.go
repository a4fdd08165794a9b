// Package scene simulates an online shop with a backlog of emails. It provides realistic queues,
// workers, failures, users and policies for screenshots of the web UI.
package scene

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/triagemq/triagemq/client"
)

// workload describes one queue with its publisher and its consumers.
type workload struct {
	queue    client.Queue
	key      string        // binding key to the exchange "shop", or "" for none
	backlog  int           // initial number of messages
	interval time.Duration // between publishes, or 0 for no publisher
	workers  int
	workTime time.Duration // per message
	failure  func(n int) error
	body     func(n int) string
	priority func(n int) uint8
	delay    time.Duration // before each message is routed
}

var names = []string{"ada", "grace", "edsger", "barbara", "donald", "radia", "مريم", "leslie"}

func customer(n int) string { return names[n%len(names)] }

var workloads = []workload{
	{
		queue: client.Queue{Name: "emails"}, key: "order.*", backlog: 700, interval: 24 * time.Millisecond, workers: 8, workTime: 260 * time.Millisecond,
		body: func(n int) string {
			return fmt.Sprintf(`{"to":"%s@example.org","template":"order_confirmed","order":%d,"locale":"en"}`, customer(n), 48000+n)
		},
		failure: func(n int) error {
			switch n % 90 {
			case 7:
				return client.Reject(fmt.Errorf("user %d is unknown", 48000+n))
			case 31:
				return client.Reject(errors.New("template order_confirmed has no locale “xx”"))
			}
			return nil
		},
		priority: func(n int) uint8 { return []uint8{0, 0, 0, 0, 5, 9}[n%6] },
	},
	{queue: client.Queue{Name: "images.resize"}, backlog: 900, interval: 400 * time.Millisecond, workers: 4, workTime: 350 * time.Millisecond, body: func(n int) string {
		return fmt.Sprintf(`{"source":"s3://shop/uploads/%d.jpg","sizes":[320,640,1280]}`, 9000+n)
	}},
	{queue: client.Queue{Name: "invoices"}, key: "order.paid", backlog: 12, interval: 1500 * time.Millisecond, body: func(n int) string {
		return fmt.Sprintf(`{"order":%d,"total":"%d.90","currency":"EUR"}`, 48000+n, 10+n%90)
	}},
	{
		queue: client.Queue{Name: "webhooks", DeliveryLimit: 2, Retry: client.Backoff{Min: 4 * time.Second, Max: 10 * time.Second}}, key: "order.#", interval: 300 * time.Millisecond, workers: 6, workTime: 60 * time.Millisecond,
		body: func(n int) string {
			return fmt.Sprintf(`{"url":"https://hooks.example.com/%d","event":"order.paid"}`, n)
		},
		failure: func(n int) error {
			if n%5 == 0 {
				return errors.New("hooks.example.com answered 503")
			}
			return nil
		},
	},
	{queue: client.Queue{Name: "search.index"}, key: "#", interval: 30 * time.Millisecond, workers: 8, workTime: 8 * time.Millisecond, body: func(n int) string { return fmt.Sprintf(`{"product":%d}`, n) }},
	{queue: client.Queue{Name: "sessions.expire"}, interval: 200 * time.Millisecond, workers: 1, workTime: 2 * time.Millisecond, body: func(n int) string { return fmt.Sprint(n) }},
	{queue: client.Queue{Name: "reports.monthly"}, backlog: 64, workers: 1, workTime: time.Hour, body: func(n int) string { return fmt.Sprintf(`{"report":"sales","month":"2026-%02d"}`, 1+n%12) }},
	{
		queue: client.Queue{Name: "crm.sync", Retry: client.Backoff{Min: 20 * time.Second, Max: time.Minute}}, backlog: 20, interval: 2 * time.Second, workers: 4, workTime: 20 * time.Millisecond,
		body:    func(n int) string { return fmt.Sprintf(`{"contact":"%s@example.org"}`, customer(n)) },
		failure: func(int) error { return errors.New("dial tcp 10.0.4.17:443: connection refused") },
	},
	{
		queue: client.Queue{Name: "imports", Keys: &client.Keys{Header: "customer", Rate: client.Rate{Count: 3, Per: time.Minute}, Rules: map[string]client.KeyRule{"100": {Weight: 5}}}}, backlog: 2000, interval: 500 * time.Millisecond, workers: 6, workTime: 300 * time.Millisecond,
		body: func(n int) string { return fmt.Sprintf(`{"row":%d}`, n) },
	},
	{queue: client.Queue{Name: "newsletter"}, backlog: 240, delay: 6 * time.Hour, workers: 1, body: func(n int) string { return fmt.Sprintf(`{"to":"%s@example.org"}`, customer(n)) }},
}

// Play declares the shop's topology, and runs its publishers and consumers until ctx ends.
func Play(ctx context.Context, endpoints []string) error {
	c, err := client.Open(ctx, client.Config{Endpoints: endpoints, Name: "shop", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer c.Close(context.WithoutCancel(ctx))
	t := client.Topology{Exchanges: []client.Exchange{{Name: "shop", Kind: client.Topic}}}
	for _, j := range workloads {
		t.Queues = append(t.Queues, j.queue)
		if j.key != "" {
			t.Bindings = append(t.Bindings, client.Binding{From: "shop", Key: j.key, Queue: j.queue.Name})
		}
	}
	if err := c.Declare(ctx, t); err != nil {
		return err
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx) // stops the workloads after an error
	defer cancel()
	for _, j := range workloads {
		if err := j.fill(ctx, c); err != nil {
			return err
		}
		if j.interval > 0 {
			wg.Go(func() { j.publish(ctx, c) })
		}
		if j.workers > 0 {
			wg.Go(func() { j.work(ctx, endpoints) })
		}
	}
	if err := playStream(ctx, endpoints[0]); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (w *workload) message(n int) client.Message {
	m := client.Message{Key: w.queue.Name, Delay: w.delay, Body: []byte(w.body(n)), ContentType: "application/json", Headers: client.Headers{"customer": int64(100 + n%40), "trace": fmt.Sprintf("%08x", rand.Uint32())}}
	if w.priority != nil {
		m.Priority = w.priority(n)
	}
	return m
}

func (w *workload) fill(ctx context.Context, c *client.Client) error {
	var messages []client.Message
	for n := range w.backlog {
		messages = append(messages, w.message(n))
	}
	if len(messages) == 0 {
		return nil
	}
	return c.PublishAll(ctx, messages...)
}

func (w *workload) publish(ctx context.Context, c *client.Client) {
	ticks := time.NewTicker(w.interval)
	defer ticks.Stop()
	for n := w.backlog; ctx.Err() == nil; n++ {
		select {
		case <-ticks.C:
			// Ignore errors, because a node may be killed for a screenshot.
			_ = c.Publish(ctx, w.message(n))
		case <-ctx.Done():
		}
	}
}

// work runs the consumers. They have their own client, so that they appear as a separate program.
func (w *workload) work(ctx context.Context, endpoints []string) {
	c, err := client.Open(ctx, client.Config{Endpoints: endpoints, Name: w.queue.Name + "-worker", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return
	}
	defer c.Close(context.WithoutCancel(ctx))
	// Without renewals, the worker that hangs is shown as stuck.
	consumer, err := c.Consumer(client.ConsumerConfig{Queue: w.queue.Name, Concurrency: w.workers, Prefetch: 2 * w.workers, Drain: time.Millisecond, NoRenewal: true})
	if err != nil {
		return
	}
	n := 0
	var mu sync.Mutex // guards n
	_ = consumer.Run(ctx, func(ctx context.Context, _ *client.Delivery) error {
		mu.Lock()
		n++
		seq := n
		mu.Unlock()
		select {
		case <-time.After(w.workTime):
		case <-ctx.Done():
		}
		if w.failure == nil {
			return nil
		}
		return w.failure(seq)
	})
}
