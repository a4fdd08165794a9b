package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestRefusedBatchesAreCounted(t *testing.T) {
	topic := start(t).recordTopic(1)
	topic.produce(0, compressedBatch(1, 10))
	wantCode(t, "an invalid batch", topic.tryBatches(undecodable(compressedBatch(2, 10)))[0].ErrorCode, kerr.InvalidRecord)
	topic.setQuota(command.QuotaMessages, 1)
	wantCode(t, "a batch above the quota", topic.tryBatches(compressedBatch(3, 10))[0].ErrorCode, kerr.PolicyViolation)
	topic.id = [16]byte{1}
	wantCode(t, "a batch for a missing topic", topic.tryBatches(compressedBatch(4, 10))[0].ErrorCode, kerr.UnknownTopicID)
	var got []string
	for _, s := range topic.node.Losses() {
		got = append(got, fmt.Sprint(s.Cause, " ", s.Messages))
	}
	if want := []string{"invalid_batch 1", "no_topic 4", "quota 3"}; !slices.Equal(got, want) {
		t.Errorf("the losses are %q, want %q", got, want)
	}
}

func TestUnknownTopicCountsForAWriterAndByItsSize(t *testing.T) {
	f := start(t)
	topic, batch := f.recordTopic(1), miscounted(compressedBatch(1, 10))
	topic.id = [16]byte{1}
	f.addUser("reader", "^$", "^$", ".*")
	reader := topic
	reader.rawClient = f.dialAs("reader")
	wantCode(t, "the reader's batch", reader.tryBatches(batch)[0].ErrorCode, kerr.UnknownTopicID)
	if losses := topic.node.Losses(); len(losses) > 0 {
		t.Errorf("a reader has caused the losses %+v", losses)
	}
	wantCode(t, "the writer's batch", topic.tryBatches(batch)[0].ErrorCode, kerr.UnknownTopicID)
	if losses := topic.node.Losses(); len(losses) != 1 || losses[0].Messages > int64(len(batch)) {
		t.Errorf("the losses are %+v, want one of at most %d messages", losses, len(batch))
	}
}
