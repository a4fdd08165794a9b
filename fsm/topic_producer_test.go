package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
)

// sequenced returns a batch of an idempotent producer for partition 1 of "t".
func sequenced(producer int64, epoch uint16, sequence, count uint32) command.TopicBatch {
	b := batchOf(1, count)
	b.ProducerID, b.ProducerEpoch, b.Sequence = producer, epoch, sequence
	return b
}

func TestTheLastFiveBatchesAreDeduplicated(t *testing.T) {
	d := newKafkaDriver(t, 2)
	for i := range uint32(6) {
		d.expectBatch(sequenced(7, 0, 2*i, 2), 0, int64(2*i))
	}
	d.expectBatch(sequenced(7, 0, 0, 2), TopicOutOfOrderSequence, -1)
	for i := uint32(1); i < 6; i++ {
		d.expectBatch(sequenced(7, 0, 2*i, 2), 0, int64(2*i))
	}
	d.expectBatch(sequenced(7, 0, 10, 3), TopicOutOfOrderSequence, -1)
	d.expectRanges("[[0 0] [0 12]]")
}

func TestSequencesAndEpochs(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.expectBatch(sequenced(7, 1, kafkaproducer.SequenceMax-1, 3), 0, 0) // An unknown producer may start anywhere.
	d.expectBatch(sequenced(7, 1, 2, 1), TopicOutOfOrderSequence, -1)
	d.expectBatch(sequenced(7, 1, 1, 1), 0, 3)
	d.expectBatch(sequenced(7, 0, 2, 1), TopicStaleProducerEpoch, -1)
	d.expectBatch(sequenced(7, 2, 2, 1), TopicOutOfOrderSequence, -1)
	d.expectBatch(sequenced(7, 2, 0, 1), 0, 4)
	d.expectBatch(sequenced(7, 1, 1, 1), TopicStaleProducerEpoch, -1)
	d.expectBatch(sequenced(7, 2, 1, 1), 0, 5) // The batches of the old epoch are forgotten.
	d.expectBatch(sequenced(8, 0, kafkaproducer.SequenceMax+1, 1), TopicInvalidRecord, -1)
}

func TestABatchOfAnotherEpochIsNoDuplicate(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.expectBatch(sequenced(7, 0, 0, 2), 0, 0)
	d.expectBatch(sequenced(7, 1, 0, 2), 0, 2)
	d.expectBatch(sequenced(7, 0, 0, 2), TopicStaleProducerEpoch, -1)
	d.expectRanges("[[0 0] [0 4]]")
}

func TestANewProducerMustStartAtZeroUnlessItMayBeForgotten(t *testing.T) {
	d := newKafkaDriver(t, 2)
	id := d.expectTopic(&command.InitProducer{Ref: driverSession}, 0).ProducerID
	d.expectBatch(sequenced(id, 0, 1, 1), TopicOutOfOrderSequence, -1)
	d.expectBatch(sequenced(id, 0, 0, 1), 0, 0)
	d.advance(dayMillis)
	d.expectBatch(sequenced(id, 0, 1, 1), 0, 1)
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(id, 0, 2, 1), 0, 0)
}

func TestAnAppendChangesTheSameNumberOfObjectsAmongManyProducers(t *testing.T) {
	d := newLevel5Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	for id := range int64(100) {
		d.expectBatch(sequenced(id, 0, 0, 1), 0, id)
	}
	d.state.Digest()
	d.expectBatch(sequenced(50, 0, 1, 1), 0, 100)
	if got := d.state.env.Digest.Dirty(); got != 3 {
		t.Errorf("%d objects must be hashed again, want only the origin, the partition and the producer", got)
	}
}

