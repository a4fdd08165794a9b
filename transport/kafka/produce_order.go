package kafka

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/command"
)

// The state machine accepts any sequence number from a producer that it has forgotten, and one gap
// from a producer that has outlived its cluster. It never sees a batch that this node has blocked,
// so it could not prevent this:
//  1. The producer sends the batches 1 and 2 without waiting for a response.
//  2. An alarm blocks batch 1, which the producer will send again.
//  3. The alarm ends, and batch 2 is stored first.

const (
	// batchesBehindMax is how many later batches an idempotent producer can have in flight. Any
	// further batch shows that the blocked one has gone to another node, or has been given up.
	batchesBehindMax = 4
	// blockedPartitionsMax bounds blockedBatches. Batches for further partitions are not tracked.
	blockedPartitionsMax = 1024
)

var errBehindBlockedBatch = fail(kerr.NotEnoughReplicas, "an earlier batch was blocked, and must be sent again first")

// blockedBatches holds the first blocked batch of a connection for each partition.
type blockedBatches map[partitionName]blockedBatch

type partitionName struct {
	topic string
	index uint32
}

type blockedBatch struct {
	producer int64
	epoch    int16
	sequence int32
	behind   int // later batches that have been refused
}

// add remembers a batch that has been blocked, unless an earlier one is waiting for its retry.
func (bs *blockedBatches) add(target *command.TopicBatch, data []byte) {
	batch, err := kafkabatch.Parse(data)
	if err != nil || batch.ProducerID() < 0 || bs.holdsBack(target, batch) || len(*bs) >= blockedPartitionsMax {
		return
	}
	if *bs == nil {
		*bs = make(blockedBatches)
	}
	(*bs)[partitionName{target.Topic, target.Partition}] = blockedBatch{
		producer: batch.ProducerID(), epoch: batch.ProducerEpoch(), sequence: batch.BaseSequence(),
	}
}

// holdsBack reports whether a batch would overtake a blocked one. Otherwise it forgets that one.
func (bs *blockedBatches) holdsBack(target *command.TopicBatch, batch kafkabatch.Batch) bool {
	name := partitionName{target.Topic, target.Partition}
	first, found := (*bs)[name]
	if !found {
		return false
	}
	sameProducer := batch.ProducerID() == first.producer && batch.ProducerEpoch() == first.epoch
	distance := (batch.BaseSequence() - first.sequence) & math.MaxInt32 // Sequence numbers wrap around.
	isLater := distance > 0 && distance <= math.MaxInt32/2
	if !sameProducer || !isLater || first.behind == batchesBehindMax {
		delete(*bs, name)
		return false
	}
	first.behind++
	(*bs)[name] = first
	return true
}
