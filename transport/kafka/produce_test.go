package kafka

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// asGuest runs a request without going through the Kafka port.
func (f *fixture) asGuest(build broker.BuildRequest) broker.Reply {
	f.t.Helper()
	reply, err := f.node.Request(f.ctx, broker.Principal{User: "guest", VHost: "/"}, build)
	f.must(err)
	return reply
}

// recordTopic is the topic "t", with a client that sends raw requests for it.
type recordTopic struct {
	*rawClient
	id     [16]byte
	serial uint64 // of partition 0
}

func (f *fixture) recordTopic(partitions uint32, config ...content.Field) recordTopic {
	f.t.Helper()
	view := f.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.CreateTopic{
			Ref: ref, Request: request, Name: "t", Partitions: partitions, Config: content.Table(config).Append(nil),
		}
	}).Topic.View
	return recordTopic{f.dial(), view.ID, view.Serial}
}

// batchAt returns a batch with one record of the given size for each timestamp.
func batchAt(valueBytes int, timestamps ...int64) (batch []byte) {
	var b kafkabatch.Builder
	for i, timestamp := range timestamps {
		batch = b.Add(batch, int64(i), &kafkabatch.Entry{TimestampMillis: timestamp, Value: make([]byte, valueBytes)})
	}
	b.Finish(batch)
	return batch
}

// changedBatch returns a batch of one record whose header a test has changed.
func changedBatch(change func(*kmsg.RecordBatch)) []byte { return changed(batchAt(1, 1), change) }

// changed returns a changed copy of a batch, with a correct length and checksum.
func changed(batch []byte, change func(*kmsg.RecordBatch)) []byte {
	var b kmsg.RecordBatch
	_ = b.ReadFrom(batch)
	change(&b)
	b.Length = int32(kafkabatch.HeaderBytes - 12 + len(b.Records))
	encoded := b.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[17:], crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

func (c recordTopic) produceRequest(partition int32, batches ...[]byte) *kmsg.ProduceRequest {
	topic := kmsg.ProduceRequestTopic{Topic: "t", TopicID: c.id}
	for _, b := range batches {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: b})
	}
	return &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{topic}}
}

func (c recordTopic) produce(partition int32, batches ...[]byte) []kmsg.ProduceResponseTopicPartition {
	c.t.Helper()
	results := ask[*kmsg.ProduceResponse](c.rawClient, 13, c.produceRequest(partition, batches...)).Topics[0].Partitions
	for _, r := range results {
		wantCode(c.t, "Produce", r.ErrorCode, nil)
	}
	return results
}

// publish adds a message to the topic through a subscription of SNS.
func (c recordTopic) publish(body []byte) {
	c.t.Helper()
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.CreateObject{Ref: ref, Request: request, Exchange: true, Name: "sns", Type: fsm.SNSExchangeType}
	})
	subscribed := false
	c.node.View(func(s *fsm.State) { subscribed = len(s.Subscriptions("/", "sns")) > 0 })
	if !subscribed {
		c.asGuest(func(ref command.Ref, request uint64) command.Command {
			return &command.Subscribe{Ref: ref, Request: request, Topic: "sns", Queue: "t"}
		})
	}
	entry := command.SendEntry{Copies: []command.SendCopy{{Queues: []string{"t"}, Properties: []byte{0, 0}, Body: body}}}
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.Send{Ref: ref, Request: request, Topic: true, Name: "sns", Entries: []command.SendEntry{entry}}
	})
}

func (c recordTopic) deleteBefore(offset int64) {
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		before := []command.RecordsBefore{{Topic: "t", Offset: offset}}
		return &command.DeleteRecords{Ref: ref, Request: request, Partitions: before}
	})
}

