package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

func sequencedBatch(producer int64, epoch int16, sequence int32) []byte {
	return changedBatch(func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, epoch, sequence
	})
}

func TestABatchDoesNotOvertakeABlockedOne(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		f := start(t, simulated, brieflyBlocked)
		c := f.recordTopic(2)
		// Another cluster has issued this producer ID, so the producer may start anywhere.
		send := func(sequence int32) int16 {
			request := c.produceRequest(1, sequencedBatch(7, 0, sequence))
			return ask[*kmsg.ProduceResponse](c.rawClient, 13, request).Topics[0].Partitions[0].ErrorCode
		}
		f.setPublishRate(0)
		wantCode(t, "the blocked batch", send(10), kerr.NotEnoughReplicas)
		f.setPublishRate(1000)
		f.eventually("batches are accepted", func() bool { return c.tryProduce(1).ErrorCode == 0 })
		f.setPublishRate(command.NoLimit)
		wantCode(t, "the batch behind it", send(11), kerr.NotEnoughReplicas)
		wantCode(t, "the first retry", send(10), nil)
		wantCode(t, "the second retry", send(11), nil)
	})
}

func TestWhichBatchesWaitForABlockedOne(t *testing.T) {
	target := &command.TopicBatch{Topic: "t"}
	for name, c := range map[string]struct {
		batch []byte
		want  int // how often the batch is held back
	}{
		"a later one":      {sequencedBatch(7, 1, 12), batchesBehindMax - 1},
		"the same one":     {sequencedBatch(7, 1, 10), 0},
		"an earlier one":   {sequencedBatch(7, 1, 9), 0},
		"another epoch":    {sequencedBatch(7, 2, 12), 0},
		"another producer": {sequencedBatch(8, 1, 12), 0},
	} {
		var blocked blockedBatches
		blocked.add(target, sequencedBatch(7, 1, 10))
		blocked.add(target, sequencedBatch(7, 1, 11))
		got := 0
		for got < 10 && blocked.holdsBack(target, c.batch) {
			got++
		}
		if got != c.want || len(blocked) != 0 {
			t.Errorf("%s is held back %d times and leaves %d entries, want %d and none", name, got, len(blocked), c.want)
		}
	}
}

func TestBatchIsNotHeldBackByAnotherPartition(t *testing.T) {
	var blocked blockedBatches
	blocked.add(&command.TopicBatch{Topic: "t", Partition: 1}, sequencedBatch(0, 0, 0))
	if blocked.holdsBack(&command.TopicBatch{Topic: "t"}, sequencedBatch(0, 0, 1)) {
		t.Error("a batch for partition 0 waits for one for partition 1")
	}
}

func TestBlockedBatchesAreBounded(t *testing.T) {
	var blocked blockedBatches
	blocked.add(&command.TopicBatch{}, []byte("truncated"))
	blocked.add(&command.TopicBatch{}, batchAt(1, 1))
	if len(blocked) != 0 {
		t.Error("a batch without a producer is tracked")
	}
	batch := sequencedBatch(7, 0, 0)
	for partition := range uint32(blockedPartitionsMax + 1) {
		blocked.add(&command.TopicBatch{Partition: partition}, batch)
	}
	if len(blocked) != blockedPartitionsMax {
		t.Errorf("%d partitions are tracked, want %d", len(blocked), blockedPartitionsMax)
	}
}
