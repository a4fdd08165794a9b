// Package running keeps what is known about single jobs while a worker has them: their progress,
// their last renewal, whether they have been canceled, and the ID by which a published copy of one
// is recognized (watch.go).
//
// A job is here only if one of these applies, so other deliveries cost nothing. It leaves when its
// delivery ends. The table has no limit of its own, because a refused renewal would make a healthy
// job time out. It has at most one small record for each unacked message.
package running

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// TextBytesMax limits the progress texts of a virtual host together. A text that does not fit is
// not stored, and its job keeps the previous one. A text always fits if it is not longer than the
// previous one.
const TextBytesMax = 4 << 20

// Table holds the running jobs of all virtual hosts.
type Table struct {
	env  *kernel.Env
	host kernel.VHosts

	byDelivery map[uint64]*entry
	textBytes  map[string]int // by virtual host; has no zero values (derived)

	watched       map[watchKey][]*entry // each list is sorted by delivery (derived)
	watchedCounts map[string]int        // by virtual host; has no zero values (derived)
}

// NewTable returns an empty table.
func NewTable(env *kernel.Env, host kernel.VHosts) Table {
	return Table{
		env: env, host: host, byDelivery: map[uint64]*entry{}, textBytes: map[string]int{},
		watched: map[watchKey][]*entry{}, watchedCounts: map[string]int{},
	}
}

// Job is what is known about one delivery. The zero value stands for a delivery without a record.
type Job struct {
	Progress       string
	ProgressMillis int64 // when the text last changed
	RenewedMillis  int64 // time of the last progress report, or 0
	LeaseMillis    int64 // for a lease, the time by which each report extends it

	Canceled   bool
	CanceledBy string
	Told       bool // the worker has been told of the cancellation
	FreedID    bool // the job no longer has its deduplication ID

	// LastReport is the highest number that a report by ID can have and still apply to this job, or
	// 0 for no limit. It is set when a retry with the same ID is published, because later reports
	// are about that retry.
	LastReport uint64
}

// EndsAsCanceled reports whether the end of the delivery completes a cancellation. A worker that
// acknowledges a job without having been told has done the work, so that job has succeeded.
func (j *Job) EndsAsCanceled(acked bool) bool { return j.Canceled && (!acked || j.Told) }

type entry struct {
	kernel.DigestState
	Job
	delivery uint64
	vhost    string

	id      IDHash      // zero unless the job is watched
	message store.Entry // of a watched job (derived)
}

// IsEmpty reports whether no delivery has a record.
func (t *Table) IsEmpty() bool { return len(t.byDelivery) == 0 }

// Get returns what is known about a delivery.
func (t *Table) Get(delivery uint64) Job {
	if e := t.byDelivery[delivery]; e != nil {
		return e.Job
	}
	return Job{}
}

// Renew records a progress report. An empty text keeps the previous one. leaseMillis counts only
// in the first report. It returns the job with the report applied. A canceled job is renewed too,
// because its worker may need time to stop.
func (t *Table) Renew(vhost string, delivery uint64, text string, leaseMillis int64) Job {
	e := t.change(vhost, delivery)
	e.RenewedMillis, e.LeaseMillis = max(t.env.NowMillis, 1), cmp.Or(e.LeaseMillis, leaseMillis)
	e.Told = e.Canceled
	othersBytes := t.textBytes[vhost] - len(e.Progress)
	if text != "" && text != e.Progress && othersBytes+len(text) <= TextBytesMax {
		t.setText(e, text)
		e.ProgressMillis = t.env.NowMillis
	}
	return e.Job
}

// Cancel marks a delivery as canceled. The first user who does so is the one on record.
func (t *Table) Cancel(vhost string, delivery uint64, user string) {
	if e := t.change(vhost, delivery); !e.Canceled {
		e.Canceled, e.CanceledBy = true, user
	}
}

// MarkFreedID records that a canceled job has given up its deduplication ID.
func (t *Table) MarkFreedID(vhost string, delivery uint64) { t.change(vhost, delivery).FreedID = true }

// SetLastReport sets Job.LastReport.
func (t *Table) SetLastReport(vhost string, delivery, number uint64) {
	t.change(vhost, delivery).LastReport = number
}