func TestADuplicateIsAnsweredAtAFullQuota(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.setQuota(command.QuotaMessages, 2)
	d.expectBatch(sequenced(7, 0, 0, 2), 0, 0)
	d.expectBatch(sequenced(7, 0, 0, 2), 0, 0)
	d.expectBatch(sequenced(7, 0, 2, 1), TopicPolicyViolation, -1)
	d.setQuota(command.QuotaMessages, 3)
	d.expectBatch(sequenced(7, 0, 2, 1), 0, 2)
}

func TestIdleProducersExpire(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.expectBatch(sequenced(7, 0, 0, 1), 0, 0)
	d.expectBatch(sequenced(8, 0, 0, 1), 0, 1)
	d.advance(dayMillis / 2)
	d.expectBatch(sequenced(7, 0, 1, 1), 0, 2)
	for _, want := range []int{1, 0} {
		d.advance(dayMillis / 2)
		if got := len(d.state.batchProducers.All()); got != want {
			t.Fatalf("%d producers are left, want %d", got, want)
		}
	}
}

func TestAFullProducerTableForgetsOnlyIdleProducers(t *testing.T) {
	d := newLevel5Driver(t)
	d.state.limits.producers = 2
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(1, 0, 0, 1), 0, 0)
	d.expectBatch(sequenced(2, 0, 0, 1), 0, 1)
	d.expectBatch(sequenced(3, 0, 0, 1), TopicPolicyViolation, -1)
	d.expectBatch(batchOf(0, 1), 0, 0) // A producer that is not idempotent needs no room.
	d.advance(kafkaproducer.EvictMillis)
	d.expectBatch(sequenced(1, 0, 1, 1), 0, 2)
	d.expectBatch(sequenced(3, 0, 0, 1), 0, 3)
	d.expectBatch(sequenced(1, 0, 1, 1), 0, 2)
	d.expectBatch(sequenced(4, 0, 0, 1), TopicPolicyViolation, -1)
	d.check()
}

func TestProducerIDsSkipWithTheFencingTokens(t *testing.T) {
	d := newLevel5Driver(t)
	nextID := func() int64 { return d.expectTopic(&command.InitProducer{Ref: driverSession}, 0).ProducerID }
	if first, second := nextID(), nextID(); second <= first {
		t.Errorf("producer ID %d follows %d", second, first)
	}
	d.state.SkipFencingTokens(1 << 50)
	if got := nextID(); got <= 1<<50 {
		t.Errorf("producer ID after a restore = %d, want more than 2^50", got)
	}
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(1<<40, 0, 9, 1), 0, 0) // The old cluster may have known this producer.
}

// Version 0.5.0 must be able to read the state, and it does not know of the allowed gap.
func TestAProducerMayLeaveNoGapInASuccessorAtLevel5(t *testing.T) {
	d := newLevel5Driver(t)
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(7, 0, 0, 2), 0, 0)
	d.index++
	d.state.Refound(d.index)
	d.seq = 0
	d.state.SetLocal(driverOrigin)
	d.applyItems(command.AppendOriginOpen(nil, driverOrigin))
	d.apply(&command.OpenSession{Ref: driverSession, VHost: "/"})
	d.expectBatch(sequenced(7, 0, 10, 2), TopicOutOfOrderSequence, -1)
}

func TestRestoreRefusesInvalidBatchProducers(t *testing.T) {
	for name, damage := range map[string]func(b *kafkaproducer.Producer){
		"unknown partition": func(b *kafkaproducer.Producer) {
			b.Partition = &partition{queue: &queue{serial: b.Partition.(*partition).queue.vhost.serial}}
		},
		"no batches":   func(b *kafkaproducer.Producer) { b.Batches = nil },
		"listed twice": func(b *kafkaproducer.Producer) { b.ID = 8 },
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.expectTopic(topicCreation("t", 2), 0)
			d.expectTopic(appendOf(sequenced(7, 0, 0, 1), sequenced(8, 0, 0, 1)), 0)
			damage(d.state.batchProducers.All()[0])
			d.expectInvalidReference()
		})
	}
}
