package main

import (
	"context"
	"fmt"
	"path/filepath"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// topicBytesMax is the retention of a topic, without which a run could fill the disk.
const topicBytesMax = 256 << 20

// kafka produces to a topic at full load, first without compression and then with Snappy, which is
// franz-go's default.
func kafka(ctx context.Context, c *harness.Cluster, o options) error {
	_, err := produce(ctx, c, o, "kafka", bench.Kafka{Codec: kgo.NoCompression()})
	if err != nil {
		return err
	}
	_, err = produce(ctx, c, o, "kafka-snappy", bench.Kafka{Codec: kgo.SnappyCompression()})
	return err
}

// produce measures the producers of a new topic, and then deletes it.
func produce(ctx context.Context, c *harness.Cluster, o options, topic string, client bench.Kafka) (bench.Period, error) {
	arguments := amqp.Table{"x-queue-type": "stream", "x-max-length-bytes": topicBytesMax}
	err := declareWhenSupported(ctx, c, topic, arguments)
	if err != nil {
		return bench.Period{}, err
	}
	if o.profiles != "" {
		o.profiles = filepath.Join(o.profiles, topic)
	}
	crowd := o.newCrowd(nil, topic)
	crowd.Client, crowd.URLs, crowd.Consumers = client, c.KafkaAddrs(), 0
	p, _, err := measureCost(ctx, c, o, crowd)
	if err != nil {
		return p, err
	}
	fmt.Printf("%s: confirmed %.0f/s, CPU per record on all three nodes %.1f µs\n",
		topic, p.PerSecond(p.Confirmed), bench.MicrosEach(p.CPU, p.Confirmed))
	return p, harness.DeleteQueue(c.Nodes[0], topic)
}