// MarkTold makes a canceled job end as canceled, even if its worker acknowledges it.
func (t *Table) MarkTold(vhost string, delivery uint64) { t.change(vhost, delivery).Told = true }

// change returns the entry of a delivery for an update, and creates it if necessary.
func (t *Table) change(vhost string, delivery uint64) *entry {
	e := t.byDelivery[delivery]
	if e == nil {
		e = &entry{delivery: delivery, vhost: vhost}
		t.byDelivery[delivery] = e
	}
	t.env.MarkDirty(e)
	return e
}

func (t *Table) setText(e *entry, text string) {
	t.textBytes[e.vhost] += len(text) - len(e.Progress)
	if t.textBytes[e.vhost] == 0 {
		delete(t.textBytes, e.vhost)
	}
	e.Progress = text
}

// End removes the record of a delivery that has ended, and returns it.
func (t *Table) End(delivery uint64) Job {
	e := t.byDelivery[delivery]
	if e == nil {
		return Job{}
	}
	ended := e.Job
	t.setText(e, "")
	t.unwatch(e)
	delete(t.byDelivery, delivery)
	t.env.MarkRemoved(e)
	return ended
}

// DropVHost removes the jobs of a virtual host that is being deleted.
func (t *Table) DropVHost(vhost string) {
	//fsm:unordered the objects do not affect one another
	for delivery, e := range t.byDelivery {
		if e.vhost == vhost {
			t.End(delivery)
		}
	}
}

// Clear removes all jobs. A salvage can lose an unacked message without ending its delivery.
func (t *Table) Clear() {
	for _, delivery := range t.deliveries() {
		t.End(delivery)
	}
}

func (t *Table) deliveries() []uint64 { return slices.Sorted(maps.Keys(t.byDelivery)) }

// Objects returns all jobs in the order of their deliveries.
func (t *Table) Objects() (objects []kernel.Object) {
	for _, delivery := range t.deliveries() {
		objects = append(objects, t.byDelivery[delivery])
	}
	return objects
}

// Encode implements kernel.Object.
func (e *entry) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindRunningJob), e.delivery)
	dst = record.PutText(dst, e.vhost)
	dst = record.PutText(append(dst, record.Bits(e.Canceled, e.Told)), e.CanceledBy)
	dst = record.PutInt(dst, e.RenewedMillis)
	dst = record.PutInt(dst, e.LeaseMillis)
	dst = record.PutInt(dst, e.ProgressMillis)
	dst = record.PutText(dst, e.Progress)
	if e.id != (IDHash{}) {
		dst = record.PutField(dst, fieldID, e.id[:])
	}
	if e.FreedID {
		dst = record.PutUintField(dst, fieldFreedID, 1)
	}
	return record.PutUintField(dst, fieldLastReport, e.LastReport)
}

// These are the optional fields of a job's record.
const (
	fieldID record.Tag = iota + 1
	fieldFreedID
	fieldLastReport
)

// Restore reads a job from a snapshot.
func (t *Table) Restore(r *record.Reader) {
	r.Kind(record.KindRunningJob)
	delivery, vhost := r.Uint(math.MaxUint64), r.Text()
	flag := r.Flags()
	read := Job{Canceled: flag(0), Told: flag(1), CanceledBy: r.Text()}
	read.RenewedMillis, read.LeaseMillis, read.ProgressMillis = r.Int(), r.Int(), r.Int()
	text := r.Text()
	var id IDHash
	r.Field(fieldID, func() { r.Fixed(id[:]) })
	read.FreedID = r.UintField(fieldFreedID) != 0
	read.LastReport = r.UintField(fieldLastReport)
	if r.Err != nil || !t.host.HasVHost(vhost) || t.byDelivery[delivery] != nil {
		r.Fail(record.ErrReference)
		return
	}
	e := t.change(vhost, delivery)
	e.Job = read
	t.setText(e, text)
	if id != (IDHash{}) {
		t.watch(e, id)
	}
}

// Check verifies that each job belongs to a delivery that has not ended.
func (t *Table) Check(k *kernel.Checker, unacked map[uint64]bool) {
	for _, delivery := range t.deliveries() {
		if !unacked[delivery] {
			k.Failf("the running job of delivery %d has no unacked message", delivery)
		}
	}
}
