package batch

import (
	"container/list"
	"strings"

	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// KeepMillis is how long a batch is kept after it has ended. A batch that is never sealed is kept
// for the same time after its last pending member has finished.
const KeepMillis = 24 * 3600_000

// errorBytesMax limits Info.LastError.
const errorBytesMax = 128

// Host is what batches need from the rest of the state.
type Host interface {
	kernel.VHosts
	// IdleSince returns the time from which something that was last used at usedMillis counts as
	// idle. It is later than usedMillis if the virtual host has been locked since.
	IdleSince(vhost string, usedMillis int64) int64
}

// Table holds the batches of all virtual hosts.
type Table struct {
	env  *kernel.Env
	host Host

	vhosts   map[string]*vhostBatches // only those that have a batch
	bySerial map[uint64]*Batch
	byJob    map[store.ID]*Batch
	// changed lists the batches that the current command may have completed. It is empty between
	// commands.
	changed []*Batch
}

// vhostBatches holds the batches of one virtual host.
type vhostBatches struct {
	byName map[string]*Batch
	open   list.List // those that have not ended, in order of creation
	ended  list.List // in the order in which they have ended

	canceledWhenSealed map[uint64]*Batch // by serial
}

// NewTable returns an empty table.
func NewTable(env *kernel.Env, host Host) Table {
	return Table{
		env: env, host: host,
		vhosts: map[string]*vhostBatches{}, bySerial: map[uint64]*Batch{}, byJob: map[store.ID]*Batch{},
	}
}

// Named returns a batch, or nil.
func (t *Table) Named(vhost string, name []byte) *Batch {
	if v := t.vhosts[vhost]; v != nil {
		return v.byName[string(name)]
	}
	return nil
}

// WithSerial returns a batch, or nil if it has been forgotten.
func (t *Table) WithSerial(serial uint64) *Batch { return t.bySerial[serial] }

// WithJob returns the batch whose completion job has the given ID, or nil.
func (t *Table) WithJob(id store.ID) *Batch { return t.byJob[id] }

// CanceledWhenSealed returns, by serial, the inner batches whose completion job arrived after the
// outer batch was canceled. The caller must not modify the result.
func (t *Table) CanceledWhenSealed(vhost string) map[uint64]*Batch {
	if v := t.vhosts[vhost]; v != nil {
		return v.canceledWhenSealed
	}
	return nil
}

// Create adds a batch. The caller must have checked that its name is new, and called CheckRoom.
func (t *Table) Create(vhost string, name []byte, creator auth.Actor) *Batch {
	t.makeRoom(vhost)
	now := t.env.NowMillis
	b := &Batch{Info: Info{
		Serial: t.env.NextSerial(), VHost: vhost, Name: string(name), Creator: creator,
		CreatedMillis: now, ChangedMillis: now,
	}}
	t.add(b)
	t.noteChange(b)
	return b
}

func (t *Table) add(b *Batch) {
	v := t.vhosts[b.VHost]
	if v == nil {
		v = &vhostBatches{byName: map[string]*Batch{}, canceledWhenSealed: map[uint64]*Batch{}}
		t.vhosts[b.VHost] = v
	}
	v.byName[b.Name], t.bySerial[b.Serial] = b, b
	v.push(b)
	t.host.Meter(b.VHost).Add(kernel.Batches, memoryBytes)
	t.env.MarkDirty(b)
}

// push appends a batch to the list for its state.
func (v *vhostBatches) push(b *Batch) {
	b.element = v.listOf(b).PushBack(b)
	if b.QueuedUpToIndex != 0 && b.JobQueue == "" {
		v.canceledWhenSealed[b.Serial] = b
	}
}

func (v *vhostBatches) listOf(b *Batch) *list.List {
	if b.HasEnded() {
		return &v.ended
	}
	return &v.open
}

func (t *Table) remove(b *Batch) {
	v := t.vhosts[b.VHost]
	v.listOf(b).Remove(b.element)
	delete(v.byName, b.Name)
	delete(v.canceledWhenSealed, b.Serial)
	if len(v.byName) == 0 {
		delete(t.vhosts, b.VHost)
	}
	delete(t.bySerial, b.Serial)
	delete(t.byJob, b.Job.ID)
	t.host.Meter(b.VHost).Add(kernel.Batches, -memoryBytes)
	t.env.Disarm(b)
	t.env.MarkRemoved(b)
}

// Count records that a member in the given state has entered a queue (change is 1) or left one
// (change is -1). It returns the batch, or nil if the batch has been forgotten.
func (t *Table) Count(serial uint64, state State, change int64) *Batch {
	b := t.bySerial[serial]
	if b == nil {
		return nil
	}
	if state == Dead {
		b.Dead += change
	}
	if !b.HasEnded() {
		*b.counter(state) += change
		b.ChangedMillis = t.env.NowMillis
	}
	t.noteChange(b)
	return b
}

// Finish records that a member in the given state has left the broker. result and reason apply only
// to a pending member. Any other member keeps its current result.
func (t *Table) Finish(serial uint64, state State, result Result, reason string) {
	b := t.Count(serial, state, -1)
	switch {
	case b == nil || b.HasEnded():
	case state != Pending:
		*b.counter(state)++
	case result == Success:
		b.Succeeded++
	case result == Cancellation:
		b.Canceled++
	case result == Supersession:
	default:
		t.Fail(b, 1, reason)
	}
}

// Fail records members that have failed without being stored. The batch must not have ended.
func (t *Table) Fail(b *Batch, count int, reason string) {
	b.ChangedMillis = t.env.NowMillis
	t.CountFailed(b, count, reason)
}

// CountFailed is like Fail, but does not extend the batch's lifetime (see CountCanceled).
func (t *Table) CountFailed(b *Batch, count int, reason string) {
	b.Failed += int64(count)
	b.LastError = strings.Clone(strings.ToValidUTF8(reason[:min(len(reason), errorBytesMax)], ""))
	t.noteChange(b)
}

// Cancel marks a batch as canceled. The first user who does so is the one on record.
func (t *Table) Cancel(b *Batch, user string) {
	if !b.IsCanceled() {
		b.CanceledMillis, b.CanceledBy = max(t.env.NowMillis, 1), user
		t.env.MarkDirty(b)
	}
}

// CountCanceled records members that were published after the cancellation, and were not stored.
// The batch must not have ended. Such members do not extend the batch's lifetime, because a name
// that is used every day would then stay canceled forever.
func (t *Table) CountCanceled(b *Batch, count int) {
	b.Canceled += int64(count)
	t.noteChange(b)
}

// CountLate records a member that was published after the end of its batch.
func (t *Table) CountLate(b *Batch) {
	b.Late++
	t.env.MarkDirty(b)
}

// Seal seals a batch, and reports whether it was open. If so, the caller must call PlaceJob.
func (t *Table) Seal(b *Batch, seal Seal) bool {
	t.env.MarkDirty(b)
	if b.Sealed {
		b.Repeated++
		return false
	}
	b.Sealed, b.Seal, b.ChangedMillis = true, seal, t.env.NowMillis
	return true
}

// PlaceJob records where the completion job of a batch waits now.
func (t *Table) PlaceJob(b *Batch, queue string, at Place) {
	delete(t.byJob, b.Job.ID)
	b.JobQueue, b.Job = queue, at
	t.byJob[at.ID] = b
	t.noteChange(b)
}

// End ends a sealed batch.
func (t *Table) End(b *Batch, outcome Outcome) {
	v := t.vhosts[b.VHost]
	v.open.Remove(b.element)
	delete(t.byJob, b.Job.ID)
	b.Outcome, b.EndedMillis, b.Job = outcome, t.env.NowMillis, Place{}
	if outcome == Abandoned && b.IsCanceled() { // Its members are about to be canceled.
		b.Canceled, b.Pending = b.Canceled+b.Pending, 0
	}
	v.push(b)
	t.env.Disarm(b)
	t.env.Arm(b, kernel.AddMillis(b.EndedMillis, KeepMillis))
}

// noteChange must follow every change to a batch that may complete it.
func (t *Table) noteChange(b *Batch) {
	t.env.MarkDirty(b)
	if b.Pending == 0 && !b.listed && !b.HasEnded() {
		b.listed = true
		t.changed = append(t.changed, b)
	}
}

// HasChanges reports whether NextComplete has anything to look at.
func (t *Table) HasChanges() bool { return len(t.changed) > 0 }

// NextComplete returns a batch that the last command has completed, or nil. The caller must call it
// after each command until it returns nil. During a command, a batch can briefly have no pending
// member, for example when a transaction acknowledges a job before it publishes the next one.
func (t *Table) NextComplete() *Batch {
	for len(t.changed) > 0 {
		last := len(t.changed) - 1
		b := t.changed[last]
		t.changed[last], t.changed = nil, t.changed[:last]
		b.listed = false
		if b.Removed() {
			continue
		}
		if b.IsComplete() {
			return b
		}
		t.armIfIdle(b)
	}
	return nil
}

// Defer postpones the end of a complete batch to a later log entry, in which OnDeadline reports it.
func (t *Table) Defer(b *Batch) { t.env.Arm(b, t.env.NowMillis) }

func (b *Batch) isIdle() bool { return !b.Sealed && b.Pending == 0 }

// idleEndMillis returns when an idle batch is forgotten.
func (t *Table) idleEndMillis(b *Batch) int64 {
	return kernel.AddMillis(t.host.IdleSince(b.VHost, b.ChangedMillis), KeepMillis)
}

func (t *Table) armIfIdle(b *Batch) {
	if b.isIdle() {
		t.env.ArmExpiry(b, t.idleEndMillis(b))
	}
}

// OnDeadline forgets a batch that has been kept long enough. If it keeps the batch, it reports
// whether the batch is complete.
func (t *Table) OnDeadline(b *Batch) (complete bool) {
	t.env.Budget-- // many batches may be due at once
	// A step of the clock can make the deadline of an ended batch early.
	keptMillis := kernel.AddMillis(b.EndedMillis, KeepMillis)
	if b.HasEnded() && t.env.Pause != (kernel.Pause{}) && keptMillis > t.env.ExpiryMillis() {
		t.env.ArmExpiry(b, keptMillis)
		return false
	}
	if b.HasEnded() || b.isIdle() && t.idleEndMillis(b) <= t.env.ExpiryMillis() {
		t.remove(b)
		return false
	}
	t.armIfIdle(b)
	return b.IsComplete()
}

// DropVHost removes the batches of a virtual host that is being deleted.
func (t *Table) DropVHost(vhost string) {
	for _, b := range t.appendAll(nil, vhost) {
		t.remove(b)
	}
}

// Each calls f for the batches of a virtual host that have ended, or for those that have not. It
// starts with the latest, and stops when f returns false.
func (t *Table) Each(vhost string, ended bool, f func(*Batch) bool) {
	v := t.vhosts[vhost]
	if v == nil {
		return
	}
	from := &v.open
	if ended {
		from = &v.ended
	}
	for e := from.Back(); e != nil && f(e.Value.(*Batch)); {
		e = e.Prev()
	}
}

// appendAll appends the batches of a virtual host in the order of its lists.
func (t *Table) appendAll(batches []*Batch, vhost string) []*Batch {
	v := t.vhosts[vhost]
	if v == nil {
		return batches
	}
	for _, from := range [...]*list.List{&v.open, &v.ended} {
		for e := from.Front(); e != nil; e = e.Next() {
			batches = append(batches, e.Value.(*Batch))
		}
	}
	return batches
}

// SetClockBack adapts the batches to a clock that has been set back. The timeout of a batch moves
// only if the batch was sealed while the clock was ahead.
func (t *Table) SetClockBack(back kernel.SetBack) {
	for _, b := range t.all() {
		if b.SealedMillis > back.ToMillis {
			back.Apply(&b.TimeoutMillis)
		}
		back.Apply(&b.CreatedMillis, &b.ChangedMillis, &b.SealedMillis, &b.CanceledMillis, &b.EndedMillis)
		t.env.MarkDirty(b)
	}
}
