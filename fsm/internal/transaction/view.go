package transaction

import (
	"iter"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// View describes a transactional ID. Its size does not depend on its transaction.
type View struct {
	VHost, Name string
	User        string // the owner
	// The ProducerID is command.NoProducer after a restore, until a producer initializes the ID.
	command.ProducerEpoch
	State         State
	TimeoutMillis int64
	StartMillis   int64 // when the open transaction began, or 0 if there is none
	EndMillis     int64 // when the ID was initialized or its last transaction ended, or 0 if one is open

	PartitionCount, OffsetCount int // of the open transaction
}

// IDView is the name under which a Detail embeds its View.
type IDView = View

// Detail describes a transactional ID with its open transaction.
type Detail struct {
	IDView
	Partitions []PartitionView // sorted by topic and partition
	Groups     []string        // sorted
	Offsets    []OffsetView    // sorted by group, topic and partition
}

// PartitionView describes a partition of an open transaction.
type PartitionView struct {
	command.GroupPartition
	FirstOffset int64 // of the transaction's records, or -1 if it has written none there
	// HiddenOffsets is the number of offsets from there to the end of the partition. Readers of
	// committed records wait for all of them, even for those of other producers.
	HiddenOffsets uint64
}

// OffsetView describes an offset that an open transaction will store if it commits.
type OffsetView struct {
	Group string
	command.GroupOffset
}

// Counts counts the transactions that this replica has ended since it was started or restored.
type Counts struct {
	Commits  uint64
	Aborts   uint64 // for any reason
	Timeouts uint64 // the part of Aborts that a timeout has caused
}

// Counts returns the numbers of ended transactions.
func (t *Table) Counts() Counts { return t.counts }

func (id *ID) view() View {
	v := View{
		VHost: id.VHost, Name: id.Name, User: id.owner.Name, ProducerEpoch: id.producer, State: id.state,
		TimeoutMillis: id.timeoutMillis, PartitionCount: len(id.partitions), OffsetCount: len(id.offsets),
	}
	if id.state == Open {
		v.StartMillis = id.changedMillis
	} else {
		v.EndMillis = id.changedMillis
	}
	return v
}

func (m *member) view() PartitionView {
	v := PartitionView{GroupPartition: m.GroupPartition, FirstOffset: -1}
	if m.hasWritten {
		log := m.partition.Log()
		v.FirstOffset, v.HiddenOffsets = int64(m.first), log.Next-max(m.first, log.First())
	}
	return v
}

func (id *ID) detail() Detail {
	d := Detail{IDView: id.view(), Groups: slices.Clone(id.groups)}
	for _, m := range id.partitions {
		d.Partitions = append(d.Partitions, m.view())
	}
	for _, o := range id.offsets {
		d.Offsets = append(d.Offsets, OffsetView{Group: o.Group.Name, GroupOffset: o.GroupOffset})
	}
	return d
}

// All iterates over the IDs of a virtual host, or of all if vhost is empty. They are sorted by
// virtual host and name.
func (t *Table) All(vhost string) iter.Seq[View] {
	ids := t.ids
	if vhost != "" {
		ids = ids.In(vhost)
	}
	return func(yield func(View) bool) {
		for _, id := range ids {
			if !yield(id.view()) {
				return
			}
		}
	}
}

// AllFor iterates over the IDs that a principal may see in its virtual host, sorted by name.
func (t *Table) AllFor(who auth.Principal) iter.Seq[View] {
	maySee := t.visibleTo(who)
	return func(yield func(View) bool) {
		for _, id := range t.ids.In(who.VHost) {
			if maySee(id) && !yield(id.view()) {
				return
			}
		}
	}
}

// visibleTo returns a function that reports whether a principal may see an ID. Its owner may, and
// so may administrators and users with the monitoring tag.
func (t *Table) visibleTo(who auth.Principal) func(*ID) bool {
	p := t.users.Resolve(who)
	actor, seesAll := p.Actor(), t.users.IsAdministrator(p) || p.HasTag("monitoring")
	return func(id *ID) bool { return seesAll || id.owner == actor }
}

// Has reports whether an ID exists.
func (t *Table) Has(vhost, name string) bool { return t.ids.Named(vhost, name) != nil }

// Get returns an ID, without a check of permissions.
func (t *Table) Get(vhost, name string) (Detail, bool) {
	id := t.ids.Named(vhost, name)
	if id == nil {
		return Detail{}, false
	}
	return id.detail(), true
}

// GetFor is like Get for a principal. The code is OK, NotFound or AccessRefused.
func (t *Table) GetFor(who auth.Principal, name string) (Detail, kernel.Code) {
	id := t.ids.Named(who.VHost, name)
	switch {
	case id == nil:
		return Detail{}, kernel.NotFound
	case !t.visibleTo(who)(id):
		return Detail{}, kernel.AccessRefused
	}
	return id.detail(), kernel.OK
}

// OldestIn returns the open transaction that determines the last stable offset of the partition
// with a serial. ok is false if the partition has none.
func (t *Table) OldestIn(serial uint64) (_ View, _ PartitionView, ok bool) {
	l := t.writers[serial]
	if l == nil {
		return View{}, PartitionView{}, false
	}
	return l.oldest.id.view(), l.oldest.view(), true
}

// FirstOffsetsIn returns the first offset of each open transaction in the partition with a serial,
// by producer ID.
func (t *Table) FirstOffsetsIn(serial uint64) map[int64]uint64 {
	offsets := make(map[int64]uint64)
	if l := t.writers[serial]; l != nil {
		for m := l.oldest; m != nil; m = m.next {
			offsets[m.id.producer.ProducerID] = m.first
		}
	}
	return offsets
}
