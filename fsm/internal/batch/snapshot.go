package batch

import (
	"maps"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// Objects returns the batches, sorted by virtual host and then in the order of that host's lists.
func (t *Table) Objects() []kernel.Object { return kernel.AsObjects(t.all()) }

func (t *Table) all() []*Batch {
	batches := make([]*Batch, 0, len(t.bySerial))
	for _, vhost := range slices.Sorted(maps.Keys(t.vhosts)) {
		batches = t.appendAll(batches, vhost)
	}
	return batches
}

// EncodedBytes estimates the size of the batches in a snapshot.
func (t *Table) EncodedBytes() int { return 160 * len(t.bySerial) }

func (b *Batch) texts() [5]*string {
	return [...]*string{&b.Name, &b.Creator.Name, &b.MemberQueue, &b.JobQueue, &b.LastError}
}

func (b *Batch) numbers() [14]*int64 {
	return [...]*int64{
		&b.Pending, &b.Succeeded, &b.Failed, &b.Canceled, &b.Dead, &b.Late, &b.Repeated,
		&b.CreatedMillis, &b.ChangedMillis, &b.SealedMillis, &b.TimeoutMillis, &b.NotBeforeMillis,
		&b.EndedMillis, &b.DeadlineMillis,
	}
}

// Encode implements kernel.Object.
func (b *Batch) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindBatch), b.Serial)
	dst = record.PutText(dst, b.VHost)
	dst = record.PutUint(dst, b.Creator.Account)
	dst = append(dst, record.Bits(b.Sealed, b.AwaitReplay))
	dst = record.PutUint(dst, uint64(b.Outcome))
	dst = record.PutUint(dst, b.Job.Generation)
	dst = record.PutUint(record.PutUint(dst, b.Job.ID.Index), uint64(b.Job.ID.Ordinal))
	for _, text := range b.texts() {
		dst = record.PutText(dst, *text)
	}
	for _, n := range b.numbers() {
		dst = record.PutInt(dst, *n)
	}
	if b.IsCanceled() {
		value := record.PutText(record.PutInt(nil, b.CanceledMillis), b.CanceledBy)
		dst = record.PutField(dst, fieldCancellation, record.PutUint(value, b.QueuedUpToIndex))
	}
	return dst
}

const fieldCancellation record.Tag = 1

// Restore reads a batch from a snapshot.
func (t *Table) Restore(r *record.Reader) {
	r.Kind(record.KindBatch)
	b := &Batch{Info: Info{Serial: r.Serial(), VHost: kernel.ReadVHost(r, t.host)}}
	b.Creator = auth.Actor{Account: r.Uint(r.LastSerial)}
	flag := r.Flags()
	b.Sealed, b.AwaitReplay = flag(0), flag(1)
	b.Outcome = Outcome(r.Uint(uint64(outcomeCount - 1)))
	b.Job = Place{Generation: r.Uint(r.LastSerial), ID: store.ID{Index: r.Uint(math.MaxUint64), Ordinal: r.Uint32()}}
	for _, text := range b.texts() {
		*text = r.Text()
	}
	for _, n := range b.numbers() {
		*n = r.Int()
	}
	r.Field(fieldCancellation, func() {
		b.CanceledMillis, b.CanceledBy, b.QueuedUpToIndex = r.Int(), r.Text(), r.Uint(math.MaxUint64)
	})
	isKnown := t.bySerial[b.Serial] != nil || t.Named(b.VHost, []byte(b.Name)) != nil || t.byJob[b.Job.ID] != nil
	if r.Err != nil || isKnown || b.hasJob() != (b.Job.ID != store.ID{}) {
		r.Fail(record.ErrReference)
		return
	}
	t.add(b)
	if b.hasJob() {
		t.byJob[b.Job.ID] = b
	}
	if b.DeadlineMillis != 0 {
		t.env.PushTimer(b)
	}
}

func (b *Batch) hasJob() bool { return b.Sealed && !b.HasEnded() }

// Census describes the stored messages that are linked to batches.
type Census struct {
	Members map[uint64][StateCount]int64 // by the serial of the batch
	Jobs    map[Place]bool               // the completion jobs
	Deleted map[Place]bool               // those of them that cannot be released where they are
}

// Reconcile updates the batches to match the messages that remain after a salvage. A pending member
// that is missing counts as failed, and a batch without its completion job ends.
func (t *Table) Reconcile(c *Census) {
	for _, b := range t.all() {
		stored := c.Members[b.Serial]
		b.Dead = stored[Dead]
		t.env.MarkDirty(b)
		if lost := b.Pending - stored[Pending]; lost != 0 && !b.HasEnded() {
			b.Pending = stored[Pending]
			t.Fail(b, int(lost), "lost in a recovery")
		}
		if b.hasJob() && !c.Jobs[b.Job] {
			t.End(b, Abandoned)
		}
		t.noteChange(b)
	}
	for b := t.NextComplete(); b != nil; b = t.NextComplete() {
		t.Defer(b)
	}
}

// Check verifies the batches against the stored messages.
func (t *Table) Check(k *kernel.Checker, c *Census) {
	if t.HasChanges() {
		k.Failf("%d batches have changed, but were not checked for completion", len(t.changed))
	}
	for _, b := range t.all() {
		stored := c.Members[b.Serial]
		if b.Dead != stored[Dead] || !b.HasEnded() && !b.includes(&stored) {
			k.Failf("batch %q counts %+v and %d dead letters, but has the members %v", b.Name, b.Counts, b.Dead, stored)
		}
		if b.hasJob() && (!c.Jobs[b.Job] || t.byJob[b.Job.ID] != b) {
			k.Failf("batch %q has lost its completion job", b.Name)
		}
		needsDeadline := b.HasEnded() || b.isIdle() || b.IsComplete() && !c.Deleted[b.Job]
		if needsDeadline && b.DeadlineMillis == 0 {
			k.Failf("batch %q would be kept forever", b.Name)
		}
	}
}

// includes reports whether the counts cover the stored members.
func (c Counts) includes(stored *[StateCount]int64) bool {
	return c.Pending == stored[Pending] && c.Canceled >= stored[Deleted] && c.Failed >= stored[Dead]+stored[DeletedDead]
}
