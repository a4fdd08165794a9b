package scene

import (
	"context"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// eventStream keeps a history of the shop's orders.
const eventStream = "order.events"

// playStream appends to the stream and reads it until ctx ends. One consumer name keeps up, and
// another has been abandoned.
func playStream(ctx context.Context, endpoint string) error {
	conn, err := amqp.DialConfig("amqp://guest:guest@"+endpoint, amqp.Config{Properties: amqp.Table{"connection_name": "search-indexer"}})
	if err != nil {
		return err
	}
	defer conn.Close()
	channel, err := conn.Channel()
	if err != nil {
		return err
	}
	deliveries, err := readStream(channel)
	if err != nil {
		return err
	}
	ticks := time.NewTicker(40 * time.Millisecond)
	defer ticks.Stop()
	// Errors are ignored from here on, because a node may be killed for a screenshot.
	for n := 0; ; {
		select {
		case <-ticks.C:
			n++
			_ = channel.PublishWithContext(ctx, "", eventStream, false, false, amqp.Publishing{
				ContentType: "application/json", Headers: amqp.Table{"x-stream-filter-value": []string{"placed", "paid", "shipped"}[n%3]},
				Body: fmt.Appendf(nil, `{"order":%d,"customer":"%s@example.org"}`, 48000+n/3, customer(n/3)),
			})
		case d, open := <-deliveries:
			if !open {
				return nil
			}
			_ = d.Ack(false)
		case <-ctx.Done():
			return nil
		}
	}
}

func readStream(channel *amqp.Channel) (<-chan amqp.Delivery, error) {
	if _, err := channel.QueueDeclare(eventStream, true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-max-age": "30D"}); err != nil {
		return nil, err
	}
	if err := channel.Qos(100, 0, false); err != nil {
		return nil, err
	}
	consume := func(name string) (<-chan amqp.Delivery, error) {
		return channel.Consume(eventStream, name, false, false, false, false, amqp.Table{"x-stream-consumer-name": name})
	}
	if _, err := consume("warehouse-export"); err != nil {
		return nil, err
	}
	if err := channel.Cancel("warehouse-export", false); err != nil {
		return nil, err
	}
	return consume("search-index")
}
