package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// editing is what was decided of a ReplayEdited.
type editing struct {
	part           *part
	entry          store.Entry
	original, copy moving
	record         *longMove // so that people find it among the moves
}

func (s *State) decideReplayEdited(ch *channel, c *command.ReplayEdited) (d editing, r *refusal) {
	ses := ch.session
	way := command.MoveMessages{Queue: c.Queue, Way: command.WayHome, To: c.To}
	if c.To != "" {
		way.Way = command.WayTo
	}
	q, r := ses.decideMove(&way)
	if r == nil && q.newest().exchange != nil {
		r = refuse(PreconditionFailed, "a message that waits in an exchange cannot be edited: move it to a queue first")
	}
	if r != nil {
		return d, r
	}
	id := store.ID{Index: c.Index, Ordinal: c.Ordinal}
	if d.part, d.entry = s.findIn(q, id, store.Entry(c.Near)); d.entry == 0 {
		return d, refuse(NotFound, "no message %d-%d in %s: it is gone, or was moved and has another id, or a consumer has it", c.Index, c.Ordinal, queueLabel(q.name, q.vhost))
	}
	info := s.store.Info(d.entry)
	d.original = s.newMoving(&info)
	original := d.original.content
	d.copy = moving{traits: traitsOf(id), expiresMillis: d.original.expiresMillis, content: store.Content{
		Exchange: slices.Clone(original.Exchange), RoutingKey: slices.Clone(original.RoutingKey),
		Properties: s.withOriginalHistory(c.Properties, original.Properties), Body: c.Body,
	}}
	if !sameExpiration(c.Properties, original.Properties) {
		d.copy.expiresMillis = 0 // The new time to live starts now.
	}
	if !d.copy.prepare(s, &way, q) {
		return d, refuse(PreconditionFailed, "the message is no dead letter, and has no queue to return to, or its headers are too long")
	}
	if d.copy.to == nil {
		return d, refuse(NotFound, "the queue where the message failed is gone: name another")
	}
	if r = ses.mayUse(d.copy.to); r == nil && !d.copy.to.hasRoom(len(c.Body)) {
		r = refuse(PreconditionFailed, "%s is full", queueLabel(d.copy.to.name, q.vhost))
	}
	if r != nil {
		return d, r
	}
	if ses.vhost.moveNamed(c.Name) != nil || c.Name == "" {
		return d, refuse(PreconditionFailed, "an edited copy needs a name that no other move has")
	}
	d.record = ses.moveOf(&command.StartMove{Name: c.Name, Queue: q.name, Way: command.WayEdited, To: d.copy.to.name, Expected: 2})
	d.record.from, d.record.moved = q.serial, 1
	const ahead = 2 // the original gets its new id before the copy
	d.original.edited = copyPlace{d.copy.to.name, store.ID{Index: s.index, Ordinal: (s.ordinal+ahead)<<traitBits | uint32(d.copy.traits)}}
	if !d.original.prepare(s, &command.MoveMessages{Way: command.WayTrash, Name: c.Name}, q) {
		return d, refuse(PreconditionFailed, "the message cannot be kept: its headers are too long")
	}
	return d, nil
}

func sameExpiration(a, b []byte) bool {
	x, _ := content.Scan(a)
	y, _ := content.Scan(b)
	return string(x.Expiration) == string(y.Expiration)
}

func (s *State) replayEdited(ch *channel, _ *command.ReplayEdited, d editing) {
	s.put(ch.session.vhost, &d.original)
	s.put(ch.session.vhost, &d.copy)
	s.remove(d.part, d.entry, exitForwarded)
	s.wake(d.part.queue)
	s.trim(d.part)
	s.beginMove(d.record)
	s.endMove(d.record, MoveDone, "")
	ch.reply(s, command.KindReplayEdited, false, Effect{Queue: d.copy.to.name})
}

// copyPlace is where an edited copy was put.
type copyPlace struct {
	queue string
	id    store.ID
}

// note is a field of headerMoved.
func (p copyPlace) note() content.Table {
	return content.Table{{Name: "queue", Value: p.queue}, {Name: "index", Value: int64(p.id.Index)}, {Name: "ordinal", Value: int64(p.id.Ordinal)}}
}

func copyPlaceOf(note content.Table) (p copyPlace) {
	queue, _ := note.Get("queue")
	index, _ := note.Get("index")
	ordinal, _ := note.Get("ordinal")
	p.queue, _ = queue.(string)
	i, _ := index.(int64)
	o, _ := ordinal.(int64)
	p.id = store.ID{Index: uint64(i), Ordinal: uint32(o)}
	return p
}

// findIn finds a message that nobody has; 0 where there is none.
func (s *State) findIn(q *queue, id store.ID, near store.Entry) (*part, store.Entry) {
	for _, p := range q.parts {
		if p.draining {
			continue
		}
		if e := p.messages.Find([]store.Sought{{ID: id, Near: near}})[0]; e != 0 {
			if s.store.Info(e).Held || s.overdue(e) {
				break
			}
			return p, e
		}
	}
	return nil, 0
}

// findCopy finds the edited copy of a message that is to return; 0 where there is none.
func (s *State) findCopy(ses *session, at copyPlace) (*part, store.Entry) {
	if at == (copyPlace{}) {
		return nil, 0
	}
	q, r := ses.queueFor(read, at.queue)
	if r != nil {
		return nil, 0
	}
	return s.findIn(q, at.id, 0)
}
