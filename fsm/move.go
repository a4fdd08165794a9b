package fsm

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// DeletedQueue is the queue of every virtual host that keeps what people delete, for as long as they may want it back. It is as triagemq.dead is.
const DeletedQueue = ownPrefix + "deleted"

// undoMillis is how long deleted messages are kept.
const undoMillis = 600_000

// headerMoved tells of each move of a message, the last one first: its name, when it was, the queue that it took the message from, and what undoing it brings back.
const headerMoved = "x-moved"

// Bounds of headerMoved. The last move is always told.
const (
	movesMax      = 8
	movesBytesMax = 8 << 10
)

// isDeathHeader tells those that a dead letter has from the broker.
func isDeathHeader(name string) bool {
	return name == headerDeath || name == headerFailureReason || strings.HasPrefix(name, headerFirstDeath) || strings.HasPrefix(name, headerLastDeath)
}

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
		s.remove(p, e)
		return true
	case command.WayNow:
		if p.exchange != nil {
			p.messages.Hurry(e, max(s.nowMillis, 1)) // it is routed as all that is due
		} else if info.Delayed {
			p.messages.Promote(e)
			s.wake(p.queue)
		}
		return info.Delayed
	}
	m := moving{content: s.content(info), traits: traitsOf(info.ID)}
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
	s.remove(p, e)
	if copied != 0 {
		s.remove(edited, copied)
		s.wake(edited.queue)
		s.trim(edited)
	}
	return true
}

func (ses *session) mayMoveTo(q *queue, bodyBytes int) bool {
	if x := q.newest().exchange; x != nil {
		return ses.mayExchange(configure, x.name) == nil
	}
	return ses.mayUse(q) == nil && q.hasRoom(bodyBytes)
}

// moving is a message as it arrives where it is moved to.
type moving struct {
	to      *queue // nil: there is none of that name
	deleted bool   // it goes to DeletedQueue, which may not be there yet
	content store.Content
	traits  traits

	priority  uint8
	dueMillis int64     // in the delayed exchange that it leaves, or returns to
	edited    copyPlace // the copy that went in its place; the zero copyPlace: none
}

// put has a message arrive.
func (s *State) put(v *vhost, m *moving) {
	terms := terms{priority: m.priority, ttlMillis: noTTL, traits: m.traits}
	if m.deleted {
		m.to, terms.ttlMillis = s.ownQueue(v, DeletedQueue), undoMillis
	}
	if x := m.to.newest().exchange; x != nil {
		s.delay(wait{exchanges: []*exchange{x}, millis: min(max(m.dueMillis, s.nowMillis)-s.nowMillis, delayMillisMax(s.level))}, m.content, terms)
		return
	}
	s.enqueue([]*queue{m.to}, m.content, terms)
}

// prepare makes of a message in a queue what arrives of it; it changes no state. ok is false where that way is not its.
func (m *moving) prepare(s *State, c *command.MoveMessages, from *queue) (ok bool) {
	p, err := content.DecodeProperties(m.content.Properties)
	if err != nil {
		return false // headers at a bound already
	}
	if c.Way == command.WayBack {
		ok = m.undo(from.vhost, c.Name, &p)
	} else {
		ok = m.redirect(s, c, from, &p)
	}
	if !ok || p.Validate() != nil {
		return false
	}
	if len(p.Headers) == 0 {
		p.Has &^= content.HasHeaders
	} else {
		p.Has |= content.HasHeaders
	}
	m.content.Properties, m.priority = p.Append(nil), p.Priority
	return true
}

