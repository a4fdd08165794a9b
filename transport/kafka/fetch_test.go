package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/command"
)

// fetchRequest asks for the partitions from 0 on at the given offsets, and waits for one byte.
func (c recordTopic) fetchRequest(offsets ...int64) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: "t", TopicID: c.id}
	for i, offset := range offsets {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = int32(i), offset, 1<<20
		topic.Partitions = append(topic.Partitions, p)
	}
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{topic}
	request.MinBytes, request.MaxWaitMillis = 1, int32(testTimeout.Milliseconds())
	return request
}

func (c recordTopic) fetch(request *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	return ask[*kmsg.FetchResponse](c.rawClient, 18, request).Topics[0].Partitions
}

// wantBatches checks the base offsets of a partition's batches.
func wantBatches(t *testing.T, p kmsg.FetchResponseTopicPartition, want ...int64) {
	t.Helper()
	wantCode(t, "Fetch", p.ErrorCode, nil)
	var got []int64
	for rest := p.RecordBatches; len(rest) > 0; rest = rest[12+binary.BigEndian.Uint32(rest[8:]):] {
		got = append(got, kafkabatch.Batch(rest).BaseOffset())
	}
	if !slices.Equal(got, want) {
		t.Errorf("partition %d has batches at %v, want %v", p.Partition, got, want)
	}
}

// decodeRecords returns the records and the next offset as franz-go finds them.
func decodeRecords(t *testing.T, p kmsg.FetchResponseTopicPartition, offset int64) ([]*kgo.Record, int64) {
	t.Helper()
	got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, &p, kgo.DefaultDecompressor(), nil)
	if got.Err != nil {
		t.Fatal(got.Err)
	}
	return got.Records, next
}

func TestFetchLimits(t *testing.T) {
	topic := start(t).recordTopic(2)
	batch := batchAt(20<<10, 1, 1)
	topic.produce(0, batch, batch, batch)
	topic.produce(1, batch, batch)

	got := topic.fetch(topic.fetchRequest(3, 0))
	wantBatches(t, got[0], 2, 4)
	wantBatches(t, got[1], 0, 2)
	if got[0].HighWatermark != 6 || got[0].LastStableOffset != 6 {
		t.Errorf("the ends are %d and %d, want 6", got[0].HighWatermark, got[0].LastStableOffset)
	}

	for offset := int64(0); offset < 6; offset += 2 {
		request := topic.fetchRequest(offset)
		request.Topics[0].Partitions[0].PartitionMaxBytes = int32(2*len(batch) - 1)
		wantBatches(t, topic.fetch(request)[0], offset)
	}

	// Only one batch exceeds the limit, and the partitions take turns.
	request := topic.fetchRequest(0, 0)
	request.MaxBytes = 1
	for _, served := range []int{1, 0, 1} {
		got := topic.fetch(request)
		wantBatches(t, got[served], 0)
		wantBatches(t, got[1-served])
	}
}

func TestFetchWaits(t *testing.T) {
	f := start(t)
	topic := f.recordTopic(2)
	consumer := recordTopic{f.dial(), topic.id, topic.serial}
	receive := func(request *kmsg.FetchRequest) []kmsg.FetchResponseTopicPartition {
		return consumer.receive(request).(*kmsg.FetchResponse).Topics[0].Partitions
	}
	batch := batchAt(100, 1)
	topic.produce(0, batch)

	request := topic.fetchRequest(0, 0)
	request.MinBytes, request.MaxWaitMillis = 1<<20, 1
	wantBatches(t, consumer.fetch(request)[0], 0)

	request = topic.fetchRequest(0, 0)
	request.MinBytes = int32(3 * len(batch))
	consumer.send(18, request)
	topic.produce(1, batch)
	topic.produce(1, batch)
	got := receive(request)
	wantBatches(t, got[0], 0)
	wantBatches(t, got[1], 0, 1)

	request = topic.fetchRequest(1, 2)
	consumer.send(11, request)
	f.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.DeleteTopic{Ref: ref, Request: request, Name: "t"}
	})
	wantCode(t, "after the deletion", receive(request)[0].ErrorCode, kerr.UnknownTopicOrPartition)
}

