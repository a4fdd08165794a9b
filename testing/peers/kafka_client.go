package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// franzGo is a bench.Client and a bench.Replayer for topics. It takes a node's Kafka address in
// place of a URL. It has franz-go's defaults, but does not compress, because the bodies are zeros.
type franzGo struct{}

// Publish implements bench.Client.
func (franzGo) Publish(ctx context.Context, address, topic string, l bench.Load, m *bench.Meter) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic(topic),
		kgo.MaxBufferedRecords(l.Window), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer client.Close()
	producing, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	body := make([]byte, l.BodyBytes)
	for range l.Messages(producing) {
		began := bench.Now()
		client.Produce(producing, &kgo.Record{Value: body}, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
				return
			}
			m.Confirmed(bench.Now() - began)
		})
	}
	<-producing.Done()
	return bench.UnlessDone(ctx, context.Cause(producing))
}

// Consume implements bench.Client.
func (franzGo) Consume(context.Context, string, string, int, *bench.Meter) error {
	return errors.New("a topic has no consumers that acknowledge single records")
}

// Replay implements bench.Replayer.
func (franzGo) Replay(ctx context.Context, address, topic string, records int, m *bench.Meter) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	for records > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		m.Acknowledged(int64(fetches.NumRecords()))
		records -= fetches.NumRecords()
	}
	return nil
}

// producersCommand is the hidden subcommand that calls runProducers. It has a process of its own
// for the same reason as a readerJob, but the normal priority, so that the load is full.
const producersCommand = "kafka-producers"

// runProducers produces to busyTopic until standard input is closed, and prints its rate. addresses
// is a comma-separated list.
func runProducers(ctx context.Context, addresses string) error {
	var m bench.Meter
	run, stop := bench.Start(ctx, &m, fullLoad(franzGo{}, strings.Split(addresses, ","), busyTopic))
	defer stop()
	err := harness.Poll(run, func() error {
		if produced, _ := m.Counts(); produced == 0 {
			return errors.New("no record was acknowledged")
		}
		return nil
	})
	if err != nil {
		return errors.Join(err, context.Cause(run))
	}
	m.Reset()
	fmt.Println("started")
	began := time.Now()
	_, err = io.Copy(io.Discard, os.Stdin)
	produced, _ := m.Counts()
	fmt.Println(float64(produced) / time.Since(began).Seconds())
	return errors.Join(err, context.Cause(run))
}
