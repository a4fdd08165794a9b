package bench

import (
	"context"
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// Replayer is a client that can read a stream.
type Replayer interface {
	// Replay reads at least the given number of messages from the start of a stream, and counts
	// them in m as acknowledged.
	Replay(ctx context.Context, url, stream string, messages int, m *Meter) error
}

const (
	// ReplayPrefetch is the number of messages that a broker may send ahead of a Replayer.
	ReplayPrefetch = 5000
	// replayAckEvery is the number of messages that one ack covers.
	replayAckEvery = ReplayPrefetch / 10
)

// Replay implements [Replayer].
func (AMQP091) Replay(ctx context.Context, url, stream string, messages int, m *Meter) error {
	return OnChannel(url, func(ch *amqp.Channel) error { return replayOn(ctx, ch, stream, messages, m) })
}

func replayOn(ctx context.Context, ch *amqp.Channel, stream string, messages int, m *Meter) error {
	if err := ch.Qos(ReplayPrefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.ConsumeWithContext(ctx, stream, "", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	if err != nil {
		return err
	}
	for d := range deliveries {
		if m.Acknowledged(1); d.DeliveryTag == uint64(messages) {
			return nil
		}
		if d.DeliveryTag%replayAckEvery == 0 {
			if err := d.Ack(true); err != nil {
				return err
			}
		}
	}
	return errors.Join(errors.New("the consumer ended early"), ctx.Err())
}

// errReplayed ends the reading of frames when a replay is complete.
var errReplayed = errors.New("the replay is complete")

// Replay implements [Replayer]. It only counts content headers, whose number equals the delivery
// tag.
func (Lean) Replay(ctx context.Context, url, stream string, messages int, m *Meter) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := dialLean(ctx, url)
	if err != nil {
		return err
	}
	if err := c.request(leanChannel, &wire.BasicQos{PrefetchCount: ReplayPrefetch}, &wire.BasicQosOk{}); err != nil {
		return err
	}
	fromStart := content.Table{{Name: "x-stream-offset", Value: "first"}}.Append(nil)
	if err := c.request(leanChannel, &wire.BasicConsume{Queue: stream, ConsumerTag: "lean", Arguments: fromStart}, &wire.BasicConsumeOk{}); err != nil {
		return err
	}
	var received, acked uint64
	err = c.readFrames(func(f wire.Frame) error {
		if f.Type == wire.FrameHeader {
			received++
		}
		if f.Type != wire.FrameMethod {
			return nil
		}
		id, arguments, err := methodOf(f)
		if err != nil || id != wire.IDBasicDeliver {
			return errors.Join(err, unexpected(id, arguments))
		}
		return nil
	}, func() error {
		if received >= uint64(messages) {
			m.Acknowledged(int64(received - acked))
			return errReplayed
		}
		if received-acked < replayAckEvery {
			return nil
		}
		m.Acknowledged(int64(received - acked))
		acked, c.out = received, (&wire.BasicAck{DeliveryTag: received, Multiple: true}).AppendFrame(c.out, leanChannel)
		return c.flush()
	})
	if errors.Is(err, errReplayed) {
		return nil
	}
	return err
}
