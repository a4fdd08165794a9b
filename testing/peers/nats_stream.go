package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/triagemq/triagemq/testing/bench"
)

func (c *natsNodes) declareStream(ctx context.Context, name string) (leader int, err error) {
	conn, js, err := dialNATS(c.urls()[0])
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	err = retryNATS(ctx, func(ctx context.Context) error {
		stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name}, Storage: jetstream.FileStorage, Replicas: len(c.clients)})
		if err != nil {
			return err
		}
		if stream.CachedInfo().Cluster == nil {
			return errors.New("the stream has no leader")
		}
		_, err = fmt.Sscanf(stream.CachedInfo().Cluster.Leader, "n%d", &leader)
		return err
	})
	return leader - 1, err
}

// natsReplayer reads a stream with the settings of an ordered consumer, which is the cheapest kind.
// It needs no acks, and keeps its state in the memory of one node.
type natsReplayer struct {
	push bool // the server pushes messages with flow control, instead of answering pull requests
}

// Replay implements bench.Replayer.
func (r natsReplayer) Replay(ctx context.Context, url, stream string, messages int, m *bench.Meter) error {
	conn, js, name, err := r.dialConsumer(ctx, url, stream)
	if err != nil {
		return err
	}
	defer conn.Close()
	done := make(chan struct{})
	consuming, err := r.consume(ctx, js, stream, name, func(jetstream.Msg) {
		m.Acknowledged(1)
		if messages--; messages == 0 {
			close(done)
		}
	})
	if err != nil {
		return err
	}
	defer consuming.Stop()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// dialConsumer creates a consumer. It connects to the node on which NATS has placed the consumer,
// so that no message crosses a second node.
func (r natsReplayer) dialConsumer(ctx context.Context, url, stream string) (conn *nats.Conn, js jetstream.JetStream, name string, err error) {
	first, js, err := dialNATS(url)
	if err != nil {
		return nil, nil, "", err
	}
	defer first.Close()
	var consumer interface {
		CachedInfo() *jetstream.ConsumerInfo
	}
	config := jetstream.ConsumerConfig{AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: 5 * time.Second}
	if r.push {
		config.DeliverSubject, config.FlowControl, config.IdleHeartbeat = nats.NewInbox(), true, 5*time.Second
		consumer, err = js.CreatePushConsumer(ctx, stream, config)
	} else {
		consumer, err = js.CreateConsumer(ctx, stream, config)
	}
	if err != nil {
		return nil, nil, "", err
	}
	info := consumer.CachedInfo()
	for _, server := range first.Servers() {
		if conn, js, err = dialNATS(server); err != nil || info.Cluster == nil || conn.ConnectedServerName() == info.Cluster.Leader {
			return conn, js, info.Name, err
		}
		conn.Close()
	}
	return nil, nil, "", fmt.Errorf("the consumer is on the unknown node %q", info.Cluster.Leader)
}

func (r natsReplayer) consume(ctx context.Context, js jetstream.JetStream, stream, name string, handle jetstream.MessageHandler) (jetstream.ConsumeContext, error) {
	if r.push {
		consumer, err := js.PushConsumer(ctx, stream, name)
		if err != nil {
			return nil, err
		}
		return consumer.Consume(handle)
	}
	consumer, err := js.Consumer(ctx, stream, name)
	if err != nil {
		return nil, err
	}
	return consumer.Consume(handle, jetstream.PullMaxMessages(bench.ReplayPrefetch))
}
