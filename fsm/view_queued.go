package fsm

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// JobSections says where a queue or a delayed exchange keeps its running and waiting jobs, so that
// a list of those does not have to read a backlog of ready ones.
type JobSections struct {
	// Unacked, Retrying and Scheduled count the messages that are in those sections.
	Unacked, Retrying, Scheduled int
	// Forwards is set for a delay queue and a delayed exchange. Their jobs are bound for other
	// queues, and only a MessageView can tell whether such a job is retrying or scheduled.
	Forwards bool
	// Waiting has the positions at which the retrying and scheduled jobs begin. A queue has several
	// while it is being purged.
	Waiting []MessagePosition
}

// JobSections describes the queue or the delayed exchange that has a serial. It returns the zero
// value for any other serial. It does not check permissions.
func (s *State) JobSections(serial uint64) (sections JobSections) {
	t := s.targets[route.Dest(serial)]
	if x := t.exchange; x != nil && x.delayed != nil {
		return JobSections{Forwards: true, Waiting: []MessagePosition{{}}}
	}
	q := t.queue
	if q == nil || q.stream != nil {
		return sections
	}
	sections.Unacked = q.unacked()
	for _, gen := range q.generations {
		if gen.draining || gen.messages.Delayed() == 0 {
			continue
		}
		sections.Scheduled += gen.messages.Scheduled()
		sections.Retrying += gen.messages.Delayed() - gen.messages.Scheduled() - gen.messages.Postponed()
		start := MessagePosition{Part: gen.serial, Position: store.Position{Section: store.SectionDelayed}}
		sections.Waiting = append(sections.Waiting, start)
	}
	var f forecaster
	if f.isDelayQueue(s, q) {
		sections.Forwards, sections.Waiting = true, []MessagePosition{{}}
	}
	return sections
}

// ExpiryMillis returns the time after which the message can no longer be delivered, or 0. For a
// delayed message, that includes the retention period of its queue, if that has started. Such a
// message outlives that period, and is removed only when its wait ends.
func (m *MessageView) ExpiryMillis() int64 {
	q := m.source
	if !m.Delayed || q == nil || q.attributes.RetentionMillis == 0 {
		return m.ExpiresMillis
	}
	if isScheduled(&m.Info) && m.state.env.Level >= feature.LimitsFromDueTime {
		return m.ExpiresMillis
	}
	retainedMillis := m.state.retainedUntil(q, m.Entry, &m.Info)
	return min(retainedMillis, cmp.Or(m.ExpiresMillis, retainedMillis))
}
