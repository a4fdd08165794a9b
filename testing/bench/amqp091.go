package bench

import (
	"context"
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// AMQP091 is a [Client] that uses amqp091-go, as most Go programs do.
type AMQP091 struct{}

// Publish implements [Client].
func (AMQP091) Publish(ctx context.Context, url, queue string, l Load, m *Meter) error {
	return OnChannel(url, func(ch *amqp.Channel) error {
		if err := ch.Confirm(false); err != nil {
			return err
		}
		confirms := ch.NotifyPublish(make(chan amqp.Confirmation, l.Window))
		headers := l.headers()
		send := func(_ context.Context, body []byte) (<-chan amqp.Confirmation, error) {
			message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body}
			if l.Jobs != nil {
				message.MessageId, message.Type, message.Headers = l.Jobs.Next(), l.jobType(), headers
			}
			return confirms, ch.Publish("", queue, false, false, message)
		}
		return Pipeline(ctx, l, m, send, awaitConfirm)
	})
}

// awaitConfirm waits for the next confirm of a channel. The library delivers confirms in order.
func awaitConfirm(ctx context.Context, confirms <-chan amqp.Confirmation) error {
	select {
	case c, open := <-confirms:
		if !open {
			return errors.New("the channel was closed")
		}
		if !c.Ack {
			return errors.New("a publish was refused")
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Consume implements [Client].
func (AMQP091) Consume(ctx context.Context, url, queue string, prefetch int, m *Meter) error {
	conn, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	return harness.Consume(ctx, conn, queue, prefetch, func(d amqp.Delivery) error {
		m.Delivered(d.Body)
		if err := d.Ack(false); err != nil {
			return err
		}
		m.Acknowledged(1)
		return nil
	})
}

// OnChannel calls f with a channel on a new connection to any AMQP 0-9-1 broker.
func OnChannel(url string, f func(*amqp.Channel) error) error {
	conn, err := amqp.Dial(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	return f(ch)
}
