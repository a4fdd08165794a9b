package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// noteEdit is the field of an edited copy's note in x-moved that names the edit, from feature level
// 4 on. The note's own name is empty, because an undo must not move the copy.
const noteEdit = "edit"

// editPlan is a validated ReplayEdited command, with which an operator replaces a message by an
// edited copy. The copy goes to the destination queue, and the original goes to DeletedQueue so
// that the edit can be undone.
type editPlan struct {
	generation     *generation
	entry          store.Entry
	original, copy movedMessage
	record         *longMove // lists the edit among the moves
}

func (s *State) validateReplayEdited(ch *channel, c *command.ReplayEdited) (plan editPlan, r *refusal) {
	ses := ch.session
	q, r := ses.validateMove(moveForEdit(c))
	if r == nil && q.newest().exchange != nil {
		r = refuse(PreconditionFailed, "a message in a delayed exchange cannot be edited; move it to a queue first")
	}
	if r != nil {
		return plan, r
	}
	id := store.ID{Index: c.Index, Ordinal: c.Ordinal}
	if plan.generation, plan.entry = s.findMessage(q, id, store.Entry(c.Near)); plan.entry == 0 {
		return plan, refuse(NotFound, "no message %d-%d in %s; it is unacked, has been removed, or was moved and has a new ID", c.Index, c.Ordinal, queueLabel(q.name, q.vhost))
	}
	info := s.store.Info(plan.entry)
	plan.original = s.newMovedMessage(&ses.principal, plan.entry, &info)
	if plan.copy, r = s.editedCopy(&ses.principal, c, q, &plan.original); r != nil {
		return plan, r
	}
	if s.env.Level >= feature.Level4 {
		r = ses.checkEditTopicAccess(&plan.copy)
	}
	plan.copy.place = s.placeOfCopy(q, plan.entry, &plan.original, &plan.copy)
	r = cmp.Or(r, ses.checkOwner(plan.copy.to))
	if r == nil && !s.admitMoved(&plan.copy, causeEdit) {
		r = plan.copy.arrival.refusal
	}
	if r != nil {
		return plan, r
	}
	if ses.vhost.moveNamed(c.Name) != nil || c.Name == "" {
		return plan, refuse(PreconditionFailed, "an edit needs a name that no other move has")
	}
	plan.record = ses.newLongMove(&command.StartMove{Name: c.Name, Queue: q.name, Way: command.WayEdited, To: plan.copy.to.name, Expected: 2})
	plan.record.from, plan.record.moved = q.serial, 1
	const copyOffset = 2 // the original gets its new ID before the copy
	plan.original.editedCopy = copyLocation{plan.copy.to.name, s.messageID(s.ordinal+copyOffset, plan.copy.flags)}
	if plan.copy.place != nil {
		plan.original.editedCopy.id = plan.copy.place.id
	}
	if !plan.original.prepare(s, &command.MoveMessages{Way: command.WayTrash, Name: c.Name}, q) {
		return plan, refuse(PreconditionFailed, "the original message cannot be kept for an undo because it has too many headers")
	}
	return plan, nil
}

// moveForEdit returns the move that sends an edited copy to its destination. That is the queue that
// the command names, or else the queue where the message failed (WayHome).
func moveForEdit(c *command.ReplayEdited) *command.MoveMessages {
	if c.To != "" {
		return &command.MoveMessages{Queue: c.Queue, Way: command.WayTo, To: c.To}
	}
	return &command.MoveMessages{Queue: c.Queue, Way: command.WayHome}
}

// editedCopy prepares the copy for its destination. It changes no state.
func (s *State) editedCopy(p *principal, c *command.ReplayEdited, from *queue, original *movedMessage) (movedMessage, *refusal) {
	old := &original.content
	m := movedMessage{flags: original.flags, expiresMillis: original.expiresMillis, dueMillis: original.dueMillis, content: store.Content{
		Exchange: slices.Clone(old.Exchange), RoutingKey: slices.Clone(old.RoutingKey),
		Properties: s.withOriginalHistory(c.Properties, old.Properties), Body: c.Body,
	}}
	if found, _ := content.Scan(m.content.Properties); found.SQSSender {
		m.content.Properties = s.asSQSCopy(m.content.Properties)
	}
	if !sameExpiration(c.Properties, old.Properties) {
		m.expiresMillis = 0 // The new time to live starts now.
	}
	if s.env.Level >= feature.Level4 {
		m.edit = c.Name
	}
	if !m.prepare(s, moveForEdit(c), from) {
		return m, refuse(PreconditionFailed, "the message is not a dead letter and needs a destination queue, or it has too many headers")
	}
	if m.to == nil {
		return m, refuse(NotFound, "the queue where the message failed no longer exists; name a destination queue")
	}
	m.isRescheduled = changesDueTime(s, from, m.to, old.Properties, m.content.Properties)
	if c.To == from.name && s.ordersByRoutingKey(from) {
		// A move may readdress a message to its queue, which here would change its key.
		m.reroute(string(old.Exchange), string(old.RoutingKey))
	}
	if s.env.Level >= feature.Level4 {
		// The edit may have added BCC.
		m.flags = m.flags&^hasBCC | parseCC(m.content.Properties).flags
		m.hideForbiddenExchange(p)
	}
	return m, nil
}

