package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// DeletedQueue is the queue of every virtual host that keeps deleted messages for as long as the
// deletion can be undone. Like DeadQueue, it is created when it is first needed.
const DeletedQueue = ownPrefix + "deleted"

// undoMillis is how long deleted messages are kept.
const undoMillis = 600_000

func (s *State) decideMoveMessages(ch *channel, c *command.MoveMessages) (*queue, *refusal) {
	return ch.session.decideMove(c)
}

func (ses *session) decideMove(c *command.MoveMessages) (*queue, *refusal) {
	q, r := ses.sourceToTake(c.Queue)
	if r != nil {
		return nil, r
	}
	switch c.Way {
	case command.WayTo:
		if _, r = ses.queueFor(write, c.To); r != nil {
			return nil, r
		}
		fallthrough
	case command.WayHome, command.WayBack:
		r = ses.mayExchange(write, "") // as for who publishes to queues by name
	case command.WayTrash, command.WayGone, command.WayNow:
	default:
		r = refuse(PreconditionFailed, "messages cannot be moved the way %d", c.Way)
	}
	return q, r
}

func (s *State) moveMessages(ch *channel, c *command.MoveMessages, q *queue) {
	moved := s.moveAll(ch.session, c, q)
	ch.reply(s, command.KindMoveMessages, false, Effect{Count: countOf(moved)})
}

// moveAll moves those of the messages that can be.
func (s *State) moveAll(ses *session, c *command.MoveMessages, q *queue) (moved int) {
	var sought []store.Sought
	c.EachPlace(func(p command.Place) {
		sought = append(sought, store.Sought{ID: store.ID{Index: p.Index, Ordinal: p.Ordinal}, Near: store.Entry(p.Near)})
	})
	for _, p := range slices.Clone(q.parts) {
		if p.draining {
			continue
		}
		for i, e := range p.messages.Find(sought) {
			if p.messages.IsAt(e, sought[i].ID) && s.move(ses, c, q, p, e) { // one that is named twice has gone by now, and another may have its slot
				moved++
				s.budget--
			}
		}
		s.trim(p)
	}
	if q.newest().exchange == nil {
		s.wake(q) // suspects may have waited for what has gone
		if s.level >= feature.Level4 {
			s.use(q) // Otherwise x-expires could delete the queue in the middle of a slow move.
		}
	}
	return moved
}

// move moves one message, if that can be.
func (s *State) move(ses *session, c *command.MoveMessages, q *queue, p *part, e store.Entry) bool {
	info := s.store.Info(e)
	if info.Held || s.overdue(e) {
		return false
	}
	switch c.Way {
	case command.WayGone:
		s.remove(p, e, dropDeleted)
		return true
	case command.WayNow:
		return info.Delayed && s.hurry(p, e, &info)
	}
	m := s.newMoving(&info)
	s.chargeContent(&m.content)
	if p.exchange != nil {
		m.dueMillis = info.Delay.DueMillis
	}
	if !m.prepare(s, c, q) {
		return false
	}
	if !m.deleted && (m.to == nil || !ses.mayMoveTo(m.to, len(m.content.Body))) {
		return false // never at the cost of what waits there
	}
	edited, copied := s.findCopy(ses, m.edited)
	if m.edited != (copyPlace{}) && copied == 0 {
		return false // somebody has consumed the copy, or has it: the message stays away
	}
	s.put(ses.vhost, &m)
	s.remove(p, e, exitForwarded)
	if copied != 0 {
		s.remove(edited, copied, dropDeleted)
		s.wake(edited.queue)
		s.trim(edited)
	}
	return true
}

// hurry ends the delay of a message. From feature level 4 on, the message keeps waiting if that
// would drop it or push another one out of a full queue.
func (s *State) hurry(p *part, e store.Entry, info *store.Info) bool {
	careful := s.level >= feature.Level4
	switch {
	case p.exchange == nil:
		if careful && !p.queue.hasRoom(info.SizeBytes) {
			return false
		}
		p.messages.Promote(e)
		s.wake(p.queue)
	case careful:
		due := s.decideDue(p.exchange, info)
		if len(due.queues) == 0 || slices.ContainsFunc(due.queues, func(q *queue) bool { return !q.hasRoom(info.SizeBytes) }) {
			return false
		}
		s.enqueue(due.queues, due.content, due.terms)
		s.remove(p, e, exitForwarded)
	default:
		p.messages.Hurry(e, max(s.nowMillis, 1)) // It is routed like any message that is due.
	}
	return true
}

func (ses *session) mayMoveTo(q *queue, bodyBytes int) bool {
	if x := q.newest().exchange; x != nil {
		return ses.mayExchange(configure, x.name) == nil
	}
	return ses.mayUse(q) == nil && q.hasRoom(bodyBytes)
}

// put enqueues a prepared message at its destination.
func (s *State) put(v *vhost, m *moving) {
	terms := terms{priority: m.priority, ttlMillis: noTTL, expiresMillis: m.expiresMillis, traits: m.traits, source: m.source}
	if m.deleted {
		m.to, terms.ttlMillis, terms.expiresMillis = s.ownQueue(v, DeletedQueue), undoMillis, 0
	}
	if x := m.to.newest().exchange; x != nil {
		s.delay(wait{exchanges: []*exchange{x}, millis: min(max(m.dueMillis, s.nowMillis)-s.nowMillis, delayMillisMax(s.level))}, m.content, terms)
		return
	}
	if s.level >= feature.Level4 {
		s.use(m.to) // Otherwise x-expires could delete the queue right after the messages arrive.
	}
	s.enqueue([]*queue{m.to}, m.content, terms)
}
