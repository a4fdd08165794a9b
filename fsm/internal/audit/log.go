// Package audit keeps the audit log, which records the changes that were requested through the
// management API. A request is recorded before it is carried out, so a change without an audit
// entry has not happened. In this package, "entry" means an audit entry, not a Raft log entry.
//
// From feature level 4 on, an entry is in one of three stages. It is pending until its outcome is
// recorded, and is then either changed or refused. Each stage has its own budget of bytes, so
// refused requests never displace changes, not even while they are pending. When a stage exceeds
// its budget, the user whose entries take the most space in it loses their oldest entry.
package audit

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// retentionMillis is how long an entry is kept, unless its budget runs out earlier.
const retentionMillis = 90 * 24 * 60 * 60 * 1000

// Log holds the entries of the audit log.
type Log struct {
	env         *kernel.Env
	budgetBytes *int // for the entries of changes

	entries []*entry                   // sorted by serial
	usage   [command.AuditStages]usage // derived
}

// NewLog returns an empty log. It keeps the pointer to the budget, so later changes apply.
func NewLog(env *kernel.Env, budgetBytes *int) Log { return Log{env: env, budgetBytes: budgetBytes} }

// usage is the approximate space that the entries of one stage take in a snapshot.
type usage struct {
	bytes  int
	byUser map[string]int // has no zero values
}

// entry is an entry of the audit log.
type entry struct {
	kernel.DigestState
	serial     uint64
	timeMillis int64
	stage      command.AuditStage
	command.NoteAct
}

func (a *entry) SerialNumber() uint64 { return a.serial }

func (a *entry) sizeBytes() int {
	const numbers = 32
	return numbers + len(a.User) + len(a.Address) + len(a.Node) + len(a.Method) + len(a.VHost) + len(a.Path) + len(a.Query)
}

// budget returns the bytes that the entries of a stage may take.
func (l *Log) budget(stage command.AuditStage) int {
	if stage == command.AuditChanged {
		return *l.budgetBytes
	}
	return *l.budgetBytes / 2
}

// RecordLegacy applies the audit command of feature level 3, which treats every request as a
// change.
func (l *Log) RecordLegacy(c *command.NoteAct) *kernel.Refusal {
	if c.Refused != 0 {
		for _, a := range slices.Backward(l.entries) {
			if a.ID == c.ID {
				a.Refused = c.Refused
				l.env.MarkDirty(a)
				break
			}
		}
		return nil
	}
	l.add(&entry{serial: l.env.NextSerial(), timeMillis: l.env.NowMillis, NoteAct: *c})
	l.trim()
	return nil
}

// Record adds an entry, or sets the outcome of the pending entry with the same ID.
func (l *Log) Record(c *command.Audit) *kernel.Refusal {
	if a := l.pending(c.ID); a != nil {
		a.Refused = c.Refused
		l.setStage(a, c.Stage)
	} else {
		l.add(&entry{serial: l.env.NextSerial(), timeMillis: l.env.NowMillis, stage: c.Stage, NoteAct: c.NoteAct})
	}
	l.trim()
	return nil
}

// pending returns the pending entry with the given ID, or nil.
func (l *Log) pending(id uint64) *entry {
	for i, unseen := len(l.entries)-1, l.usage[command.AuditPending].bytes; unseen > 0; i-- {
		if a := l.entries[i]; a.stage == command.AuditPending {
			if a.ID == id {
				return a
			}
			unseen -= a.sizeBytes()
		}
	}
	return nil
}

// SetClockBack moves the entries that would lie in the future to the present.
func (l *Log) SetClockBack(back kernel.SetBack) {
	for _, a := range l.entries {
		back.Apply(&a.timeMillis)
		l.env.MarkDirty(a)
	}
}

// trim drops expired entries, and entries of stages that exceed their budget.
func (l *Log) trim() {
	for len(l.entries) > 0 && l.entries[0].timeMillis <= l.env.ExpiryMillis()-retentionMillis {
		l.drop(0)
	}
	for _, stage := range [...]command.AuditStage{command.AuditPending, command.AuditChanged, command.AuditRefused} {
		for share := &l.usage[stage]; share.bytes > l.budget(stage); {
			i := l.nextEviction(stage)
			if a := l.entries[i]; a.sizeBytes() == share.bytes {
				break // The last entry stays, whatever its size.
			} else if stage == command.AuditPending {
				// The node that took the request probably stopped before it recorded the outcome,
				// so assume that the change was made.
				l.setStage(a, command.AuditChanged)
			} else {
				l.drop(i)
			}
		}
	}
}

// nextEviction returns the position of the entry to evict when a stage is over its budget.
func (l *Log) nextEviction(stage command.AuditStage) int {
	if l.env.Level < feature.Level4 {
		return 0
	}
	largest, mostBytes := "", 0
	//fsm:unordered the maximum does not depend on the order
	for user, bytes := range l.usage[stage].byUser {
		if bytes > mostBytes || bytes == mostBytes && user < largest {
			largest, mostBytes = user, bytes
		}
	}
	return slices.IndexFunc(l.entries, func(a *entry) bool { return a.stage == stage && a.User == largest })
}

func (l *Log) add(a *entry) {
	a.Ref = command.Ref{}
	l.entries = append(l.entries, a)
	l.count(a, +1)
	l.env.MarkDirty(a)
}

func (l *Log) setStage(a *entry, stage command.AuditStage) {
	l.count(a, -1)
	a.stage = stage
	l.count(a, +1)
	l.env.MarkDirty(a)
}

func (l *Log) drop(i int) {
	l.count(l.entries[i], -1)
	l.env.MarkRemoved(l.entries[i])
	copy(l.entries[1:], l.entries[:i]) // The entry is usually near the front.
	l.entries[0] = nil
	l.entries = l.entries[1:]
}

// KeepOnly drops the entries for which keep returns false.
func (l *Log) KeepOnly(keep func(*command.NoteAct) bool) {
	l.entries = slices.DeleteFunc(l.entries, func(a *entry) bool {
		if keep(&a.NoteAct) {
			return false
		}
		l.count(a, -1)
		l.env.MarkRemoved(a)
		return true
	})
}

// count adds an entry to the usage of its stage, or subtracts it if sign is -1.
func (l *Log) count(a *entry, sign int) {
	share := &l.usage[a.stage]
	if share.byUser == nil {
		share.byUser = map[string]int{}
	}
	share.bytes += sign * a.sizeBytes()
	if share.byUser[a.User] += sign * a.sizeBytes(); share.byUser[a.User] == 0 {
		delete(share.byUser, a.User)
	}
}

// View describes an entry of the audit log.
type View struct {
	Serial     uint64 // increases with each entry
	TimeMillis int64
	command.NoteAct
}

// Each calls f for the entries of the audit log, newest first, until f returns false. If before is
// not 0, only entries with a lower serial are visited.
func (l *Log) Each(before uint64, f func(a *View) bool) {
	entries := l.entries
	if before > 0 {
		i, _ := slices.BinarySearchFunc(entries, before, kernel.CompareSerial)
		entries = entries[:i]
	}
	for _, a := range slices.Backward(entries) {
		if !f(&View{Serial: a.serial, TimeMillis: a.timeMillis, NoteAct: a.NoteAct}) {
			return
		}
	}
}