// hideForbiddenExchange keeps an edited copy from naming an exchange that the editor may not write
// to. The copy then looks like a publish to the default exchange. It keeps its routing key, by
// which consumers may choose a handler. A publisher can achieve the same with BCC.
func (m *movedMessage) hideForbiddenExchange(who *principal) {
	if who.CheckExchangeAccess(write, string(m.content.Exchange)) == nil {
		return
	}
	m.content.Exchange = nil
	if p, _ := content.DecodeProperties(m.content.Properties); isCeleryTask(p.Headers) {
		m.reroute("", m.to.name)
	}
}

// checkEditTopicAccess checks the editor's topic permissions for the exchange and the routing keys
// with which an edited copy is delivered.
func (p *principal) checkEditTopicAccess(m *movedMessage) *refusal {
	x := p.vhost.exchanges[string(m.content.Exchange)]
	return p.checkRoutingKeys(x, m.content.RoutingKey, parseCC(m.content.Properties).keys)
}

// EditPreview holds the facts that a front end checks before it submits an edit.
type EditPreview struct {
	PropertiesBytes int    // of the copy, including the headers that the broker adds
	TopicRefused    string // why the user's topic permissions forbid the edit, or ""
	KeepsPlace      bool   // the copy takes the place of the original in its ordered key
}

// PreviewEdit works out the copy that an edit of original would send. It returns the zero value if
// there would be no copy. Applying the command then reports the reason.
func (s *State) PreviewEdit(who Principal, c *command.ReplayEdited, original store.Content) (preview EditPreview) {
	from := s.findQueue(ObjectName{VHost: who.VHost, Name: c.Queue})
	if from == nil {
		return preview
	}
	p := s.resolve(who)
	old := &movedMessage{content: original, flags: flagsOf(store.ID{Ordinal: c.Ordinal})}
	m, r := s.editedCopy(p, c, from, old)
	if r != nil {
		return preview
	}
	if r := p.checkEditTopicAccess(&m); r != nil {
		preview.TopicRefused = r.Text
	}
	preview.PropertiesBytes = len(m.content.Properties)
	preview.KeepsPlace = s.placeOfCopy(from, 0, old, &m) != nil
	return preview
}

func sameExpiration(a, b []byte) bool {
	x, _ := content.Scan(a)
	y, _ := content.Scan(b)
	return string(x.Expiration) == string(y.Expiration)
}

func (s *State) replayEdited(ch *channel, _ *command.ReplayEdited, plan editPlan) {
	edited := departure{reason: removedForwarded, edited: true, by: &ch.session.principal}
	linkMoved(s, &plan.copy, plan.generation.queue, plan.entry)
	s.enqueueMoved(ch.session.vhost, &plan.original)
	if plan.copy.place == nil {
		s.enqueueMoved(ch.session.vhost, &plan.copy)
		edited.to = plan.copy.arrival.first
		s.remove(plan.generation, plan.entry, edited)
	} else { // The copy needs the ID of the original.
		edited.to = newPlace{plan.copy.to.name, plan.copy.place.id}
		s.remove(plan.generation, plan.entry, edited)
		s.enqueueMoved(ch.session.vhost, &plan.copy)
	}
	s.scheduleDispatch(plan.generation.queue)
	s.dropIfEmpty(plan.generation)
	s.beginMove(plan.record)
	s.endMove(plan.record, MoveDone, "")
	ch.reply(s, command.KindReplayEdited, false, Effect{Queue: plan.copy.to.name})
}

// copyLocation identifies the edited copy of a message.
type copyLocation struct {
	queue string
	id    store.ID
}

// note encodes the location as a field of the x-moved header.
func (p copyLocation) note() content.Table {
	return content.Table{{Name: "queue", Value: p.queue}, {Name: "index", Value: int64(p.id.Index)}, {Name: "ordinal", Value: int64(p.id.Ordinal)}}
}

func copyLocationOf(note content.Table) (p copyLocation) {
	queue, _ := note.Get("queue")
	index, _ := note.Get("index")
	ordinal, _ := note.Get("ordinal")
	p.queue, _ = queue.(string)
	i, _ := index.(int64)
	o, _ := ordinal.(int64)
	p.id = store.ID{Index: uint64(i), Ordinal: uint32(o)}
	return p
}

// findMessage finds a message that is neither unacked nor expired, and returns the list that holds
// it and its slot in the store. The slot is 0 if there is no such message.
func (s *State) findMessage(q *queue, id store.ID, hint store.Entry) (*generation, store.Entry) {
	for _, gen := range q.generations {
		if gen.draining {
			continue
		}
		if e := gen.messages.FindQueued([]store.Sought{{ID: id, Near: hint}})[0]; e != 0 {
			if s.isExpired(e) {
				break
			}
			return gen, e
		}
	}
	return nil, 0
}

// findCopy finds the copy that the undo of the named edit has to remove. The returned slot is 0 if
// the copy is not available.
func (s *State) findCopy(p *principal, at copyLocation, name string) (*generation, store.Entry) {
	if at == (copyLocation{}) {
		return nil, 0
	}
	q, r := p.accessQueue(read, at.queue)
	if r != nil {
		return nil, 0
	}
	gen, e := s.findMessage(q, at.id, 0)
	if e == 0 || s.env.Level < feature.Level5 {
		return gen, e
	}
	c := s.content(s.store.Info(e))
	s.chargeContent(&c)
	if isCopyOfAnotherEdit(c.Properties, name) {
		return nil, 0
	}
	return gen, e
}

func (s *State) removeCopy(p *principal, gen *generation, e store.Entry) {
	s.remove(gen, e, departure{reason: dropDeleted, by: p})
	s.scheduleDispatch(gen.queue)
	s.dropIfEmpty(gen)
}
