package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// An AMQP consumer of a topic reads one partition. It belongs to the topic's queue object, and only
// its stored offset is in the partition. A consumer that names no partition expects all messages,
// so it is refused or canceled if the topic has several.

// partitionChoice is a consumer's x-stream-partition.
type partitionChoice struct {
	given bool
	index int
}

// epochPartitionShift places a partition's index in the epoch that a consumer's node gets. The node
// returns that epoch in each CommitOffset, which thereby names its partition. Serials are lower.
const epochPartitionShift = 56

// splitEpoch returns the partition and the stored offset's epoch that a commit refers to.
func splitEpoch(c *command.CommitOffset) (partition int, epoch uint64) {
	return int(c.Epoch >> epochPartitionShift), c.Epoch & (1<<epochPartitionShift - 1)
}

// source returns the partition that a consumer of a stream reads.
func (c *consumer) source() *partition { return c.queue.stream.partition(c.partition.index) }

// choosePartition validates the partition in a consumer's arguments.
func (s *State) choosePartition(c *command.Consume, t *partition) (choice partitionChoice, r *refusal) {
	if s.env.Level < feature.Level5 {
		return choice, nil
	}
	label := t.label()
	index, fault := arguments.ParseStreamPartition(kernel.TableOf(c.Arguments), label)
	switch count := t.PartitionCount(); {
	case fault != "":
		return choice, refuseFault(fault)
	case index >= int64(count):
		return choice, noSuchPartition(t, index)
	case index >= 0:
		return partitionChoice{given: true, index: int(index)}, nil
	case count > 1:
		return choice, refuse(PreconditionFailed,
			"%s has %d partitions; choose one from 0 to %d with the argument '%s'",
			label, count, count-1, stream.ArgPartition)
	}
	return choice, nil
}

func noSuchPartition(t *partition, index int64) *refusal {
	return refuse(NotFound, "no partition %d in %s, whose last partition is %d",
		index, t.label(), t.PartitionCount()-1)
}

// cancelUnpartitioned cancels the consumers of a topic that have not chosen a partition.
func (s *State) cancelUnpartitioned(p *partition) {
	// The newest comes first, so that no consumer takes over a name in between.
	for _, c := range slices.Backward(slices.Clone(p.queue.consumers)) {
		s.env.Work += kernel.WorkObject
		if !c.partition.given {
			s.serverCancel(c)
		}
	}
}

func (p partitionChoice) encode(dst []byte) []byte {
	if !p.given {
		return dst
	}
	return record.PutUintField(dst, fieldConsumerPartition, uint64(p.index)+1)
}

func (r *restorer) partitionChoice(t *partition) partitionChoice {
	n := r.UintField(fieldConsumerPartition)
	if n > uint64(t.PartitionCount()) {
		r.Fail(record.ErrReference)
	}
	if n == 0 || r.Err != nil {
		return partitionChoice{}
	}
	return partitionChoice{given: true, index: int(n - 1)}
}
