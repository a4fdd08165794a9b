package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Kafka is a [Client] and a [Replayer] for topics. It takes a node's Kafka address in place of a
// URL. It uses franz-go with its defaults, so the producer is idempotent.
type Kafka struct {
	// Codec compresses the batches. The zero value leaves them uncompressed.
	Codec kgo.CompressionCodec
	// Transaction is the time after which a producer commits its transaction and begins the next.
	// If it is 0, producers use no transactions.
	Transaction time.Duration
	// OldProtocol limits producers to the requests of Kafka 3.7, which lack KIP-890.
	OldProtocol bool
}

// Publish implements [Client].
func (k Kafka) Publish(ctx context.Context, address, topic string, l Load, m *Meter) error {
	client, err := k.newProducer(address, topic, l)
	if err != nil {
		return err
	}
	defer client.Close()
	producing, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	text := eventText(eventTextBytes + l.BodyBytes)
	start := 0
	var commitAt time.Duration // 0 before the first transaction
	for range l.Messages(producing) {
		began := Now()
		if k.Transaction > 0 && began >= commitAt {
			if err := nextTransaction(producing, client); err != nil {
				fail(err)
				break
			}
			began = Now()
			commitAt = began + k.Transaction
		}
		client.Produce(producing, &kgo.Record{Value: text[start:][:l.BodyBytes]}, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
				return
			}
			m.Confirmed(Now() - began)
		})
		start = (start + l.BodyBytes) % eventTextBytes
	}
	<-producing.Done()
	return UnlessDone(ctx, context.Cause(producing))
}

func (k Kafka) newProducer(address, topic string, l Load) (*kgo.Client, error) {
	options := []kgo.Opt{
		kgo.SeedBrokers(address), kgo.DefaultProduceTopic(topic),
		kgo.MaxBufferedRecords(l.Window), kgo.ProducerBatchCompression(k.Codec),
	}
	if k.Transaction > 0 {
		options = append(options, kgo.TransactionalID(fmt.Sprintf("%s-%x", topic, rand.Uint64())))
	}
	if k.OldProtocol {
		options = append(options, kgo.MaxVersions(kversion.V3_7_0()))
	}
	return kgo.NewClient(options...)
}

// nextTransaction commits the open transaction, if there is one, and begins another.
func nextTransaction(ctx context.Context, client *kgo.Client) error {
	if err := client.Flush(ctx); err != nil {
		return err
	}
	if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	return client.BeginTransaction()
}

// eventTextBytes is the distance after which the values of records repeat. It exceeds the size of a
// batch, so that a codec finds no repeated value.
const eventTextBytes = 2 << 20

// eventText returns at least sizeBytes of JSON with random values. Unlike zeros, it gives a codec
// about as much work as the events of an application.
func eventText(sizeBytes int) (text []byte) {
	const format = `{"event":"order_placed","order_id":%d,"customer":"%08x","currency":"EUR","cents":%d}`
	for len(text) < sizeBytes {
		text = fmt.Appendf(text, format, rand.IntN(1e9), rand.Uint32(), rand.IntN(1e5))
	}
	return text
}

// Consume implements [Client].
func (Kafka) Consume(context.Context, string, string, int, *Meter) error {
	return errors.New("a topic has no consumers that acknowledge single records")
}

// Replay implements [Replayer].
func (Kafka) Replay(ctx context.Context, address, topic string, records int, m *Meter) error {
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
