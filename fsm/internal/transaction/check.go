package transaction

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// Check verifies the IDs, and that the last stable offset of each partition follows from them.
func (t *Table) Check(k *kernel.Checker, partitions []Partition) {
	var offsets []*consumergroup.StagedOffset
	members, total, writers := make(map[string]int), 0, 0
	for _, id := range t.ids {
		if fault := t.fault(id); fault != "" {
			k.Failf("transactional ID %q %s", id.Name, fault)
		}
		if t.ids.Named(id.VHost, id.Name) != id {
			k.Failf("transactional ID %q is out of order", id.Name)
		}
		if n := len(id.partitions) + len(id.groups); n > 0 {
			members[id.VHost] += n
			total += n
		}
		for _, m := range id.partitions {
			if m.hasWritten {
				writers++
			}
		}
		offsets = append(offsets, id.offsets...)
	}
	if total != t.members || !maps.Equal(members, t.vhostMembers) {
		k.Failf("the transactions count %d members as %v, and have %d as %v", t.members, t.vhostMembers, total, members)
	}
	listed := 0
	for _, p := range partitions {
		listed += t.checkWriters(k, p)
	}
	if listed != writers {
		k.Failf("the partitions list %d open transactions instead of %d", listed, writers)
	}
	t.groups.CheckStaged(k, offsets)
}

// fault says what is wrong with an ID, or returns "".
func (t *Table) fault(id *ID) string {
	isIdle := len(id.partitions)+len(id.groups)+len(id.offsets) == 0
	switch {
	case id.Name == "" || id.timeoutMillis <= 0 || id.producer.Epoch > EpochMax:
		return "has an invalid name, timeout or epoch"
	case id.DeadlineMillis == 0 || id.DeadlineMillis > t.dueMillis(id) && id.state == Open:
		return "has no deadline, or one that is too late"
	case id.state != Open && !isIdle:
		return "has members or offsets without an open transaction"
	case id.state == Open && (id.producer.ProducerID < 0 || id.previous != noProducer()):
		return "has an open transaction that does not belong to exactly one producer"
	case len(id.partitions) > command.TransactionPartitionsMax || len(id.groups) > GroupsMax || len(id.offsets) > OffsetsMax:
		return "has a transaction that is too large"
	case slices.ContainsFunc(id.partitions, t.isMisplaced):
		return "has an invalid partition"
	}
	return ""
}

func (t *Table) isMisplaced(m *member) bool {
	if t.host.TransactionPartition(m.id.VHost, m.GroupPartition) != m.partition {
		return true
	}
	return m.hasWritten && m.first >= m.partition.Log().Next
}

// checkWriters verifies the list of one partition, and returns its length.
func (t *Table) checkWriters(k *kernel.Checker, p Partition) (count int) {
	log, l := p.Log(), t.writers[p.SerialNumber()]
	stable := log.Next
	if l != nil {
		stable = max(l.oldest.first, log.First())
	}
	if log.ReadableEnd() != stable {
		k.Failf("partition %d has the last stable offset %d instead of %d", p.SerialNumber(), log.ReadableEnd(), stable)
	}
	if l == nil {
		return 0
	}
	var previous *member
	for m := l.oldest; m != nil; m = m.next {
		isInOrder := m.prev == previous && (previous == nil || previous.first < m.first)
		if !isInOrder || m.partition != p || m.id.state != Open {
			k.Failf("partition %d lists the transaction of %q in the wrong place", p.SerialNumber(), m.id.Name)
		}
		previous = m
		count++
	}
	if l.newest != previous {
		k.Failf("partition %d has the wrong newest transaction", p.SerialNumber())
	}
	return count
}