// TestRecordsWithEveryCodec reads what franz-go has produced, with franz-go and as AMQP messages.
func TestRecordsWithEveryCodec(t *testing.T) {
	const perCodec = 100
	f := start(t)
	topic := f.recordTopic(1)
	var want []*kgo.Record
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		for range perCodec {
			value := bytes.Repeat(fmt.Append(nil, len(want)), 500)
			want = append(want, &kgo.Record{Topic: "t", Key: []byte("k"), Value: value})
		}
		producer := f.client(kgo.ProducerBatchCompression(codec))
		f.must(producer.ProduceSync(f.ctx, want[len(want)-perCodec:]...).FirstErr())
	}
	consumer := f.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []*kgo.Record
	for len(got) < len(want) {
		fetches := consumer.PollFetches(f.ctx)
		f.must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	reader, err := f.node.ReadStream(topic.serial, stream.Position{})
	f.must(err)
	defer reader.Close()
	for i, r := range want {
		if r.Offset != int64(i) || got[i].Offset != int64(i) {
			t.Fatalf("record %d was produced at offset %d and fetched at %d", i, r.Offset, got[i].Offset)
		}
		if !bytes.Equal(got[i].Value, r.Value) {
			t.Fatalf("record %d has the wrong value", i)
		}
		message, _, err := reader.TryNext(f.ctx)
		f.must(err)
		if !bytes.Equal(message.Body, r.Value) {
			t.Fatalf("message %d has the wrong body", i)
		}
	}
}

func TestProduceErrors(t *testing.T) {
	f := start(t)
	topic := f.recordTopic(1)
	f.addUser("reader", "", "", ".*")
	corrupt := batchAt(1, 1)
	corrupt[len(corrupt)-1]++
	withBatch := func(b []byte) func(*kmsg.ProduceRequest) {
		return func(r *kmsg.ProduceRequest) { r.Topics[0].Partitions[0].Records = b }
	}
	withAttributes := func(attributes int16) func(*kmsg.ProduceRequest) {
		return withBatch(changedBatch(func(b *kmsg.RecordBatch) { b.Attributes = attributes }))
	}
	for _, c := range []struct {
		name    string
		version int16
		change  func(*kmsg.ProduceRequest)
		want    *kerr.Error
	}{
		{"old version", 2, func(*kmsg.ProduceRequest) {}, kerr.UnsupportedVersion},
		{"acks", 8, func(r *kmsg.ProduceRequest) { r.Acks = 2 }, kerr.InvalidRequiredAcks},
		{"topic", 8, func(r *kmsg.ProduceRequest) { r.Topics[0].Topic = "other" }, kerr.UnknownTopicOrPartition},
		{"invalid topic name", 8, func(r *kmsg.ProduceRequest) { r.Topics[0].Topic = strings.Repeat("t", 300) },
			kerr.UnknownTopicOrPartition},
		{"topic ID", 13, func(r *kmsg.ProduceRequest) { r.Topics[0].TopicID[15]++ }, kerr.UnknownTopicID},
		{"partition", 8, func(r *kmsg.ProduceRequest) { r.Topics[0].Partitions[0].Partition = -1 },
			kerr.UnknownTopicOrPartition},
		{"transactional ID", 8, func(r *kmsg.ProduceRequest) { r.TransactionID = new(strings.Repeat("t", 256)) },
			kerr.InvalidRequest},
		{"transactional batch", 8, withAttributes(0x10), kerr.TransactionalIDAuthorizationFailed},
		{"control batch", 8, withAttributes(0x20), kerr.InvalidRecord},
		{"early zstd", 6, withAttributes(4), kerr.UnsupportedCompressionType},
		{"checksum", 8, withBatch(corrupt), kerr.CorruptMessage},
		{"no batch", 8, withBatch(nil), kerr.InvalidRecord},
		{"large batch", 8, withBatch(batchAt(2<<20, 1)), kerr.MessageTooLarge},
	} {
		request := topic.produceRequest(0, batchAt(1, 1))
		c.change(request)
		response := ask[*kmsg.ProduceResponse](topic.rawClient, c.version, request)
		wantCode(t, c.name, response.Topics[0].Partitions[0].ErrorCode, c.want)
	}
	refused := ask[*kmsg.ProduceResponse](f.dialAs("reader"), 8, topic.produceRequest(0, corrupt))
	wantCode(t, "without permission", refused.Topics[0].Partitions[0].ErrorCode, kerr.TopicAuthorizationFailed)

	mixed := ask[*kmsg.ProduceResponse](topic.rawClient, 8, topic.produceRequest(0, corrupt, batchAt(1, 1)))
	if got := mixed.Topics[0].Partitions[1].BaseOffset; got != 0 {
		t.Errorf("the first valid batch has the offset %d, want 0", got)
	}
}

