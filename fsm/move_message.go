package fsm

import (
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// headerMoved lists the moves of a message, the latest first. Each note has the move's name and
// time, the queue that the message came from, and whatever an undo has to restore.
const headerMoved = content.HeaderMoved

// Bounds of headerMoved. The latest move is always listed.
const (
	movesMax      = 8
	movesBytesMax = 8 << 10
)

// moving is a message on its way from one queue to another. prepare turns it into what arrives.
type moving struct {
	to      *queue // nil if there is no queue of that name
	deleted bool   // it goes to DeletedQueue, which may not exist yet
	content store.Content
	source  store.Message // the stored message whose body content has; 0 for an edited copy
	traits  traits

	priority      uint8
	expiresMillis int64     // its deadline, before prepare in the old queue and then in the new one; 0: none
	dueMillis     int64     // in the delayed exchange that it leaves, or returns to
	edited        copyPlace // the copy that went in its place; the zero copyPlace: none
}

// newMoving reads a message that is about to be moved.
func (s *State) newMoving(info *store.Info) moving {
	m := moving{content: s.content(*info), source: info.Message, traits: traitsOf(info.ID)}
	if s.level >= feature.Level4 {
		m.expiresMillis = info.ExpiresMillis
	}
	return m
}

// prepare rewrites a message for its destination; it changes no state. ok is false if the move does
// not apply to this message.
func (m *moving) prepare(s *State, c *command.MoveMessages, from *queue) (ok bool) {
	p, err := content.DecodeProperties(m.content.Properties)
	if err != nil {
		return false // Its headers are at a limit already.
	}
	if c.Way == command.WayBack {
		ok = m.undo(s, from, c.Name, &p)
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

// redirect sends a message on, and notes in its headers what an undo needs.
func (m *moving) redirect(s *State, c *command.MoveMessages, from *queue, p *content.Properties) bool {
	note := content.Table{
		{Name: "name", Value: c.Name}, {Name: "queue", Value: from.name}, {Name: "time", Value: content.Timestamp(max(s.nowMillis, 0) / 1000)},
		{Name: "exchange", Value: string(m.content.Exchange)}, {Name: "routing-key", Value: string(m.content.RoutingKey)},
	}
	to := c.To
	switch c.Way {
	case command.WayTo:
		m.to = from.vhost.queues[to]
		if s.level >= feature.Level4 && (len(m.content.Exchange) == 0 || isCeleryTask(p.Headers)) {
			m.reroute("", to) // A retry that is published to the delivery's route must reach the new queue.
		}
	case command.WayTrash:
		m.deleted, to = true, DeletedQueue
	case command.WayHome:
		var dead bool
		if to, dead = s.replayTarget(from, m, p); !dead {
			return false
		}
		m.to = from.vhost.queues[to]
		m.asPublished(p.Headers, to)
		note = append(note, content.Field{Name: "headers", Value: cutDeath(&p.Headers)})
		m.traits &^= fromDeadLetter
	}
	if m.traits&fromDeadLetter != 0 && s.level >= feature.Level4 {
		value, _ := p.Headers.Get(headerDeath)
		deaths, _ := value.(content.Array)
		note = append(note, content.Field{Name: "deaths", Value: countDeaths(deaths)})
	}
	if m.dueMillis != 0 {
		note = append(note, content.Field{Name: "due", Value: m.dueMillis})
	}
	if m.edited != (copyPlace{}) {
		note = append(note, content.Field{Name: "copy", Value: m.edited.note()})
	}
	if m.expiresMillis != 0 {
		note = append(note, content.Field{Name: "expires", Value: m.expiresMillis}, content.Field{Name: "to", Value: to})
	}
	m.expiresMillis = m.ownDeadline(s, from, p)
	addMoveNote(p, note)
	return true
}

// isCeleryTask recognises Celery's message protocol 2. A Celery worker publishes a retry to the
// exchange and routing key of the delivery, and uses them for nothing else. Other frameworks choose
// their handler by the routing key, so their messages keep it.
func isCeleryTask(headers content.Table) bool {
	_, retries := headers.Get("retries")
	return retries && textField(headers, "task") != "" && textField(headers, "id") != ""
}

// ownDeadline returns when the message's expiration property runs out, or 0 if it has none. That
// deadline moves with the message. The time to live of the queue that it leaves does not: a job that
// is taken out of a delay queue must not expire in the work queue.
func (m *moving) ownDeadline(s *State, from *queue, p *content.Properties) int64 {
	if p.Has&content.HasExpiration == 0 || s.level < feature.Level4 {
		return 0
	}
	ttl, fault := content.ExpirationMillis([]byte(p.Expiration))
	if fault != "" {
		return 0
	}
	deadline, fresh := m.expiresMillis, max(later(s.nowMillis, ttl), 1)
	if from.name == DeletedQueue { // Its deadline there is the end of the time for an undo.
		note := lastMoveNote(p)
		deadline, from = integerField(note, "expires"), from.vhost.queues[textField(note, "queue")]
	}
	if deadline == 0 { // It waited in an exchange, so its time has not started.
		return fresh
	}
	if from != nil && from.args.messageTTL != noTTL && from.args.messageTTL < ttl && deadline <= later(s.nowMillis, from.args.messageTTL) {
		deadline = later(deadline, ttl-from.args.messageTTL) // The queue's shorter time had set it.
	}
	return min(deadline, fresh)
}

// undo takes back the latest move of a message, if that has the given name. What has happened to the
// message since then stays.
func (m *moving) undo(s *State, from *queue, name string, p *content.Properties) bool {
	moves, note := moveNotes(p), lastMoveNote(p)
	if len(moves) == 0 || textField(note, "name") != name {
		return false
	}
	m.to = from.vhost.source(textField(note, "queue"))
	m.dueMillis = integerField(note, "due")
	m.reroute(textField(note, "exchange"), textField(note, "routing-key"))
	if s.level >= feature.Level4 && textField(note, "to") == from.name {
		m.expiresMillis = integerField(note, "expires")
	} else { // It had no deadline, or it has been dead-lettered since and that one no longer applies.
		m.expiresMillis = m.ownDeadline(s, from, p)
	}
	p.Headers = p.Headers.Without(headerMoved)
	if len(moves) > 1 {
		p.Headers = p.Headers.With(headerMoved, moves[1:])
	}
	value, _ := note.Get("copy")
	if edited, ok := value.(content.Table); ok {
		m.edited = copyPlaceOf(edited)
	}
	value, _ = note.Get("headers")
	death, _ := value.(content.Table)
	for _, f := range death {
		if _, died := p.Headers.Get(f.Name); !died {
			p.Headers = p.Headers.With(f.Name, f.Value)
			m.traits |= fromDeadLetter
		}
	}
	return true
}

func moveNotes(p *content.Properties) content.Array {
	value, _ := p.Headers.Get(headerMoved)
	moves, _ := value.(content.Array)
	return moves
}

// lastMoveNote returns the note of the latest move, or nil.
func lastMoveNote(p *content.Properties) (note content.Table) {
	if moves := moveNotes(p); len(moves) > 0 {
		note, _ = moves[0].(content.Table)
	}
	return note
}

// addMoveNote puts a note in front of the earlier ones, of which it keeps as many as the bounds allow.
func addMoveNote(p *content.Properties, note content.Table) {
	moves := moveNotes(p)
	moves = append(content.Array{note}, moves[:min(len(moves), movesMax-1)]...)
	for len(moves) > 1 && len((content.Table{{Name: headerMoved, Value: moves}}).Append(nil)) > movesBytesMax {
		moves = moves[:len(moves)-1]
	}
	p.Headers = p.Headers.With(headerMoved, moves)
}

// deathsSinceMove returns the entries of x-death that were added or counted up since the latest move.
// Only these can form a cycle: an operator who sends a dead letter through a delay queue wants it to
// reach the queue where it died before.
func deathsSinceMove(deaths content.Array, p *content.Properties) content.Array {
	if since := countDeaths(deaths) - integerField(lastMoveNote(p), "deaths"); since > 0 && since < int64(len(deaths)) {
		return deaths[:since] // Each death moves its entry to the front.
	}
	return deaths
}

// countDeaths sums the counts in x-death.
func countDeaths(deaths content.Array) (n int64) {
	for _, value := range deaths {
		death, _ := value.(content.Table)
		n += integerField(death, "count")
	}
	return n
}

// integerField returns an integer field of a table, or 0.
func integerField(t content.Table, name string) int64 {
	v, _ := t.Get(name)
	n, _ := content.Integer(v)
	return n
}

// isDeathHeader reports whether a header is one that the broker adds to a dead letter.
func isDeathHeader(name string) bool {
	return name == headerDeath || name == headerFailureReason || strings.HasPrefix(name, headerFirstDeath) || strings.HasPrefix(name, headerLastDeath)
}

// cutDeath removes those headers from a dead letter and returns them.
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
