package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// From feature.MovesKeepDueTimes on, a scheduled job keeps its due time when it is moved, edited or
// deleted. Its headers would not be enough, because an SQS delay leaves none, and the new queue may
// have no due-from setting. In a system queue, the note in x-moved keeps the time.

// noteDue is the field of a note in x-moved that holds the due time.
const noteDue = "due"

// scheduledUntil returns the due time that a queued message keeps when it is moved, or 0. A
// completion job gets its time from its batch.
func (s *State) scheduledUntil(e store.Entry, info *store.Info) int64 {
	if s.env.Level < feature.MovesKeepDueTimes || !isScheduled(info) || linkOf(s, e)&linkCompletes != 0 {
		return 0
	}
	return info.Delay.DueMillis
}

// recallDueTime restores the due time of a job that an operator has put into a system queue.
func (m *movedMessage) recallDueTime(s *State, from *queue, p *content.Properties) {
	if s.env.Level >= feature.MovesKeepDueTimes && from.isSystem() && m.flags&fromDeadLetter == 0 {
		m.dueMillis = integerField(lastMoveNote(p), noteDue)
	}
}

// changesDueTime reports whether an operator has changed a header that says when a job is due in
// its old or its new queue. to may be nil.
func changesDueTime(s *State, from, to *queue, before, after []byte) bool {
	if s.env.Level < feature.MovesKeepDueTimes || to == nil {
		return false
	}
	for _, name := range dueHeaderNames(s, from.vhost, from, to) {
		value, isGiven := dueHeader(headersOf(after), name)
		millis, fault := instantMillis(value, s.env.Level)
		isInvalid := isGiven && fault != "" // A mistake must not make the job run at once.
		if !isInvalid && millis != dueMillisIn(headersOf(before), name, s.env.Level) {
			return true
		}
	}
	return false
}

// keepDueTime makes the arrival of a moved message wait until its job is due.
func (m *movedMessage) keepDueTime(env *kernel.Env, cause arrivalCause) {
	a := &m.arrival
	if cause == causeEdit || m.isUndo || m.isRescheduled {
		found, _ := content.Scan(m.content.Properties) // They were validated.
		a.keepDueTime(env, &found)
	}
	if env.Level >= feature.MovesKeepDueTimes && !m.isRescheduled && !m.isReplay {
		a.dueTimes.ownMillis = max(a.dueTimes.ownMillis, m.dueMillis)
	}
}

// fitsWhenDue reports whether the length limit of its new queue has room for an admitted message
// beside the jobs that are scheduled there. An undo only returns what the queue had before.
func (m *movedMessage) fitsWhenDue(s *State) bool {
	if s.env.Level < feature.MovesKeepDueTimes || m.deleted || m.isUndo || !m.to.args.Limited() {
		return true
	}
	count := m.to.ready() + m.to.scheduled() + 1
	return m.arrival.dueTimes.ownMillis <= s.env.NowMillis || !m.to.args.Exceeds(int64(count), m.to.bytes())
}