func TestRequestWithoutAValidPartitionWritesNothingToTheLog(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		topic := start(t, simulated).recordTopic(1)
		applied := func() (index uint64) {
			synctest.Wait()
			topic.node.View(func(s *fsm.State) { index = s.Applied() })
			return index
		}
		topic.ping()
		before := applied()
		ask[*kmsg.ProduceResponse](topic.rawClient, 13, topic.produceRequest(0, []byte("no batch")))
		ask[*kmsg.DeleteRecordsResponse](topic.rawClient, 2, &kmsg.DeleteRecordsRequest{})
		if entries := applied() - before; entries > 0 {
			t.Errorf("the log has grown by %d entries", entries)
		}
	})
}

func TestNodeLimitsTheSizeOfABatch(t *testing.T) {
	largest := batchAt(100, 1)
	topic := start(t, func(s *setup) { s.kafka.MessageBytesMax = len(largest) }).recordTopic(1)
	topic.produce(0, largest)
	response := ask[*kmsg.ProduceResponse](topic.rawClient, 13, topic.produceRequest(0, batchAt(101, 1)))
	wantCode(t, "a larger batch", response.Topics[0].Partitions[0].ErrorCode, kerr.MessageTooLarge)
}

func TestProduceIsPipelinedInOrder(t *testing.T) {
	topic := start(t).recordTopic(1)
	silent := topic.produceRequest(0, batchAt(1, 1))
	silent.Acks = 0
	topic.send(8, silent)
	topic.skipResponse()
	request := topic.produceRequest(0, batchAt(600<<10, 1), batchAt(600<<10, 1)) // two commands
	for range 3 {
		topic.send(8, request)
	}
	want := int64(1)
	for range 3 {
		for _, result := range topic.receive(request).(*kmsg.ProduceResponse).Topics[0].Partitions {
			if result.BaseOffset != want {
				t.Errorf("the offset is %d, want %d", result.BaseOffset, want)
			}
			want++
		}
	}
	silent.Topics[0].Topic = "other"
	topic.send(8, silent)
	topic.wantClosed()
}

func TestIdempotentProducer(t *testing.T) {
	topic := start(t).recordTopic(1)
	request := kmsg.NewPtrInitProducerIDRequest()
	id := ask[*kmsg.InitProducerIDResponse](topic.rawClient, 5, request)
	wantCode(t, "InitProducerId", id.ErrorCode, nil)
	numbered := func(sequence int32) []byte {
		return changedBatch(func(b *kmsg.RecordBatch) {
			b.ProducerID, b.ProducerEpoch, b.FirstSequence = id.ProducerID, id.ProducerEpoch, sequence
		})
	}
	if got := topic.produce(0, numbered(0), numbered(1), numbered(0))[2].BaseOffset; got != 0 {
		t.Errorf("the duplicate has the offset %d, want 0", got)
	}
	gap := ask[*kmsg.ProduceResponse](topic.rawClient, 8, topic.produceRequest(0, numbered(3)))
	wantCode(t, "a gap", gap.Topics[0].Partitions[0].ErrorCode, kerr.OutOfOrderSequenceNumber)

	request.TransactionalID = new("id")
	id = ask[*kmsg.InitProducerIDResponse](topic.rawClient, 5, request)
	wantCode(t, "a transactional ID without a timeout", id.ErrorCode, kerr.InvalidTransactionTimeout)
}

func TestNewEpochFencesTheOldOne(t *testing.T) {
	topic := start(t).recordTopic(1)
	id := ask[*kmsg.InitProducerIDResponse](topic.rawClient, 5, kmsg.NewPtrInitProducerIDRequest()).ProducerID
	topic.produce(0, sequencedBatch(id, 0, 0))
	if got := topic.produce(0, sequencedBatch(id, 1, 0))[0].BaseOffset; got != 1 {
		t.Errorf("the first batch of the new epoch has the offset %d, want 1", got)
	}
	stale := ask[*kmsg.ProduceResponse](topic.rawClient, 13, topic.produceRequest(0, sequencedBatch(id, 0, 1)))
	wantCode(t, "a batch of the old epoch", stale.Topics[0].Partitions[0].ErrorCode, kerr.InvalidProducerEpoch)
}
