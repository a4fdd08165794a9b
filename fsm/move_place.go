package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// A message's ID is its place in an ordered key. From feature level 5 on, an undo gives a message
// its old ID back, and an edited copy that stays in its key takes over the ID of its original.
//
// No two messages may have the same ID. A note in x-moved therefore has both the old ID and the one
// that the move assigned, and only the message with the second may take the first. A dead letter
// has the same headers but another ID, so none of its copies can. The original of an edit returns
// only in exchange for its copy.

// These are the fields of a note that has a message's place.
const (
	noteID    = "id"     // the ID before the move
	noteNewID = "new-id" // the ID that the move assigned

	noteFirstDue = "first-due" // see keptPlace
)

// keptPlace is the place that a message takes in its queue instead of the back.
type keptPlace struct {
	id       store.ID
	occupant store.Entry // the message that leaves the place for it, or 0
	// firstDueMillis is when a scheduled job was due, or 0. Its old ID only says when it arrived.
	firstDueMillis int64
}

// needsPlace reports whether an undo must return a message to its old place in the queue from. Call
// it before the properties p are changed.
func (m *movedMessage) needsPlace(s *State, from *queue, p *content.Properties) bool {
	switch {
	case s.env.Level < feature.Level5 || m.id == (store.ID{}):
		return false
	case from.isOrdered():
		return true
	case m.earlierPlace(s, lastMoveNote(p)) != (store.ID{}):
		return true // It needs its present ID to undo the move before this one.
	case m.flags&fromDeadLetter == 0:
		return false
	}
	// The order of these dead letters is the order in which a replay returns them to their key.
	home := from.vhost.replayQueue(headersOf(m.content.Properties))
	return from.vhost.queues[home].isOrdered()
}

// placeFields returns the fields that record the place of a message, which must be the next one
// that gets an ID.
func (m *movedMessage) placeFields(s *State) content.Table {
	next := s.messageID(s.ordinal+1, m.flags)
	fields := content.Table{{Name: noteID, Value: m.id.Text()}, {Name: noteNewID, Value: next.Text()}}
	if m.firstDueMillis != 0 {
		fields = append(fields, content.Field{Name: noteFirstDue, Value: m.firstDueMillis})
	}
	return fields
}

// earlierPlace returns the ID that the message had before the move of a note, or the zero ID if the
// note has none or was not written for this very message.
func (m *movedMessage) earlierPlace(s *State, note content.Table) store.ID {
	// Below feature level 4, a publisher could forge a note.
	if s.env.Level < feature.Level5 || m.id.Index <= s.level5Index || store.ParseID(textField(note, noteNewID)) != m.id {
		return store.ID{}
	}
	if id := store.ParseID(textField(note, noteID)); id.Less(m.id) {
		return id
	}
	return store.ID{}
}

// placeOfCopy returns the place that an edited copy takes over from its original, which is the
// entry e of the queue q. It returns nil if the copy leaves the ordered key, or if there is none.
func (s *State) placeOfCopy(q *queue, e store.Entry, original, edited *movedMessage) *keptPlace {
	if s.env.Level < feature.Level5 || edited.to != q || !q.isOrdered() {
		return nil
	}
	keyFrom := q.args.Scheduling.KeyFrom
	if messageKey(keyFrom, &original.content).ID != messageKey(keyFrom, &edited.content).ID {
		return nil
	}
	// The flags may differ. They do not affect the order, because the other bits are unique.
	ordinal := original.id.Ordinal &^ uint32(flagsOf(original.id))
	id := store.ID{Index: original.id.Index, Ordinal: ordinal | uint32(edited.flags)}
	return &keptPlace{id: id, occupant: e, firstDueMillis: original.firstDueMillis}
}

// ordersByRoutingKey reports whether an edited copy needs the routing key of its original to keep
// its place in the queue.
func (s *State) ordersByRoutingKey(q *queue) bool {
	return s.env.Level >= feature.Level5 && q.isOrdered() && q.args.Scheduling.KeyFrom.Kind == arguments.KeyRoutingKey
}

// hasRoomInstead reports whether a message fits into a queue once the entry e, which has the same
// key, has left it.
func (s *State) hasRoomInstead(q *queue, c *store.Content, e store.Entry) bool {
	old := s.store.Info(e)
	if old.Delayed {
		return q.destination().hasRoomFor(*c) // Length limits count only ready messages.
	}
	if q.args.Limited() && q.args.Exceeds(int64(q.ready()), q.bytes()+int64(len(c.Body)-old.SizeBytes)) {
		return false
	}
	settings := &q.args.Scheduling
	return settings.KeyMaxLength == 0 || q.hasExactKeyCounts() && !q.keyExceeds(messageKey(settings.KeyFrom, c).ID, 0)
}

// isCopyOfAnotherEdit reports whether a later edit has taken over the ID of the copy that the named
// edit has made. properties are those of the message that has this ID.
func isCopyOfAnotherEdit(properties []byte, name string) bool {
	moves, _ := content.Find(headersOf(properties), headerMoved)
	note, _ := moves.FirstTable()
	edit := findText(note, noteEdit)
	return edit != "" && edit != name
}

// takesPlaceOfCopy reports whether the message is the original of an edit in place. Its undo adds
// no message to the queue.
func (m *MessageView) takesPlaceOfCopy() bool {
	moves, _ := content.Find(m.headers(), headerMoved)
	note, _ := moves.FirstTable()
	value, _ := content.Find(note, "copy")
	location, ok := value.Decode().(content.Table)
	return ok && samePlace(store.ParseID(findText(note, noteID)), copyLocationOf(location).id)
}

// samePlace reports whether two IDs differ at most in their flags.
func samePlace(a, b store.ID) bool {
	return a.Index == b.Index && a.Ordinal>>flagBits == b.Ordinal>>flagBits
}

// CanKeepPlace reports whether an edited copy takes the place of the message, provided that it
// stays in the same queue and key.
func (m *MessageView) CanKeepPlace() bool {
	return m.state.env.Level >= feature.Level5 && m.IsOrdered()
}