// redirect sends a message on, and notes in its headers what undoing that takes.
func (m *moving) redirect(s *State, c *command.MoveMessages, from *queue, p *content.Properties) bool {
	note := content.Table{
		{Name: "name", Value: c.Name}, {Name: "queue", Value: from.name}, {Name: "time", Value: content.Timestamp(max(s.nowMillis, 0) / 1000)},
		{Name: "exchange", Value: string(m.content.Exchange)}, {Name: "routing-key", Value: string(m.content.RoutingKey)},
	}
	switch c.Way {
	case command.WayTo:
		m.to = from.vhost.queues[c.To]
	case command.WayTrash:
		m.deleted = true
	case command.WayHome:
		value, _ := p.Headers.Get(headerFirstDeath + "queue")
		home, _ := value.(string)
		if m.traits&fromDeadLetter == 0 && (home == "" || home == from.name) {
			return false // no dead letter; one that came from another broker says where it died, and is elsewhere
		}
		m.to = from.vhost.queues[home]
		m.asPublished(p.Headers, home)
		note = append(note, content.Field{Name: "headers", Value: cutDeath(&p.Headers)})
		m.traits &^= fromDeadLetter
	}
	if m.dueMillis != 0 {
		note = append(note, content.Field{Name: "due", Value: m.dueMillis})
	}
	if m.edited != (copyPlace{}) {
		note = append(note, content.Field{Name: "copy", Value: m.edited.note()})
	}
	earlier, _ := p.Headers.Get(headerMoved)
	moves, _ := earlier.(content.Array)
	moves = append(content.Array{note}, moves[:min(len(moves), movesMax-1)]...)
	for len(moves) > 1 && len((content.Table{{Name: headerMoved, Value: moves}}).Append(nil)) > movesBytesMax {
		moves = moves[:len(moves)-1]
	}
	p.Headers = p.Headers.With(headerMoved, moves)
	return true
}

// asPublished gives a dead letter the exchange and the routing key that it came to a queue with before it died there: consumers may go by them.
func (m *moving) asPublished(headers content.Table, queue string) {
	v, _ := headers.Get(headerDeath)
	deaths, _ := v.(content.Array)
	for _, v := range slices.Backward(deaths) {
		death, _ := v.(content.Table)
		if in, _ := death.Get("queue"); in != queue {
			continue
		}
		exchange, _ := death.Get("exchange")
		value, _ := death.Get("routing-keys")
		keys, _ := value.(content.Array)
		if name, ok := exchange.(string); ok && len(keys) > 0 {
			if key, ok := keys[0].(string); ok {
				m.content.Exchange, m.content.RoutingKey = []byte(name), []byte(key)
			}
		}
		return
	}
}

// cutDeath takes the headers of its death from a dead letter.
func cutDeath(headers *content.Table) (taken content.Table) {
	left := content.Table{}
	for _, f := range *headers {
		if isDeathHeader(f.Name) {
			taken = append(taken, f)
		} else {
			left = append(left, f)
		}
	}
	*headers = left
	return taken
}

// undo takes back the last move of a message, if it has that name. What has happened to the message since stays.
func (m *moving) undo(v *vhost, name string, p *content.Properties) bool {
	value, _ := p.Headers.Get(headerMoved)
	moves, _ := value.(content.Array)
	if len(moves) == 0 {
		return false
	}
	last, _ := moves[0].(content.Table)
	text := func(field string) string {
		v, _ := last.Get(field)
		s, _ := v.(string)
		return s
	}
	if text("name") != name {
		return false
	}
	m.to = v.source(text("queue"))
	due, _ := last.Get("due")
	m.dueMillis, _ = content.Integer(due)
	m.content.Exchange, m.content.RoutingKey = []byte(text("exchange")), []byte(text("routing-key"))
	p.Headers = p.Headers.Without(headerMoved)
	if len(moves) > 1 {
		p.Headers = p.Headers.With(headerMoved, moves[1:])
	}
	value, _ = last.Get("copy")
	if edited, ok := value.(content.Table); ok {
		m.edited = copyPlaceOf(edited)
	}
	value, _ = last.Get("headers")
	death, _ := value.(content.Table)
	for _, f := range death {
		if _, died := p.Headers.Get(f.Name); !died {
			p.Headers = p.Headers.With(f.Name, f.Value)
			m.traits |= fromDeadLetter
		}
	}
	return true
}
