package bench

import (
	"bytes"
	"context"
	"log/slog"

	"github.com/triagemq/triagemq/client"
)

// SDK is a [Client] that uses this project's Go client, configured with a single node.
type SDK struct{}

func (SDK) open(ctx context.Context, url string) (*client.Client, error) {
	return client.Open(ctx, client.Config{Endpoints: []string{url}, Logger: slog.New(slog.DiscardHandler)})
}

// Publish implements [Client].
func (s SDK) Publish(ctx context.Context, url, queue string, l Load, m *Meter) error {
	c, err := s.open(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	p, err := c.Publisher(client.PublisherConfig{InFlight: l.Window})
	if err != nil {
		return err
	}
	headers := l.headers()
	send := func(ctx context.Context, body []byte) (*client.Receipt, error) {
		message := client.Message{Key: queue, Body: bytes.Clone(body)}
		if l.Jobs != nil {
			message.ID, message.Type, message.Headers = l.Jobs.Next(), l.jobType(), headers
		}
		return p.Send(ctx, message)
	}
	await := func(ctx context.Context, r *client.Receipt) error { return r.Wait(ctx) }
	l.Window++ // The SDK enforces the window itself, so one more message waits inside Send.
	return Pipeline(ctx, l, m, send, await)
}

// Consume implements [Client].
func (s SDK) Consume(ctx context.Context, url, queue string, prefetch int, m *Meter) error {
	c, err := s.open(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	consumer, err := c.Consumer(client.ConsumerConfig{Queue: queue, Concurrency: 1, Prefetch: prefetch})
	if err != nil {
		return err
	}
	return consumer.Run(ctx, func(_ context.Context, d *client.Delivery) error {
		m.Delivered(d.Body)
		m.Acknowledged(1)
		return nil
	})
}
