package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// headerMoved lists the moves of a message, latest first. Each element, called a note, has the
// move's name and time, the queue that the message came from, and the values that an undo has to
// restore.
const headerMoved = content.HeaderMoved

// These constants limit the size of headerMoved. The latest move is always listed.
const (
	movesMax      = 8
	movesBytesMax = 8 << 10
)

// movedMessage is a message on its way from one queue to another. Its prepare method rewrites it
// for the destination.
type movedMessage struct {
	moveOptions
	to      *queue // nil if there is no queue of that name
	deleted bool   // it goes to DeletedQueue, which may not exist yet
	content store.Content
	source  store.Message // the stored message that has the body; 0 for an edited copy
	entry   store.Entry   // before the move; 0 for an edited copy, which starts without attachments
	id      store.ID      // before the move; the zero ID for an edited copy
	place   *keptPlace    // nil if it joins the back of its new queue
	flags   messageFlags
	actor   auth.Actor // the user who moves it
	edit    string     // name of the edit that made this copy, or ""

	priority uint8
	// expiresMillis is the message's deadline, or 0. It applies to the old queue before prepare,
	// and to the new queue afterward.
	expiresMillis int64
	isUndo        bool
	isReplay      bool
	isRescheduled bool         // the operator has changed a header that says when it is due
	dueMillis     int64        // due time in the place that it leaves or returns to, or 0
	editedCopy    copyLocation // the edited copy that replaced it, or the zero value

	firstDueMillis int64 // see keptPlace

	// batchState is its state in its batch before the move. For an undo, prepare sets it to the
	// state before the move that is undone.
	batchState batch.State
	links      arrivalLinks // set by linkMoved
	unique     *uniqueKey   // the same
	request    dedupID      // identifies its idempotency key, or is the zero value

	arrival arrival // set by State.admitMoved
}

// newMovedMessage reads a message that is about to be moved.
func (s *State) newMovedMessage(p *principal, e store.Entry, info *store.Info) movedMessage {
	m := movedMessage{content: s.content(*info), source: info.Message, entry: e, actor: p.Actor()}
	m.id, m.flags = info.ID, flagsOf(info.ID)
	m.batchState, m.dueMillis = linkOf(s, e).state(), s.scheduledUntil(e, info)
	m.firstDueMillis = max(m.dueMillis, s.store.Note(e, store.FirstDue))
	if s.env.Level >= feature.Level4 {
		m.expiresMillis = info.ExpiresMillis
	}
	return m
}

