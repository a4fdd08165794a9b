package kafka

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/seeds"
)

func (c recordTopic) listOffset(version int16, timestamp int64) (timedOffset, int16) {
	c.t.Helper()
	request := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}},
	}}}
	p := ask[*kmsg.ListOffsetsResponse](c.rawClient, version, request).Topics[0].Partitions[0]
	return timedOffset{p.Offset, p.Timestamp}, p.ErrorCode
}

func (c recordTopic) wantOffset(timestamp int64, want timedOffset) {
	c.t.Helper()
	got, code := c.listOffset(10, timestamp)
	wantCode(c.t, "ListOffsets", code, nil)
	if got != want {
		c.t.Fatalf("the timestamp %d gives %+v, want %+v", timestamp, got, want)
	}
}

// TestListOffsetsAgainstAScan mixes AMQP messages with batches whose timestamps are out of order,
// and deletes more and more of them.
func TestListOffsetsAgainstAScan(t *testing.T) {
	topic := start(t).recordTopic(1)
	topic.wantOffset(0, noOffset)
	topic.wantOffset(greatestTimestamp, noOffset)
	topic.publish(nil)
	published, _ := topic.listOffset(10, greatestTimestamp)
	topic.wantOffset(0, timedOffset{0, published.timestamp})

	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	for i := range int64(30) {
		around := func() int64 { return published.timestamp + 1000*(i-20) + random.Int64N(20_000) }
		topic.produce(0, batchAt(1, around(), around(), around()))
		if i%4 == 0 {
			topic.publish(nil)
		}
	}
	records, end := decodeRecords(t, topic.fetch(topic.fetchRequest(0))[0], 0)
	var all []timedOffset
	for _, r := range records {
		all = append(all, timedOffset{r.Offset, r.Timestamp.UnixMilli()})
	}
	for _, first := range []int64{0, 2, 50, end - 2, end - 1} {
		topic.deleteBefore(first)
		topic.wantOffset(earliestOffset, timedOffset{first, -1})
		topic.wantOffset(latestOffset, timedOffset{end, -1})
		kept := append(slices.Clone(all[first:]), noOffset)
		topic.wantOffset(greatestTimestamp, slices.MaxFunc(kept, func(a, b timedOffset) int {
			return int(a.timestamp - b.timestamp)
		}))
		for i, r := range all {
			timestamp := r.timestamp + int64(i%2)
			at := slices.IndexFunc(kept, func(r timedOffset) bool { return r.timestamp >= timestamp || r == noOffset })
			topic.wantOffset(timestamp, kept[at])
		}
	}
	_, code := topic.listOffset(6, greatestTimestamp)
	wantCode(t, "the greatest timestamp in version 6", code, kerr.UnsupportedVersion)
}

func TestSearchByTimeIgnoresRecordsThatArriveMeanwhile(t *testing.T) {
	f := start(t)
	topic := f.recordTopic(1)
	topic.produce(0, batchAt(1, 9), batchAt(1, 1))
	topic.deleteBefore(1) // Without the greatest timestamp, a search reads to the end.
	c := f.guestCall()
	c.version = 10
	partitions, code := c.describePartitions("t")
	view, code := selectPartition(partitions, code, 0)
	wantCode(t, "the partition", code, nil)
	topic.produce(0, batchAt(1, 7))
	for timestamp, want := range map[int64]timedOffset{5: noOffset, greatestTimestamp: {1, 1}} {
		got, code := c.findOffset(f.ctx, view, timestamp, false)
		wantCode(t, "the search", code, nil)
		if got != want {
			t.Errorf("the timestamp %d gives %+v, want %+v", timestamp, got, want)
		}
	}
}

func TestSearchForTheGreatestTimestampDecompressesOnlyItsResult(t *testing.T) {
	topic := start(t).recordTopic(1)
	topic.produce(0, batchAt(1, 9))
	topic.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.AppendBatches{Ref: ref, Request: request, Batches: []command.TopicBatch{{
			Topic: "t", Count: 1, MaxTimestampMillis: 1, ProducerID: command.NoProducer,
			Data: undecodable(changed(batchAt(1, 1), compress)),
		}}}
	})
	topic.produce(0, batchAt(1, 2))
	topic.deleteBefore(1)
	topic.wantOffset(greatestTimestamp, timedOffset{2, 2})
}