func TestFetchCanWaitForMoreStreamsThanASelectHasCases(t *testing.T) {
	channels := make(map[<-chan struct{}]bool)
	for range selectCasesMax {
		channels[make(chan struct{})] = true
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	awaitAny(ctx, channels)
}

func TestFetchErrors(t *testing.T) {
	f := start(t)
	topic := f.recordTopic(1)
	topic.produce(0, batchAt(1, 1, 1, 1))
	topic.deleteBefore(1)
	wantBatches(t, topic.fetch(topic.fetchRequest(1))[0], 0)
	for _, offset := range []int64{-1, 0, 4} {
		wantCode(t, "outside the partition", topic.fetch(topic.fetchRequest(offset))[0].ErrorCode, kerr.OffsetOutOfRange)
	}
	wantCode(t, "partition 1", topic.fetch(topic.fetchRequest(3, 0))[1].ErrorCode, kerr.UnknownTopicOrPartition)

	request := topic.fetchRequest(1)
	request.Topics[0].Partitions[0].CurrentLeaderEpoch = 1
	wantCode(t, "leader epoch 1", topic.fetch(request)[0].ErrorCode, kerr.UnknownLeaderEpoch)
	request.Topics[0].TopicID[15]++
	wantCode(t, "another topic ID", topic.fetch(request)[0].ErrorCode, kerr.UnknownTopicID)
	request.SessionID, request.SessionEpoch = 1, 1
	wantCode(t, "a session", ask[*kmsg.FetchResponse](topic.rawClient, 11, request).ErrorCode, kerr.FetchSessionIDNotFound)

	f.addUser("writer", ".*", ".*", "")
	topic.rawClient = f.dialAs("writer")
	wantCode(t, "without permission", topic.fetch(topic.fetchRequest(1))[0].ErrorCode, kerr.TopicAuthorizationFailed)

	request = topic.fetchRequest(1)
	request.Topics[0].Topic = strings.Repeat("t", 1000)
	long := ask[*kmsg.FetchResponse](topic.rawClient, 12, request).Topics[0].Partitions[0]
	wantCode(t, "a long name, before the permission", long.ErrorCode, kerr.UnknownTopicOrPartition)
}

// TestFetchWrapsMessages includes a message that is larger than the node's budget for responses.
func TestFetchWrapsMessages(t *testing.T) {
	topic := start(t, func(s *setup) { s.kafka.BudgetBytes = 4 << 20 }).recordTopic(1)
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	topic.publish([]byte("a"))
	topic.publish([]byte("b"))
	topic.produce(0, batchAt(1, 1))
	topic.publish(large)
	topic.publish(nil)
	want := [][]byte{[]byte("a"), []byte("b"), {0}, large, {}}
	for next := int64(0); next < int64(len(want)); {
		var records []*kgo.Record
		records, next = decodeRecords(t, topic.fetch(topic.fetchRequest(next))[0], next)
		if len(records) == 0 {
			t.Fatalf("there are no records at offset %d", next)
		}
		for _, r := range records {
			if r.Value == nil || !bytes.Equal(r.Value, want[r.Offset]) {
				t.Errorf("offset %d has the value %.20q, want %.20q", r.Offset, r.Value, want[r.Offset])
			}
		}
	}
}

func TestGapMovesAConsumerOn(t *testing.T) {
	p := kmsg.FetchResponseTopicPartition{RecordBatches: kafkabatch.AppendGap(nil, 5, 3)}
	if _, next := decodeRecords(t, p, 5); next != 8 {
		t.Errorf("the consumer continues at %d, want 8", next)
	}
}

// TestFetchObeysTheReplayLimit uses a limit at which each batch takes minutes.
func TestFetchObeysTheReplayLimit(t *testing.T) {
	topic := start(t, func(s *setup) { s.broker.StreamReplayBytesPerSecond = 1 }).recordTopic(2)
	topic.produce(0, batchAt(100, 1), batchAt(100, 1))
	request := topic.fetchRequest(0, 0)
	request.MaxBytes = 1
	wantBatches(t, topic.fetch(request)[0], 0)

	topic.produce(1, batchAt(100, 1))
	got := topic.fetch(topic.fetchRequest(1, 0))
	wantBatches(t, got[0])
	wantBatches(t, got[1], 0)

	topic.conn.Close()
	topic.eventually("the cursors are dropped", func() bool { return topic.server.cursors.Load() == 0 })
}