// prepare rewrites a message for its destination, without changing the state. c.Way is the kind of
// move, where WayHome is a replay, WayTrash a deletion and WayBack an undo. ok is false if the move
// does not apply to this message.
func (m *movedMessage) prepare(s *State, c *command.MoveMessages, from *queue) (ok bool) {
	p, err := content.DecodeProperties(m.content.Properties)
	if err != nil {
		return false // The headers already exceed the codec's limits.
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

// redirect addresses a message to its new queue, and records in its headers what an undo needs.
func (m *movedMessage) redirect(s *State, c *command.MoveMessages, from *queue, p *content.Properties) bool {
	note := content.Table{
		{Name: "name", Value: c.Name}, {Name: "queue", Value: from.name}, {Name: "time", Value: content.Timestamp(max(s.env.NowMillis, 0) / 1000)},
		{Name: "exchange", Value: string(m.content.Exchange)}, {Name: "routing-key", Value: string(m.content.RoutingKey)},
	}
	to, needsPlace := c.To, m.needsPlace(s, from, p)
	m.isReplay = c.Way == command.WayHome
	m.recallDueTime(s, from, p)
	switch {
	case m.task || c.Way == command.WayHome:
		var known bool
		if m.task {
			to, known = s.taskTarget(c, from, m, p)
		} else {
			to, known = s.replayTarget(from, m, p)
		}
		if !known {
			return false
		}
		m.to = from.vhost.queues[to]
		if m.restoreRoute(p.Headers, to); c.Way == command.WayTo {
			m.followQueue(to, p)
		}
		note = append(note, content.Field{Name: "headers", Value: removeDeathHeaders(&p.Headers)})
		m.flags &^= fromDeadLetter
	case c.Way == command.WayTo:
		m.to = from.vhost.queues[to]
		if s.env.Level >= feature.Level4 {
			m.followQueue(to, p)
		}
	case c.Way == command.WayTrash:
		m.deleted, to = true, DeletedQueue
		if s.env.Level >= feature.Level4 {
			note = append(note, content.Field{Name: noteUser, Value: m.actor.Name}, content.Field{Name: noteAccount, Value: int64(m.actor.Account)})
		}
	}
	if m.flags&fromDeadLetter != 0 && s.env.Level >= feature.Level4 {
		value, _ := p.Headers.Get(headerDeath)
		deaths, _ := value.(content.Array)
		note = append(note, content.Field{Name: "deaths", Value: countDeaths(deaths)})
	}
	if m.dueMillis != 0 {
		note = append(note, content.Field{Name: noteDue, Value: m.dueMillis})
	}
	if m.editedCopy != (copyLocation{}) {
		note = append(note, content.Field{Name: "copy", Value: m.editedCopy.note()})
	}
	if m.expiresMillis != 0 {
		note = append(note, content.Field{Name: "expires", Value: m.expiresMillis}, content.Field{Name: "to", Value: to})
	}
	if m.edit != "" {
		note = append(note, content.Field{Name: noteEdit, Value: m.edit})
	}
	if m.batchState != batch.NoMember {
		note = append(note, content.Field{Name: noteBatchState, Value: int64(m.batchState)})
	}
	if needsPlace {
		note = append(note, m.placeFields(s)...)
	}
	if m.editor != nil {
		note = append(note, m.editor.apply(p)...)
	}
	m.expiresMillis = m.ownDeadline(s, from, p)
	addMoveNote(p, note)
	return true
}

// followQueue addresses a message to its new queue, if a consumer may publish a retry to the
// delivery's route.
func (m *movedMessage) followQueue(to string, p *content.Properties) {
	if len(m.content.Exchange) == 0 || isCeleryTask(p.Headers) {
		m.reroute("", to)
	}
}

// isCeleryTask recognizes Celery's message protocol 2. A Celery worker publishes a retry to the
// exchange and routing key of the delivery, and uses them for nothing else. Other frameworks choose
// their handler by the routing key, so their messages keep it.
func isCeleryTask(headers content.Table) bool {
	_, retries := headers.Get("retries")
	return retries && textField(headers, "task") != "" && textField(headers, "id") != ""
}

// ownDeadline returns the deadline from the message's expiration property, or 0 if it has none.
// That deadline moves with the message. The TTL of the queue that it leaves does not, because a job
// that is taken out of a delay queue must not expire in the work queue.
func (m *movedMessage) ownDeadline(s *State, from *queue, p *content.Properties) int64 {
	if p.Has&content.HasExpiration == 0 || s.env.Level < feature.Level4 {
		return 0
	}
	ttl, fault := content.ExpirationMillis([]byte(p.Expiration))
	if fault != "" {
		return 0
	}
	deadline, fresh := m.expiresMillis, max(kernel.AddMillis(s.env.NowMillis, ttl), 1)
	if from.name == DeletedQueue { // There, the message's deadline is the end of the undo period.
		note := lastMoveNote(p)
		deadline, from = integerField(note, "expires"), from.vhost.queues[textField(note, "queue")]
	}
	if deadline == 0 { // It waited in an exchange, so its TTL has not started.
		return fresh
	}
	if from != nil && from.args.MessageTTL != noTTL && from.args.MessageTTL < ttl && deadline <= kernel.AddMillis(s.env.NowMillis, from.args.MessageTTL) {
		// The queue's shorter TTL had set the deadline.
		deadline = kernel.AddMillis(deadline, ttl-from.args.MessageTTL)
	}
	return min(deadline, fresh)
}

// undo reverses the latest move of a message, if that move has the given name. Changes that were
// made to the message since the move are kept.
func (m *movedMessage) undo(s *State, from *queue, name string, p *content.Properties) bool {
	moves, note := moveNotes(p), lastMoveNote(p)
	if len(moves) == 0 || textField(note, "name") != name {
		return false
	}
	if s.env.Level >= feature.Level4 {
		if textField(note, noteEdit) != "" {
			return false // The older notes of a copy must not restore the original's user ID.
		}
		restoreHeaders(p, note)
		restoreUserID(p, note, from.vhost.moveNamed(name))
	}
	m.to = from.vhost.moveSource(textField(note, "queue"))
	if id := m.earlierPlace(s, note); id != (store.ID{}) {
		m.place = &keptPlace{id: id, firstDueMillis: integerField(note, noteFirstDue)}
	}
	m.dueMillis = integerField(note, noteDue)
	isOverdue := m.to != nil && m.to.newest().exchange != nil && m.dueMillis <= s.env.NowMillis
	if isOverdue && s.env.Level >= feature.MovesKeepDueTimes && !from.vhost.hasPlainHeaders(s.env.Level) {
		p.Headers = p.Headers.Without(content.HeaderDebounceID) // It must not replace a newer job.
	}
	m.batchState = batchStateIn(note)
	m.reroute(textField(note, "exchange"), textField(note, "routing-key"))
	if s.env.Level >= feature.Level4 && textField(note, "to") == from.name {
		m.expiresMillis = integerField(note, "expires")
	} else {
		// The message had no deadline, or it has been dead-lettered since, which voids the old one.
		m.expiresMillis = m.ownDeadline(s, from, p)
	}
	p.Headers = p.Headers.Without(headerMoved)
	if len(moves) > 1 {
		p.Headers = p.Headers.With(headerMoved, moves[1:])
	}
	value, _ := note.Get("copy")
	if edited, ok := value.(content.Table); ok {
		m.editedCopy = copyLocationOf(edited)
	}
	value, _ = note.Get("headers")
	death, _ := value.(content.Table)
	for _, f := range death {
		if _, died := p.Headers.Get(f.Name); !died {
			p.Headers = p.Headers.With(f.Name, f.Value)
			m.flags |= fromDeadLetter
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

// addMoveNote adds a note to the front of x-moved, and keeps as many earlier notes as the limits
// allow.
func addMoveNote(p *content.Properties, note content.Table) {
	moves := moveNotes(p)
	moves = append(content.Array{note}, moves[:min(len(moves), movesMax-1)]...)
	for len(moves) > 1 && len((content.Table{{Name: headerMoved, Value: moves}}).Append(nil)) > movesBytesMax {
		moves = moves[:len(moves)-1]
	}
	p.Headers = p.Headers.With(headerMoved, moves)
}

// deathsSinceMove returns the entries of x-death that were added or incremented since the latest
// move. Only these can form a cycle. An operator who sends a dead letter through a delay queue
// wants it to reach the queue where it failed before.
func deathsSinceMove(deaths content.Array, p *content.Properties) content.Array {
	if since := countDeaths(deaths) - integerField(lastMoveNote(p), "deaths"); since > 0 && since < int64(len(deaths)) {
		return deaths[:since] // Each dead-lettering moves its x-death entry to the front.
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
func isDeathHeader(name string) bool { return content.ClassDeath.Has(name) }

// IsHistoryHeader reports whether the broker has added a header to say where a message has been.
func IsHistoryHeader(name string) bool { return (content.ClassDeath | content.ClassHistory).Has(name) }

// removeDeathHeaders removes the headers that the broker adds to a dead letter, and returns them.
func removeDeathHeaders(headers *content.Table) (taken content.Table) {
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
