package transaction

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// member is a partition that has joined a transaction.
type member struct {
	command.GroupPartition
	id        *ID
	partition Partition

	hasWritten bool
	first      uint64  // the offset of the transaction's first record, if hasWritten
	prev, next *member // in the writerList of the partition, if hasWritten
}

// writerList lists the open transactions that have records in one partition. Offsets only rise, so
// appending keeps it sorted by first offset.
type writerList struct{ oldest, newest *member }

func comparePartitions(a, b command.GroupPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (id *ID) searchPartition(name command.GroupPartition) (at int, found bool) {
	return slices.BinarySearchFunc(id.partitions, name, func(m *member, name command.GroupPartition) int {
		return comparePartitions(m.GroupPartition, name)
	})
}

// join returns the member for a partition, and adds it to the transaction if necessary.
func (t *Table) join(id *ID, p Partition, number uint32) *member {
	name := command.GroupPartition{Topic: p.TopicName(), Partition: number}
	at, found := id.searchPartition(name)
	if !found {
		id.partitions = slices.Insert(id.partitions, at, &member{GroupPartition: name, id: id, partition: p})
		t.countMember(id.VHost, "", 1)
		t.env.MarkDirty(id)
	}
	return id.partitions[at]
}

// joinGroup adds a consumer group to the transaction if necessary.
func (t *Table) joinGroup(id *ID, name string) {
	if at, found := slices.BinarySearch(id.groups, name); !found {
		id.groups = slices.Insert(id.groups, at, name)
		t.countMember(id.VHost, name, 1)
		t.env.MarkDirty(id)
	}
}

func (id *ID) hasGroup(name string) bool {
	_, found := slices.BinarySearch(id.groups, name)
	return found
}

// addWriter makes a member the newest open transaction of its partition.
func (t *Table) addWriter(m *member) {
	serial := m.partition.SerialNumber()
	l := t.writers[serial]
	if l == nil {
		t.writers[serial] = &writerList{oldest: m, newest: m}
		m.partition.SetOpenFrom(m.first, true)
		return
	}
	m.prev, l.newest.next = l.newest, m
	l.newest = m
}

// leave accounts for a member that the caller removes from its transaction, and advances the last
// stable offset of its partition.
func (t *Table) leave(m *member) {
	t.env.Work += kernel.WorkObject
	t.countMember(m.id.VHost, "", -1)
	if !m.hasWritten {
		return
	}
	serial := m.partition.SerialNumber()
	l := t.writers[serial]
	if m.prev == nil {
		l.oldest = m.next
	} else {
		m.prev.next = m.next
	}
	if m.next == nil {
		l.newest = m.prev
	} else {
		m.next.prev = m.prev
	}
	if l.oldest == nil {
		delete(t.writers, serial)
		m.partition.SetOpenFrom(0, false)
		return
	}
	m.partition.SetOpenFrom(l.oldest.first, true)
}
