package cli

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// TestConsumePartition reads over AMQP what a Kafka client has produced.
func TestConsumePartition(t *testing.T) {
	t.Parallel()
	const free = "127.0.0.1:0"
	cfg := node.Default()
	cfg.DataDir, cfg.LogLevel = filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr, cfg.Kafka.Addr = free, free, free, free, free
	cfg.DiskFreeLow, cfg.CheapDefaultPass, cfg.Kafka.Partitions = 0, true, 2
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close(context.Background()) })
	producer, err := kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr()), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	large := strings.Repeat("x", 700<<10)
	longHeaders := []kgo.RecordHeader{{Key: strings.Repeat("n", 300)}, {Key: "huge", Value: make([]byte, 200<<10)}}
	err = producer.ProduceSync(t.Context(),
		&kgo.Record{Partition: 0, Value: []byte("zero")},
		&kgo.Record{Partition: 1, Value: []byte("a"), Key: []byte("customer")},
		&kgo.Record{Partition: 1, Value: []byte("b"), Key: []byte{0xff}, Headers: longHeaders},
		&kgo.Record{Partition: 1, Value: []byte(large)},
		&kgo.Record{Partition: 1, Value: []byte("c")},
	).FirstErr()
	if err != nil {
		t.Fatal(err)
	}

	broker := &clienttest.Broker{URL: "amqp://guest:guest@" + n.AMQPAddr(), HTTP: "http://" + n.HTTPAddr()}
	s := &streamFixture{T: t, broker: broker}
	s.run("consume t --from first", exit.Refused, "has 2 partitions")
	s.run("consume t --partition 2", exit.Refused, "no partition 2")
	s.run("consume t --partition one", exit.Usage, "counting from 0")
	s.run("consume t --partition 1 --from first --count 1 --json", exit.OK, `"x-kafka-key":"customer"`)
	s.expectWords("consume t --partition 1 --from -1 --count 1", "c")
	s.expectWords("consume t --partition 1 --name n --from first --count 2", "a b")
	s.expectWords("consume t --partition 0 --name n --from first --count 1", "zero")
	s.expectWords("consume t --partition 1 --name n --count 2", large+" c")
}
