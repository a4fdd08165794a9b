package kafkaproducer

import (
	"math"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// fieldMaySkip is the optional field of a producer.
const fieldMaySkip record.Tag = 1

// All returns the producers of all virtual hosts, each list in its order.
func (t *Table) All() (all []*Producer) {
	for _, l := range t.host.ProducerLists() {
		for b := l.first; b != nil; b = b.next {
			all = append(all, b)
		}
	}
	return all
}

// Encode implements kernel.Object.
func (b *Producer) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindBatchProducer), b.Partition.SerialNumber())
	dst = record.PutUint(record.PutUint(dst, uint64(b.ID)), uint64(b.Epoch))
	dst = record.PutUint(dst, uint64(len(b.Batches)))
	for _, placed := range b.Batches {
		dst = record.PutUint(record.PutUint(dst, uint64(placed.Sequence)), uint64(placed.Count))
		dst = record.PutInt(record.PutUint(dst, placed.Offset), placed.TimeMillis)
	}
	return record.PutUintField(dst, fieldMaySkip, uint64(record.Bits(b.maySkip)))
}

// Restore reads a producer from a snapshot, after its partition.
func (t *Table) Restore(r *record.Reader) {
	r.Kind(record.KindBatchProducer)
	b := &Producer{Partition: t.host.ProducerPartition(r.Serial())}
	b.ID, b.Epoch = int64(r.Uint(math.MaxInt64)), uint16(r.Uint(math.MaxInt16))
	for n := r.Uint(batchesMax); n > 0; n-- {
		placed := Batch{Sequence: uint32(r.Uint(SequenceMax)), Count: r.Uint32()}
		placed.Offset, placed.TimeMillis = r.Uint(math.MaxInt64), r.Int()
		b.Batches = append(b.Batches, placed)
	}
	b.maySkip = r.UintField(fieldMaySkip) != 0
	if r.Err != nil || b.Partition == nil || len(b.Batches) == 0 || b.Partition.Producers().Get(b.ID) != nil {
		r.Fail(record.ErrReference)
		return
	}
	t.insert(b)
}

// Check verifies that the lists and the partitions have the same producers.
func (t *Table) Check(k *kernel.Checker, partitions []Partition) {
	all := t.All()
	for _, b := range all {
		switch {
		case b.Partition.Timer().DigestInfo().Removed() || b.Partition.Producers().Get(b.ID) != b:
			k.Failf("producer %d is not linked to partition %d", b.ID, b.Partition.SerialNumber())
		case b.Partition.Timer().TimerState().DeadlineMillis == 0:
			k.Failf("partition %d has producers, but no deadline", b.Partition.SerialNumber())
		case b.next != nil && b.next.last().TimeMillis < b.last().TimeMillis:
			k.Failf("producer %d of partition %d is out of order", b.ID, b.Partition.SerialNumber())
		}
	}
	mapped := 0
	for _, p := range partitions {
		mapped += len(p.Producers().byID)
	}
	if mapped != len(all) {
		k.Failf("the partitions have %d producers, and the virtual hosts list %d", mapped, len(all))
	}
}
